"""The requests of `consim data fetch`, which each build makes with its own library, against a server on loopback.

tests/models/download_test.cpp tests the delays, which the builds share."""

import hashlib
import http.server
import os
import random
import socket
import ssl
import struct
import subprocess
import threading
import unittest
from unittest import mock

import program

NAME, SIZE = "train-images-idx3-ubyte.gz", 9_912_422  # the first file of MNIST
CONTENT = random.Random(0).randbytes(SIZE)
WHOLE = f"the file has the checksum {hashlib.md5(CONTENT).hexdigest()}"  # it has arrived, but it isn't MNIST


def refuses(status, retry_after="0"):
    def respond(handler):
        handler.send_response(status)
        handler.send_header("Retry-After", retry_after)
        handler.end_headers()

    return respond


def sends(count=SIZE, *, has_ranges=True, has_length=True, resets=False):
    """Sends `count` bytes of the response's body, and closes the connection."""

    def respond(handler):
        begin = int(handler.headers.get("Range", "bytes=0-")[6:-1]) if has_ranges else 0
        handler.send_response(206 if begin else 200)
        if begin:
            handler.send_header("Content-Range", f"bytes {begin}-{SIZE - 1}/{SIZE}")
        if has_length:
            handler.send_header("Content-Length", str(SIZE - begin))
        handler.end_headers()
        handler.wfile.write(CONTENT[begin : begin + count])
        if resets:  # Linux delivers the queued bytes before the error
            handler.connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
            os.close(handler.connection.detach())

    return respond


class Scripted(http.server.BaseHTTPRequestHandler):
    disable_nagle_algorithm = True

    def do_GET(self):
        self.server.ranges.append(self.headers.get("Range"))
        next(self.server.script, refuses(404))(self)

    def log_message(self, *_):
        pass


class Downloads(program.ProgramTest):
    def setUp(self):
        super().setUp()
        direct = {name: value for name, value in os.environ.items() if not name.lower().endswith("_proxy")}
        environment = mock.patch.dict(os.environ, direct, clear=True)
        environment.start()
        self.addCleanup(environment.stop)
        self.part = self.folder / "mnist" / f"{NAME}.part"

    def fetch(self, *script, says, tls=None):
        """Returns the header Range of each request."""
        with http.server.HTTPServer(("127.0.0.1", 0), Scripted) as server:
            server.script, server.ranges, server.handle_error = iter(script), [], lambda *_: None
            if tls:
                server.socket = tls.wrap_socket(server.socket, server_side=True)
            threading.Thread(target=server.serve_forever, args=[0.01]).start()
            address = f"{'https' if tls else 'http'}://127.0.0.1:{server.server_port}"
            try:
                words = "data", "fetch", "mnist", "--output-dir", self.folder, "--address", address
                self.errors = self.refused(*words, says=says)
            finally:
                server.shutdown()
        return server.ranges

    def test_a_reset_connection_is_resumed_and_404_is_final(self):
        ranges = self.fetch(sends(5000, resets=True), says=["retrying in 1 s", "404"])
        self.assertEqual(ranges, [None, "bytes=5000-"])
        self.assertEqual(self.part.read_bytes(), CONTENT[:5000])

    def test_other_early_ends_are_resumed(self):
        ranges = self.fetch(sends(1000, has_length=False), sends(2000), lambda _: None, says=["404"])
        self.assertEqual(ranges, [None, "bytes=1000-", "bytes=3000-", "bytes=3000-"])
        self.assertEqual(self.part.read_bytes(), CONTENT[:3000])

    def test_a_busy_server_is_asked_again_when_it_wants(self):
        self.assertEqual(self.fetch(refuses(503, "2"), sends(), says=["503; retrying in 2 s", WHOLE]), [None, None])

    def test_a_long_wait_is_left_to_the_user(self):
        for time in ("7200", "Fri, 01 Jan 2100 00:00:00 GMT"):
            self.assertEqual(self.fetch(refuses(429, time), says=["429, and asks to wait"]), [None])

    def test_a_stale_part_is_replaced(self):
        self.part.parent.mkdir()
        for script in ([sends(has_ranges=False)] * 3, [sends()] * 2, [refuses(416), sends()]):
            self.part.write_bytes(b"stale")
            self.assertEqual(self.fetch(*script, says=[WHOLE])[0], "bytes=5-")

    def test_ssl_cert_file_names_the_trusted_certificates(self):
        key, certificate = self.folder / "key.pem", self.folder / "certificate.pem"
        words = "openssl req -x509 -nodes -newkey ec -pkeyopt ec_paramgen_curve:P-256 -subj /CN=test"
        words += " -addext subjectAltName=IP:127.0.0.1"
        subprocess.run([*words.split(), "-keyout", key, "-out", certificate], check=True, capture_output=True)
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(certificate, key)
        os.environ.pop("SSL_CERT_FILE", None)
        self.assertEqual(self.fetch(sends(), tls=tls, says=["SSL_CERT_FILE can name"]), [])
        self.assertNotIn("retrying", self.errors)
        os.environ["SSL_CERT_FILE"] = str(self.folder / "missing.pem")
        self.fetch(sends(), tls=tls, says=["missing.pem", "SSL_CERT_FILE can't be read"])
        os.environ["SSL_CERT_FILE"] = str(certificate)
        self.assertEqual(self.fetch(sends(), tls=tls, says=[WHOLE]), [None])


if __name__ == "__main__":
    unittest.main()
