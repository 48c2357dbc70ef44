"""Builds a cluster from network namespaces. Needs root, iproute2, and a C compiler for the delay line.

Each host has one veth link to a switch, and `tc tbf` limits both of its directions. The switch forwards by address,
through delay.c if the cluster has a latency. No namespace has a link or a route to anything else. The namespaces are
mounted privately, so the kernel removes them with their processes, however these end.
"""

import ctypes
import datetime
import os
import pathlib
import signal
import subprocess

import torch.distributed as dist
from clusters import Cluster

PRIORITY = 5  # real-time priority of the ranks
QUEUE_MS = 50  # the buffer in front of each link
PRIVATE = pathlib.Path("/run")  # an empty file system after `build`
CLONE_NEWNS, CLONE_NEWNET, PR_SET_PDEATHSIG = 0x20000, 0x40000000, 1


def libc(name: str, *arguments: int) -> None:
    if getattr(ctypes.CDLL(None, use_errno=True), name)(*arguments):
        raise OSError(ctypes.get_errno(), f"{name} failed; this benchmark needs root")


def end_with_parent() -> None:
    libc("prctl", PR_SET_PDEATHSIG, signal.SIGKILL)


def enter(host: int) -> None:
    """Moves the calling thread, and those that it starts, to a host."""
    with open(PRIVATE / f"netns/host{host}") as file:
        libc("setns", file.fileno(), CLONE_NEWNET)


def join(rank: int, hosts: int) -> None:
    """Makes the calling process a rank of gloo on its own host, with real-time priority."""
    end_with_parent()
    enter(rank)
    os.environ["GLOO_SOCKET_IFNAME"] = "wire"
    dist.init_process_group("gloo", f"file://{PRIVATE}/store", datetime.timedelta(seconds=120), hosts, rank)
    for thread in os.listdir("/proc/self/task"):
        os.sched_setscheduler(int(thread), os.SCHED_RR, os.sched_param(PRIORITY))


def run(command: str, *lines: str) -> None:
    subprocess.run(command.split(), input="\n".join(lines), text=True, check=True, stdout=subprocess.DEVNULL)


def add_host(cluster: Cluster, i: int, hosts: int) -> None:
    host, address, (down, up) = f"host{i}", f"192.0.2.{i + 1}", cluster.rates(i)
    near, far = f"02:00:00:00:00:{i + 1:02x}", f"02:00:00:00:01:{i + 1:02x}"
    run(
        "ip -batch -",
        f"netns add {host}",
        f"link add port{i} address {far} up type veth peer name wire address {near} netns {host}",
        f"route add {address} dev port{i}",
        f"neighbor add {address} lladdr {near} dev port{i}",
    )
    run(
        f"ip -n {host} -batch -",
        f"address add {address}/24 dev wire",
        f"link set wire gso_max_segs {max(4, min(up // 25, 32))} up",
        "link set lo up",
        "route replace 192.0.2.0/24 dev wire congctl cubic",
        *(f"neighbor add 192.0.2.{j + 1} lladdr {far} dev wire" for j in range(hosts) if j != i),
    )
    run(f"ip netns exec {host} sysctl net.ipv4.tcp_slow_start_after_idle={cluster.slow_start_after_idle:d}")
    for tc, device, rate in ((f"tc -n {host}", "wire", up), ("tc", f"port{i}", down)):
        burst = max(16384, 125 * rate)  # at least a millisecond, so that late timers cost no bandwidth
        run(f"{tc} qdisc add dev {device} root tbf rate {rate}mbit burst {burst} latency {QUEUE_MS}ms")


def add_delay(milliseconds: float) -> None:
    program = PRIVATE / "delay"
    subprocess.run(["cc", "-O2", "-o", program, pathlib.Path(__file__).with_name("delay.c")], check=True)
    run(
        "ip -batch -",
        "tuntap add line mode tun vnet_hdr",
        "link set line txqueuelen 10000 up",
        "route add 192.0.2.0/24 dev line table 100",
        "rule add pref 10 iif line lookup main",
        "rule add pref 20 lookup 100",
    )
    subprocess.Popen(["chrt", "-r", str(PRIORITY + 1), program, "line", str(milliseconds)], preexec_fn=end_with_parent)


def build(cluster: Cluster, hosts: int) -> None:
    """Moves the calling process into a new switch for the rest of its life, and connects the hosts to it."""
    libc("unshare", CLONE_NEWNS | CLONE_NEWNET)
    run("mount --no-mtab --make-rprivate /")
    run(f"mount --no-mtab -t tmpfs none {PRIVATE}")
    run("sysctl net.ipv4.ip_forward=1 net.ipv4.conf.all.rp_filter=0 net.ipv4.conf.default.rp_filter=0")
    for i in range(hosts):
        add_host(cluster, i, hosts)
    if cluster.latency:
        add_delay(cluster.latency)
