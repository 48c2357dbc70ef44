"""Compares simulated collectives with the published times in scenarios/validation/collectives.

python bench/collectives.py [--rows]      prints the tables of docs/validation.md, and with --rows each error
"""

from __future__ import annotations

import argparse
import pathlib
import warnings
from typing import Any

import pandas
from large_models import time_collectives

import consim

FOLDER = pathlib.Path(__file__).resolve().parents[1] / "scenarios/validation"
MIB = 1e6  # a little less, since nccl-tests rounds its sizes down


def read(name: str) -> pandas.DataFrame:
    return pandas.read_csv(FOLDER / "collectives" / name, comment="#")


def nccl(rows: pandas.DataFrame) -> pandas.DataFrame:
    """Adds the ratio of the simulated to the measured time, from a launched script with the default keys."""
    found = []
    for keys, own in rows.groupby(["link", "inner_link", "servers", "gpus_per_server", "ports"]):
        link, inner, (servers, gpus, ports) = keys[0], keys[1], map(int, keys[2:])
        scenario = {
            "topology": {"nodes": servers * gpus},
            "cluster": {"network": {"link": link, "servers": {"gpus": gpus, "ports": ports, "link": inner}}},
            "run": {"timing_only": True},
            "script": {"identical_ranks": True},
        }
        result = consim.launch(time_collectives, scenario, args=[own.assign(gpus=servers * gpus).to_dict("records")])
        found.append(own.assign(ratio=result.summary["return_values"][0] / own.seconds))
    return pandas.concat(found).sort_index()


def one_step(kind: str, nodes: int, size: int, network: dict[str, Any], steps: int = 1) -> float:
    """Returns the seconds in which each node sends to the next ("dsgd"), or those of an "allreduce"."""
    scenario = {
        "topology": {"family": "one_peer_exponential", "nodes": nodes},  # its first round has the distance 1
        "workload": {"dataset": "quadratic", "dimension": 1},
        "algorithm": {"kind": kind},
        "cluster": {"step_time": "1 us", "message_size": f"{size} B", "network": network | {"bucket": "0 B"}},
        "run": {"steps": steps, "timing_only": True},
    }
    return float(consim.run(scenario).simulated_seconds) - 1e-6


def gossip(rows: pandas.DataFrame) -> pandas.DataFrame:
    """Adds the simulated times of the send and of the all-reduce, and both ratios of the first to the second."""

    def seconds(row: dict[str, Any], kind: str) -> float:
        servers = {"gpus": row["gpus_per_server"], "ports": row["ports"], "link": row["inner_link"]}
        network = {"link": row["link"], "servers": servers}
        return one_step(kind, row["servers"] * row["gpus_per_server"], row["bytes"], network)

    send, exact = ([seconds(row, kind) for row in rows.to_dict("records")] for kind in ("dsgd", "allreduce"))
    rows = rows.assign(send=send, allreduce=exact)
    return rows.assign(measured=rows.sendrecv_seconds / rows.allreduce_seconds, simulated=rows.send / rows.allreduce)


def gloo(rows: pandas.DataFrame) -> pandas.DataFrame:
    """Adds the ratio of the simulated to the measured time."""

    def seconds(row: dict[str, Any]) -> float:
        network = {"latency": f"{row['delay_ms']} ms", "bandwidth": f"{row['gbit_s']} Gbit/s", "collective": "gloo"}
        first, both = (one_step("allreduce", row["nodes"], row["bytes"], network, steps) for steps in (1, 2))
        return both - first  # the first step opens the connections

    return rows.assign(ratio=[seconds(row) for row in rows.to_dict("records")] / rows.seconds)


