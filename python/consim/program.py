"""The `consim` command as pip installs it, and the engine's plugins.

The engine implements the command. This module supplies the parts that other Python packages already provide, which
keeps the wheel small: PyTorch, downloads, subword tokenization, and conversion of figures to PDF and PNG.
python/engine/program.cpp calls them by name, for the command and for the package's functions alike."""

from __future__ import annotations

import contextlib
import errno
import functools
import hashlib
import importlib
import io
import os
import re
import signal
import sys
from collections.abc import Callable, Mapping, Sequence
from types import SimpleNamespace
from typing import TYPE_CHECKING, Any

from consim import _engine
from consim._torch import devices, loading
from consim._torch.loading import import_torch

if TYPE_CHECKING:
    import numpy

    from consim._state.findings import Findings

_until_exit = contextlib.ExitStack()  # closed when the command ends

# The code with which a batch starts each run. It keeps the working directory out of the module search path.
_START = "import sys; sys.path[:] = filter(None, sys.path); from consim.program import main; sys.exit(main())"


def main() -> int:
    """Runs the command with the arguments in `sys.argv` and returns its exit code."""
    for number in (signal.SIGINT, signal.SIGPIPE):  # replace Python's handlers by the defaults
        if number == signal.SIGPIPE or signal.getsignal(number) != signal.SIG_IGN:
            signal.signal(number, signal.SIG_DFL)
    loading.owns_process = True
    with _until_exit:
        return _engine.main([b"consim", *map(os.fsencode, sys.argv[1:])], [sys.executable, "-c", _START])


@functools.cache
def _preload_pytorch() -> bool:
    """Returns whether forks can train, which they may not if this process has used PyTorch for anything else."""
    if "torch" in sys.modules:
        return False
    import_torch()
    importlib.import_module("consim.built_in")
    return True


def fork_with_pytorch() -> int:
    """Forks for a run of a batch. Returns -1 if the run needs a new process, which then reports any error."""
    with contextlib.suppress(Exception):
        if _preload_pytorch():
            return os.fork()
    return -1


def usable_gpus() -> list[str]:
    try:
        _preload_pytorch()
    except Exception:  # each run reports it
        return []
    return devices.all_gpus()


def torch_version() -> str:
    return str(import_torch().__version__)


def make_task(data: _engine.Data, model: Mapping[str, Any], *, device: str, **settings: Any) -> Any:
    """Creates a built-in model for the command. The package's functions have their own options: `runs.Runners`."""
    import_torch()
    from consim import built_in
    from consim._torch import torch_state

    chosen = devices.named(device)
    _until_exit.enter_context(torch_state.state.kept())
    _until_exit.enter_context(devices.selected(chosen))
    if chosen != "cpu":
        torch_state.state.make_deterministic(chosen)
    in_processes = False if torch_state.obstacle_to_processes(chosen) else None
    options = built_in.Options(in_processes, backend=os.environ.get("CONSIM_BACKEND") or "auto")
    torch_state.check_backend("CONSIM_BACKEND", options.backend)
    task = built_in.task(data, model, **settings, device=chosen, options=options)
    if note := devices.note_on_cpu(device):
        task.findings.note(note)
    _until_exit.callback(_print_other_notes, task.findings, os.getpid())
    return task


def _print_other_notes(findings: Findings, process: int) -> None:
    """Prints the notes on a model that no run has reported, since the command only evaluates or times it."""
    for text in findings.notes[findings.reported :] if os.getpid() == process else ():
        with contextlib.suppress(OSError):
            os.write(2, os.fsencode(f"consim: {text}\n"))


def benchmark(device: str, nodes: int, steps: int) -> bool:
    import_torch()
    from consim import device_benchmark

    return device_benchmark.run(device, nodes, steps)


def write_script(
    model: Mapping[str, Any], shape: Sequence[int], outputs: int, tensors: Mapping[str, numpy.ndarray], file: str
) -> None:
    """Saves a trained model as TorchScript, like models/torch/script_export.h."""
    from consim import built_in

    built_in.write_script(model, shape, outputs, tensors, file)


