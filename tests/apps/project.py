"""A project folder with one scenario for each kind of input file that needs no neural model."""

import os
import shutil

BASE = """
topology = { family = "ring", nodes = 4 }
workload = { dataset = "quadratic", heterogeneity = 1.0, steps_per_epoch = 5 }
cluster.network.sharing = "flows"
run.epochs = 4
output.trace = true
output.models = "averaged"
"""
FILES = {
    "graph.txt": "0 1\n1 2\n2 3\n3 0\n0 2\n",
    "arrows.dot": "digraph { 0 -> 1 -> 2 -> 3 -> 0 }",
    "weighted.txt": "0 1 0.25\n1 2 0.25\n2 3 0.25\n",
    "w.csv": "0.5,0.25,0,0.25\n0.25,0.5,0.25,0\n0,0.25,0.5,0.25\n0.25,0,0.25,0.5\n",
    "ping.csv": "latency (ms),a,b\na,1,40\nb,40,1\n",
    "rate.csv": "bandwidth (Gbit/s),a,b\na,5,1\nb,1,5\n",
    "links.dot": 'graph { edge [bandwidth="1 Gbit/s"]; a -- s; b -- s; c -- s; d -- s }',
}
GRAPH = '{family="file",path="in/graph.txt"}'
REGIONS = 'cluster.network.fabric={kind="regions",latency="in/ping.csv",bandwidth="in/rate.csv"}'
KINDS = {
    "graph": f"topology={GRAPH}",
    "directed": 'topology={family="file",path="in/arrows.dot"}',
    "weighted": 'topology={family="file",path="in/weighted.txt",mixing="native"}',
    "mixing": 'topology.mixing={file="in/w.csv"}',
    "alternating": 'topology={family="alternating",graphs=["file:path=in/graph.txt","ring:n=4,mixing=in/w.csv"]}',
    "matcha": 'topology={family="matcha",graph="file:path=in/graph.txt",budget=0.5}',
    "phase": f"phase=[{{until=0.5}},{{topology={GRAPH}}}]",
    "regions": REGIONS,
    "fabric": 'cluster.network.fabric={kind="file",path="in/links.dot"}',
    "direct": f'cluster.network.fabric={{kind="direct",graph={GRAPH}}}',
    "reference": 'algorithm.control={kind="fraction_of_max",fraction=0.5,reference="in/free-{seed}.h5"}',
    "library": 'algorithm={kind="library",file="in/rule.so",settings={label=3}}',
}


def create(test, folder):
    """Writes FOLDER/s.toml and the inputs in FOLDER/in."""
    (folder / "in").mkdir(parents=True)
    (folder / "s.toml").write_text(BASE)
    for name, text in FILES.items():
        (folder / "in" / name).write_text(text)
    shutil.copy(os.environ["CONSIM_MARKING_LIBRARY"], folder / "in/rule.so")
    test.run_ok("run", folder / "s.toml", "-o", folder / "in/free-1.h5")
    return folder


def run_words(folder, kind):
    return ["run", folder / "s.toml", "--set", KINDS[kind], "--set", f"name={kind}", "-o", folder / f"out/{kind}.h5"]