def hivemind(rows: pandas.DataFrame, **overrides: Any) -> pandas.DataFrame:
    """Adds the number of peers, and the ratio of the simulated to the measured time."""
    regions = ["us", "eu", "asia", "aus"]

    def seconds(row: dict[str, Any]) -> float:
        placement = [region for region, name in enumerate(regions) for _ in range(row[name])]
        keys = {"topology.nodes": len(placement), "cluster.network.fabric.placement": placement}
        size = {"cluster.message_size": f"{2 * row['parameters']} B"}
        return float(consim.run(FOLDER / "hivemind.toml", set={**keys, **size, **overrides}).simulated_seconds)

    simulated = [seconds(row) for row in rows.to_dict("records")]
    return rows.assign(peers=rows[regions].sum(axis="columns"), ratio=simulated / rows.seconds)


def line(label: str, rows: pandas.DataFrame) -> str:
    median, most = 100 * (rows.ratio - 1).abs().quantile([0.5, 0.9])
    factor = max(rows.ratio.max(), 1 / rows.ratio.min())
    return f"| {label} | {len(rows)} | {median:.0f} % | {most:.0f} % | {factor:.1f} |"


def nccl_table(rows: pandas.DataFrame) -> list[str]:
    large = rows[rows.bytes >= MIB]
    return [
        line("from 256 MiB", rows[rows.bytes >= 256 * MIB]),
        line("from 1 MiB", large),
        line("below 1 MiB", rows[rows.bytes < MIB]),
        line("from 1 MiB, on 256 servers", large[large.servers == 256]),
        line("from 1 MiB, on the three fitted clusters", large[large.use == "fitted"]),
        line("from 1 MiB, on seven others", large[large.use == "predicted"]),
        line("from 1 MiB, on three with AWS EFA", large[large.use == "efa"]),
    ]


def gossip_line(label: str, rows: pandas.DataFrame) -> str:
    pairs = rows.dropna()
    ratios = (
        rows.send / rows.sendrecv_seconds,
        pairs.allreduce / pairs.allreduce_seconds,
        pairs.simulated / pairs.measured,
    )
    cells = [f"{100 * (one - 1).abs().median():.0f} %" if len(one) else "" for one in ratios]
    clear = pairs[~pairs.measured.between(1 / 1.2, 1.2)]
    winners = f"{((clear.measured > 1) == (clear.simulated > 1)).sum()} of {len(clear)}" if len(clear) else ""
    largest = pairs[pairs.bytes == 512 << 20]
    example = "{measured:.2f} ({simulated:.2f})".format(**largest.iloc[0]) if len(largest) == 1 else ""
    return f"| {label} | {len(rows)} | {' | '.join([example, *cells, winners])} |"


def gossip_table(rows: pandas.DataFrame) -> list[str]:
    lines = []
    for label, part in (("between servers", rows[rows.servers > 1]), ("within a server", rows[rows.servers == 1])):
        for (cluster, servers, gpus), own in part.groupby(["cluster", "servers", "gpus_per_server"]):
            lines.append(gossip_line(f"{servers} × {gpus} {cluster.split('-')[0].upper()}", own))
        lines.append(gossip_line(f"**all {label}**", part))
    return lines


def gloo_table(rows: pandas.DataFrame) -> list[str]:
    return [
        line("all", rows),
        line("5 or 10 ms, at 2 or 1 Gbit/s", rows[rows.delay_ms >= 5]),
        line("1 ms, at 5 Gbit/s", rows[rows.delay_ms == 1]),
        line("none, at 10 Gbit/s", rows[rows.delay_ms == 0]),
    ]


def hivemind_table(rows: pandas.DataFrame) -> list[str]:
    return [
        line("all", rows),
        line("within one zone", rows[rows.peers == rows.us]),
        line("across continents", rows[rows.peers > rows.us]),
        line("eight peers", rows[rows.peers == 8]),
    ]


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--rows", action="store_true", help="also print each measurement")
    options = parser.parse_args()
    warnings.filterwarnings("ignore", "the program asks for CUDA")
    for compared, table in (
        (nccl(read("nccl.csv")), nccl_table),
        (gossip(read("nccl-sendrecv.csv")), gossip_table),
        (gloo(read("gloo.csv")), gloo_table),
        (hivemind(read("hivemind.csv")), hivemind_table),
    ):
        print(compared.to_string() if options.rows else "", *table(compared), sep="\n")