def fetch(address: str, part: str, progress: Callable[[int], None]) -> SimpleNamespace:
    """Makes one request for the bytes that the file `part` lacks. Returns a `DownloadAttempt` of models/download.h."""
    import http.client
    import urllib.error
    import urllib.request

    attempt = SimpleNamespace(error="", is_network_error=False, status=0, has_length=False, retry_after="")
    begin = os.path.getsize(part)
    request = urllib.request.Request(address, headers={"User-Agent": f"consim/{_engine.__version__}"})
    if begin > 0:
        request.add_header("Range", f"bytes={begin}-")
    try:
        with urllib.request.urlopen(request, timeout=60) as answer:  # OpenSSL reads SSL_CERT_FILE
            length = answer.headers.get("Content-Length", "")
            attempt.status, attempt.has_length = answer.status or 0, length.isdecimal()
            with open(part, "ab" if answer.status == 206 else "wb") as file:
                end = file.tell() + (int(length) if attempt.has_length else 0)
                while piece := answer.read1(1 << 16):  # `read` would lose what precedes a reset
                    file.write(piece)
                    progress(file.tell())
                if file.tell() < end:
                    raise ConnectionError("the connection broke off")
    except urllib.error.HTTPError as error:
        attempt.error, attempt.status = str(error), error.code
        attempt.retry_after = error.headers.get("Retry-After", "")
    except (OSError, http.client.HTTPException) as error:
        cause = error.reason if isinstance(error, urllib.error.URLError) else error
        attempt.error, attempt.is_network_error = _diagnosis(cause)
    return attempt


def _diagnosis(cause: object) -> tuple[str, bool]:
    """Returns the message for a failed request, and whether the network is the cause."""
    import http.client
    import socket
    import ssl

    text = str(cause) or type(cause).__name__
    if isinstance(cause, ssl.SSLCertVerificationError):
        return f"{text}; SSL_CERT_FILE can name the certificates to trust", False
    of_connection = ConnectionError, TimeoutError, socket.gaierror, ssl.SSLError
    is_cut = isinstance(cause, (*of_connection, http.client.IncompleteRead, http.client.BadStatusLine))
    return text, is_cut or getattr(cause, "errno", 0) in (errno.ENETDOWN, errno.ENETUNREACH, errno.EHOSTUNREACH)


def md5_of(file: str) -> str:
    digest = hashlib.md5(usedforsecurity=False)
    with open(file, "rb") as stream:
        while piece := stream.read(1 << 20):
            digest.update(piece)
    return digest.hexdigest()


_SUBWORDS = {
    "model_type": "bpe",
    "character_coverage": 1.0,
    "byte_fallback": True,
    "normalization_rule_name": "identity",
    "remove_extra_whitespaces": False,
    "pad_id": 0,
    "unk_id": 1,
    "bos_id": 2,
    "eos_id": 3,
    "minloglevel": 2,
}  # must match models/subwords/module.cpp


def _sentencepiece() -> Any:
    try:
        import sentencepiece
    except ImportError:
        raise _engine.InputError("vocabulary: needs SentencePiece; run pip install sentencepiece") from None
    return sentencepiece


def subword_method() -> str:
    return f"Version: {_sentencepiece().__version__} {_SUBWORDS}"


def learn_subwords(texts: Sequence[str], size: int) -> bytes:
    model = io.BytesIO()
    try:
        _sentencepiece().SentencePieceTrainer.train(
            sentence_iterator=iter(texts), model_writer=model, vocab_size=size, **_SUBWORDS
        )
    except RuntimeError as error:
        reason = str(error).rsplit("] ", 1)[-1].split(" Increase vocab_size")[0]
        raise _engine.InputError(f"vocabulary: SentencePiece can't learn the subwords; {reason}") from None
    return model.getvalue()


def split_into_subwords(model: bytes, lines: Sequence[str]) -> tuple[list[list[int]], list[bytes]]:
    """Returns the tokens of each line, and the text of each token."""
    processor = _sentencepiece().SentencePieceProcessor(model_proto=model)
    return processor.encode(list(lines)), [_text_of(processor, token) for token in range(processor.get_piece_size())]


def _text_of(processor: Any, token: int) -> bytes:
    """Decodes one token: "▁mann" is " mann", and "<0xC3>" is a single byte."""
    if processor.is_control(token) or processor.is_unknown(token):
        return b""
    piece: str = processor.id_to_piece(token)
    return bytes([int(piece[3:5], 16)]) if processor.is_byte(token) else piece.replace("▁", " ").encode()


def to_pdf(svg: str) -> bytes:
    import vl_convert

    return vl_convert.svg_to_pdf(_without_units(svg))


def to_png(svg: str) -> bytes:
    import vl_convert

    return vl_convert.svg_to_png(_without_units(svg), ppi=300)


def _without_units(svg: str) -> str:
    """Removes the unit "pt": vl-convert maps pixels to points, so the figure would otherwise grow by a third."""
    return re.sub(r'\b(width|height)="([\d.]+)pt"', r'\1="\2"', svg, count=2)
