"""Compares `consim launch` with gloo on a real network stack. Needs root, iproute2 and the Python package.

Four network namespaces hang on a bridge in a fifth. `tc tbf` limits each link to 100 Mbit/s in both directions, and TCP
uses Reno. The simulation gets that bandwidth and the measured step time without communication; nothing is fitted.
"""

import contextlib
import os
import subprocess
import sys
from collections.abc import Iterator

import launched

import consim

RANKS = 4
STEPS = {"gossip": 30, "ddp": 30, "diloco": 200}
LIMIT = "root tbf rate 100mbit burst 32kb latency 50ms"


@contextlib.contextmanager
def network() -> Iterator[list[str]]:
    """Yields the namespaces of the ranks."""

    def run(*commands: str) -> None:
        for command in commands:
            subprocess.run(command.split(), check=True)

    switch, *hosts = (f"consim-{os.getpid()}-{name}" for name in ["switch", *range(RANKS)])
    with contextlib.ExitStack() as stack:
        for name in (switch, *hosts):
            run(f"ip netns add {name}")
            stack.callback(run, f"ip netns delete {name}")
        run(f"ip -n {switch} link add hub up type bridge")
        for i, host in enumerate(hosts):
            run(
                f"ip -n {switch} link add port{i} type veth peer name wire netns {host}",
                f"ip -n {switch} link set port{i} master hub up",
                f"ip -n {host} address add 192.0.2.{i + 1}/24 dev wire",
                f"ip -n {host} link set wire up",
                f"ip -n {host} link set lo up",
                f"ip -n {host} route replace 192.0.2.0/24 dev wire congctl reno",
                f"tc -n {host} qdisc add dev wire {LIMIT}",
                f"tc -n {switch} qdisc add dev port{i} {LIMIT}",
            )
        yield hosts


def measured(hosts: list[str], method: str, steps: int) -> float:
    shared = {"WORLD_SIZE": str(RANKS), "MASTER_ADDR": "192.0.2.1", "MASTER_PORT": "29500", "OMP_NUM_THREADS": "1"}
    shared |= {"GLOO_SOCKET_IFNAME": "wire", "TORCH_CPP_LOG_LEVEL": "ERROR"}
    with contextlib.ExitStack() as stack:
        ranks = []
        for i, host in enumerate(hosts):
            words = ["ip", "netns", "exec", host, sys.executable, launched.__file__, method, "mlp", str(steps)]
            ranks.append(subprocess.Popen(words, env={**os.environ, **shared, "RANK": str(i)}, stdout=subprocess.PIPE))
            stack.callback(ranks[-1].kill)
        return float([rank.communicate(timeout=300)[0] for rank in ranks][0].split()[-1])


def main() -> None:
    with network() as hosts:
        local = measured(hosts, "local", 200)
        print(f"step without communication: {1000 * local:.1f} ms")
        cluster = {"step_time": f"{local:.6f} s", "network": {"bandwidth": "100 Mbit/s", "latency": "0 s"}}
        scenario = {"topology": {"nodes": RANKS}, "cluster": cluster}
        for method, steps in STEPS.items():
            real = 1000 * measured(hosts, method, steps)
            result = consim.launch(launched.train, scenario, args=(method, "mlp", steps))
            predicted = 1000 * result.summary["return_values"][0]
            print(f"{method}: measured {real:.1f} ms, simulated {predicted:.1f} ms, error {predicted / real - 1:+.1%}")


if __name__ == "__main__":
    main()
