"""consim data: what it finds, checks and downloads. A server on this machine has the files of $CONSIM_DATA."""

import functools
import http.server
import os
import pathlib
import shutil
import threading
import unittest

import program

REAL = pathlib.Path(os.environ.get("CONSIM_DATA", "/nowhere")) / "multi30k"


class Quiet(http.server.SimpleHTTPRequestHandler):
    def log_message(self, *_):
        pass


class Data(program.ProgramTest):
    def setUp(self):
        super().setUp()
        self.addCleanup(os.environ.update, {"CONSIM_DATA": os.environ.get("CONSIM_DATA", "")})
        os.environ["CONSIM_DATA"] = str(self.folder)

    def serve(self, folder):
        server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), functools.partial(Quiet, directory=folder))
        server.handle_error = lambda *_: None
        threading.Thread(target=server.serve_forever, daemon=True).start()
        self.addCleanup(server.server_close)
        self.addCleanup(server.shutdown)
        return f"http://127.0.0.1:{server.server_port}/"

    def test_the_list_says_what_is_there(self):
        (self.folder / "cifar-10-batches-bin").mkdir()
        (self.folder / "cifar-10-batches-bin/data_batch_1.bin").touch()
        lines = {line.split()[0]: line for line in self.run_ok("data", "list").stdout.splitlines()}
        self.assertIn("cifar-10-batches-bin", lines["cifar10"])
        self.assertIn("170.1 MB", lines["cifar10"])
        self.assertIn("not found", lines["cifar100"])
        self.assertIn("manual", lines["imagenet32"])

    def test_digits_are_built_in(self):
        self.assertRegex(self.run_ok("data", "list").stdout, r"(?m)^digits +built in +needs no files$")
        self.assertIn("1437 training and 360 test samples", self.run_ok("data", "check", "digits").stdout)
        self.assertIn("built in", self.run_ok("data", "fetch", "digits").stdout)
        self.assertIn("digits", self.run_ok("list", "datasets").stdout)
        self.assertIn('"digits"', self.run_ok("schema").stdout)

    def test_damaged_data_are_noticed(self):
        (self.folder / "mnist").mkdir()
        (self.folder / "mnist/train-images-idx3-ubyte.gz").write_bytes(bytes(9912422))
        self.refused("data", "check", "mnist", says=("is damaged", "f68b3c2dcbeaaa9fbdd348bbdeb94873"))

    def test_what_is_missing_says_how_to_get_it(self):
        self.refused("data", "check", "cifar100", says=("not found", "consim data fetch cifar100"))
        self.refused("data", "check", "imagenet64", says=("image-net.org",))
        self.refused("data", "fetch", "imagenet64", says=("image-net.org",))
        self.refused("data", "fetch", "cifar", says=("did you mean",))

    def test_a_download_that_fails_leaves_nothing(self):
        address = self.serve(self.folder)
        self.refused("data", "fetch", "mnist", "--address", address, says=("404", "train-images-idx3-ubyte.gz"))
        self.assertEqual(list((self.folder / "mnist").iterdir()), [])
        (self.folder / "cifar-10-binary.tar.gz").write_text("no archive")
        self.refused("data", "fetch", "cifar10", "--output-dir", self.folder / "new", "--address", address,
                     says=("10 bytes", "170052171"))

    def write_mnist(self, folder):
        """Three training and two test pictures."""
        for prefix, count in (("train", 3), ("t10k", 2)):
            sizes = b"".join(size.to_bytes(4, "big") for size in (count, 4, 4))
            (folder / f"{prefix}-images-idx3-ubyte").write_bytes(b"\0\0\x08\x03" + sizes + bytes(range(16)) * count)
            (folder / f"{prefix}-labels-idx1-ubyte").write_bytes(b"\0\0\x08\x01" + sizes[:4] + bytes(count))

    def test_without_settings_data_go_where_runs_look(self):
        del os.environ["CONSIM_DATA"]
        own = self.folder / "share/consim/mnist"
        self.refused("data", "fetch", "mnist", "--address", self.serve(self.folder), says=["404"])
        self.assertTrue(own.is_dir())
        self.write_mnist(own)
        for folder in ("/", self.folder):
            done = program.consim("data", "check", "mnist", cwd=folder)
            self.assertIn(f"3 training and 2 test samples in {own}", done.stdout)
        os.environ["CONSIM_DATA"] = str(self.folder)
        self.assertIn(str(own), self.run_ok("data", "list").stdout)
        (self.folder / "mnist").mkdir()
        self.write_mnist(self.folder / "mnist")  # this folder comes first
        self.assertNotIn(str(own), self.run_ok("data", "list").stdout)

    @unittest.skipUnless((REAL / "train.lc.norm.tok.de").exists(), "needs Multi30k in $CONSIM_DATA")
    def test_a_data_set_is_downloaded_and_continued(self):
        address = self.serve(REAL)
        part = self.folder / "multi30k/train.lc.norm.tok.de.part"
        part.parent.mkdir()
        shutil.copy(REAL / "train.lc.norm.tok.de", part)
        os.truncate(part, 1_000_000)
        self.run_ok("data", "fetch", "multi30k", "--address", address)
        self.assertIn("checksums match", self.run_ok("data", "check", "multi30k").stdout)
        self.assertEqual(self.run_ok("data", "fetch", "multi30k").stdout.count("is already present"), 4)


if __name__ == "__main__":
    unittest.main()
