"""An error names a well-known kind of file that consim doesn't read, and says what is expected instead."""

import gzip
import io
import lzma
import pickle
import unittest
import zipfile

import h5py
import numpy
import program
import scipy.io

GRAPH = "expected a graph file, such as GraphML or a CSV edge list"
LFS = b"version https://git-lfs.github.com/spec/v1\noid sha256:4d7a\nsize 12345\n"
XML = b'<?xml version="1.0"?>\n'
TRAINING = 'topology = { family = "ring", nodes = 2 }\n[workload]\nmodel = "mlp"\n'


def zipped(*names: str) -> bytes:
    content = io.BytesIO()
    with zipfile.ZipFile(content, "w") as archive:
        for name in names:
            archive.writestr(name, "1")
    return content.getvalue()


class OtherFileKinds(program.ProgramTest):
    def write(self, name: str, content: bytes) -> str:
        (self.folder / name).write_bytes(content)
        return str(self.folder / name)

    def test_parse_errors_say_what_was_found_and_what_is_expected(self) -> None:
        for name, content, says in (
            ("links.csv", b"source,target\n,b\nb,c\n", "links.csv:2:1: found an empty field; expected a node's name"),
            ("platform.xml", b'<platform version="4.1"></platform>\n', f"platform.xml: is a SimGrid platform; {GRAPH}"),
            ("other.xml", b"<other/>\n", "other.xml:1:1: found <other>; expected GraphML"),
            ("nested.xml", b"<graphml><platform/></graphml>\n", "nested.xml:1:1: found no <graph>"),
        ):
            with self.subTest(name):
                self.refused("topology", f"file:path={self.write(name, content)}", says=[says])

    def test_graph_files(self) -> None:
        scipy.io.savemat(self.folder / "g.mat", {"A": numpy.eye(2)})
        numpy.savez(self.folder / "g.npz", A=numpy.eye(2))
        with h5py.File(self.folder / "g.h5", "w") as file:
            file["A"] = numpy.eye(2)
        for name, content, kind in (
            ("g.mat", None, "a MATLAB file"),
            ("g.npz", None, "a NumPy archive (.npz)"),
            ("g.h5", None, "an HDF5 file"),
            ("g.xlsx", zipped("docProps/app.xml", "xl/workbook.xml"), "an Excel workbook"),
            ("g.npy", b"\x93NUMPY\x01\x00", "a NumPy array"),
            ("g.pt", zipped("g/data.pkl"), "a PyTorch file"),
            ("g.zip", zipped("g.csv"), "a zip archive"),
            ("g.csv.gz", gzip.compress(b"1,2\n"), "a gzip file"),
            ("g.csv.xz", lzma.compress(b"1,2\n"), "a compressed file (xz, bzip2 or zstd)"),
            ("g.gpickle", pickle.dumps({1: [2]}), "a Python pickle"),
            ("g.parquet", b"PAR1\x15\x04", "a Parquet table"),
            ("g.pdf", b"%PDF-1.4\n", "a PDF document"),
            ("g.png", b"\x89PNG\r\n\x1a\n", "an image"),
            ("g.json", b'{"directed": false, "nodes": [], "links": []}', "a node-link graph in JSON"),
            ("page.graphml", b"\n\n<!doctype html>\n<html><meta charset=utf-8></html>", "an HTML page"),
            ("pointer.graphml", LFS, "a Git LFS pointer"),
            ("pointer.txt", LFS, "a Git LFS pointer"),
            ("page.csv", b"<!doctype html>\n<html lang=en>\n", "an HTML page"),
            ("p.xml", XML + b'<!DOCTYPE platform SYSTEM "a.dtd">\n<!-- a > b -->\n<platform/>', "a SimGrid platform"),
            ("nccl.xml", b'<system version="1"><cpu numaid="0"/></system>', "an NCCL topology"),
            ("hwloc.xml", XML + b'<topology version="2.0"><object type="Machine"/></topology>', "an hwloc topology"),
            ("topology.conf", b"# two racks\nSwitchName=s0 Nodes=dev[0-5]\n", "a Slurm topology.conf"),
        ):
            with self.subTest(name):
                path = self.folder / name if content is None else self.write(name, content)
                self.refused("topology", f"file:path={path}", says=[f"{name}: is {kind}; {GRAPH}"])

    def test_mixing_latency_and_fabric_files(self) -> None:
        path, scenario = self.write("a.csv", LFS), self.scenario(program.QUADRATIC)
        flows = ["--set", "cluster.network.sharing=flows"]
        for setting, expected in (
            (f"topology.mixing={path}", "a mixing matrix"),
            (f'cluster.network.fabric={{ kind = "regions", latency = "{path}" }}', "a latency matrix"),
            (f'cluster.network.fabric={{ kind = "file", path = "{path}" }}', "a graph file"),
        ):
            with self.subTest(setting):
                says = [f"a.csv: is a Git LFS pointer; expected {expected}", "git lfs pull"]
                self.refused("validate", scenario, *flows, "--set", setting, says=says)

    def test_data_files(self) -> None:
        for dataset, name, content, says in (
            ("arrays", "a.npz", LFS, "a Git LFS pointer; expected an .npz or zip archive"),
            ("arrays", "a.pt", zipped("a/data.pkl"), "a PyTorch file; expected an .npz or zip archive"),
            ("arrays", "a.pkl", pickle.dumps([1]), "a Python pickle; expected an .npz archive"),
            ("text", "a.pdf", b"%PDF-1.4\n%\xe2\xe3\xcf\xd3\n", "a PDF document; expected a text file"),
        ):
            with self.subTest(name):
                text = f'{TRAINING}dataset = "{dataset}"\nfile = "{self.write(name, content)}"\n'
                scenario = self.scenario(text.replace('"mlp"', '"gpt"') if dataset == "text" else text)
                self.refused("validate", scenario, says=[f"{name} (byte 0): is {says}"])

    def test_scenarios_and_results(self) -> None:
        self.refused("validate", self.write("a.toml", LFS), says=["a.toml: is a Git LFS pointer; expected a TOML file"])
        self.refused("info", self.write("a.h5", LFS), says=["a.h5: is a Git LFS pointer; expected a consim result"])


if __name__ == "__main__":
    unittest.main()
