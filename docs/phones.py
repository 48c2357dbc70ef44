"""Prints [cluster] and [cluster.network] for a hundred phones, drawn from FedScale's traces in the current folder.

As in FedScale, training takes three times as long as the trace's milliseconds for a sample.
"""

import pathlib
import pickle
import random
from typing import Any

NODES, BATCH_SIZE = 100, 20


def drawn(name: str) -> list[dict[str, Any]]:
    return random.sample(list(pickle.loads(pathlib.Path(name).read_bytes()).values()), NODES)


random.seed(1)
devices, traces = drawn("client_device_capacity"), drawn("client_behave_trace")
away = [f'{{ node = {node}, from = "{begin} s", to = "{end} s" }}'
        for node, trace in enumerate(traces)
        for begin, end in zip([0, *trace["inactive"]], [*trace["active"], trace["finish_time"]]) if begin < end]

print("[cluster]")
print("step_time =", [f"{3 * BATCH_SIZE * float(device['computation']):.3f} ms" for device in devices])
print(f"outages = {{ kind = 'scheduled', list = [{', '.join(away)}] }}")
print("[cluster.network]")
print("latency = '50 ms'\nbandwidth = '1 Gbit/s'\nsharing = 'flows'")
print("port =", [f"{float(device['communication']):.3f} kbit/s" for device in devices])
