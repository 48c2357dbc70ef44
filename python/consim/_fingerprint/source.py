"""Reads Python code: whether it is the user's, which names it reads and writes, and a digest of what it says."""

from __future__ import annotations

import ast
import dataclasses
import dis
import functools
import hashlib
import linecache
import sys
import types
from collections.abc import Iterable, Iterator, Sequence
from typing import Any

from consim._fingerprint.installed import is_library_file, is_library_namespace

Target = tuple[str, str]  # an owner and its attribute or key; the owner of a variable is ""

_VARIABLE_LOADS = ("LOAD_GLOBAL", "LOAD_NAME", "LOAD_DEREF")
_ATTRIBUTE_LOADS = ("LOAD_ATTR", "LOAD_METHOD", "LOAD_SUPER_ATTR", "IMPORT_FROM")
MUTATORS = ("add", "append", "appendleft", "clear", "extend", "insert", "pop", "popitem", "setdefault", "update")
_WITHOUT_EFFECT = ("annotation", "returns", "type_comment", "kind", "ctx")  # fields of syntax trees
# Stored identities hash the interface of rules under these names.
FORMER_HOOKS = {"skip_exchanges": "leaves_out"}
_FORMER_NAMES = {
    **{"maximum": "greatest", "div_sqrt": "over_root", "multiply": "product", "normalize": "unit"},
    **{"zero": "forget", "div_lr": "per_rate", "div_last_lr": "per_last_rate", "lr_ratio": "change_of_rate"},
    **{"shared_random": "common_random", "index": "place"},
}
_DCT_TOP_K = ("cosine_top_k", {"k": "kept", "block_size": "side"})
_FORMER_SETTINGS = {
    "dct_top_k": _DCT_TOP_K,
    "cosine_top_k": _DCT_TOP_K,
    "threshold": ("threshold", {"threshold": "least"}),
}
_HOOKS = ("skip_exchanges", "leaves_out", "prepare", "adapt", "receive", "mixed")


def short_hash(texts: Iterable[str]) -> str:
    return hashlib.sha256("\0".join(texts).encode("utf-8", "surrogatepass")).hexdigest()[:8]


def is_library(kind: type) -> bool:
    """Whether a class comes from Python or from an installed package."""
    name = kind.__module__ or ""
    if name in ("__main__", "__mp_main__"):  # in an executor's worker, that module's file is the executor's
        return False
    return is_library_module(sys.modules[name]) if name in sys.modules else "." in name


def is_library_module(module: Any) -> bool:
    if file := getattr(module, "__file__", None):
        return is_library_file(file)
    if folders := list(getattr(module, "__path__", ())):  # a package without __init__.py
        return is_library_namespace(folders)
    name = getattr(module, "__name__", "")
    return getattr(module, "__spec__", None) is not None or "." in name


@dataclasses.dataclass
class Uses:
    """The names in a function and in those inside it."""

    globals: set[str] = dataclasses.field(default_factory=set)
    names: set[str] = dataclasses.field(default_factory=set)  # attributes that it reads, and string literals
    passed_on: set[str] = dataclasses.field(default_factory=set)  # variables, attributes and keys not just indexed
    imports: set[tuple[str, int]] = dataclasses.field(default_factory=set)  # modules, with their leading dots
    assigned: set[Target] = dataclasses.field(default_factory=set)  # as a whole or by index
    mutated: set[Target] = dataclasses.field(default_factory=set)  # by a method such as `append`


@functools.lru_cache(maxsize=4096)
def uses_of(code: types.CodeType) -> Uses:
    uses = Uses()
    for part in _parts(code):
        steps = [one for one in dis.get_instructions(part) if one.opname not in ("EXTENDED_ARG", "NOP")]
        for constant in part.co_consts:
            items = constant if isinstance(constant, (tuple, frozenset)) else [constant]
            uses.names.update(one for one in items if isinstance(one, str))
        for i, step in enumerate(steps):
            is_load = step.opname in _ATTRIBUTE_LOADS or step.opname.startswith((*_VARIABLE_LOADS, "LOAD_FAST"))
            if is_load and not _reads_named_item(steps[i + 1 : i + 3]):
                uses.passed_on.update(step.argval if isinstance(step.argval, tuple) else [step.argval])
            if step.opname == "LOAD_CONST" and isinstance(step.argval, str):  # a key, as in f(**config["optimizer"])
                if not _reads_named_item(steps[i + 2 : i + 4]):
                    uses.passed_on.add(step.argval)
            if step.opname in ("LOAD_GLOBAL", "LOAD_NAME"):
                uses.globals.add(step.argval)
            elif step.opname in _ATTRIBUTE_LOADS:
                uses.names.add(step.argval)
                if step.argval in MUTATORS:
                    uses.mutated.add(_loaded(steps, i - 1))
            elif step.opname == "IMPORT_NAME":
                uses.imports.add((step.argval, steps[i - 2].argval or 0))
            elif step.opname == "STORE_GLOBAL" or (step.opname == "STORE_DEREF" and step.argval in code.co_freevars):
                uses.assigned.add(("", step.argval))
            elif target := _assigned(steps, i):
                uses.assigned.add(target)
    return uses


def _reads_named_item(steps: Sequence[dis.Instruction]) -> bool:
    """Whether the instructions are `["key"]`, `.get("key"` or `.key`, rather than a lookup by a computed key."""
    if len(steps) < 2:
        return False
    first, second = steps
    if first.opname in _ATTRIBUTE_LOADS:
        return not hasattr(dict, first.argval) or (first.argval == "get" and second.opname == "LOAD_CONST")
    is_subscript = second.opname in ("BINARY_SUBSCR", "STORE_SUBSCR") or second.argrepr == "[]"
    return first.opname == "LOAD_CONST" and is_subscript


def _assigned(steps: Sequence[dis.Instruction], i: int) -> Target | None:
    """The attribute or container that an instruction assigns to. `+=` duplicates its operands first."""
    step = steps[i]
    copied = step.arg if step.opname == "COPY" else {"DUP_TOP": 1, "DUP_TOP_TWO": 2}.get(step.opname)
    if step.opname == "STORE_ATTR":
        return _name(steps[i - 1]), step.argval
    if copied == 1 and steps[i + 1].opname == "LOAD_ATTR":
        return _name(steps[i - 1]), steps[i + 1].argval
    if step.opname != "STORE_SUBSCR" and copied != 2:
        return None
    if steps[i - 1].opname == "LOAD_CONST" and isinstance(steps[i - 1].argval, str):
        return _name(steps[i - 2]), steps[i - 1].argval
    depth = 0
    while depth < 1 and i > 1:  # back to where the index begins
        i -= 1
        depth += dis.stack_effect(steps[i].opcode, steps[i].arg)
    return _loaded(steps, i - 1)


def _loaded(steps: Sequence[dis.Instruction], i: int) -> Target:
    if steps[i].opname in _ATTRIBUTE_LOADS:
        return _name(steps[i - 1]), steps[i].argval
    return "", steps[i].argval if steps[i].opname in _VARIABLE_LOADS else ""


def _name(step: dis.Instruction) -> str:
    name = step.argval[-1] if "FAST" in step.opname and isinstance(step.argval, tuple) else step.argval
    return name if isinstance(name, str) else "?"


def _parts(code: types.CodeType) -> Iterator[types.CodeType]:
    yield code
    for inner in code.co_consts:
        if isinstance(inner, types.CodeType):
            yield from _parts(inner)


def digest_of(code: types.CodeType) -> str:
    """Hashes a function's syntax tree, which is the same for all versions of Python, comments and docstrings.

    The file may have been edited since it was imported, so it is used only if it still compiles to this code.
    Otherwise, and without a file, the bytecode is hashed."""
    compiled = compiled_digest(code)
    return _digests_in("".join(linecache.getlines(code.co_filename))).get(compiled, compiled)


def compiled_digest(code: types.CodeType) -> str:
    def constant(value: Any) -> str:
        if isinstance(value, types.CodeType):
            return compiled_digest(value)
        return repr(sorted(map(repr, value)) if isinstance(value, frozenset) else value)

    names = (code.co_name, code.co_names, code.co_varnames, code.co_freevars)
    return short_hash([code.co_code.hex(), repr(names), *map(constant, code.co_consts)])


@functools.lru_cache(maxsize=64)
def _digests_in(text: str) -> dict[str, str]:
    """Maps the digest of each function's bytecode to that of its syntax tree."""
    try:
        tree = ast.parse(text)
        module = compile(tree, "", "exec", dont_inherit=True)
    except (SyntaxError, ValueError):
        return {}
    nodes: dict[tuple[str, int], list[ast.AST]] = {}
    for node in ast.walk(tree):
        if isinstance(node, ast.FunctionDef):
            line = min([node.lineno, *(one.lineno for one in node.decorator_list)])
            nodes.setdefault((node.name, line), []).append(node)
            if node.name in _HOOKS:
                _respell_hook(node)
        elif isinstance(node, ast.Lambda):
            nodes.setdefault(("<lambda>", node.lineno), []).append(node)
    found = ((code, nodes.get((code.co_name, code.co_firstlineno), [])) for code in _parts(module))
    # Several lambdas on one line can't be told apart.
    return {compiled_digest(code): short_hash([_dump(its[0])]) for code, its in found if len(its) == 1}


def _dump(node: Any) -> str:
    """Like `ast.dump`, without docstrings, annotations and the empty fields that new versions of Python add."""
    if isinstance(node, list):
        kept = (one for one in node if not (isinstance(one, ast.Expr) and isinstance(one.value, ast.Constant)))
        return f"[{','.join(map(_dump, kept))}]"
    if not isinstance(node, ast.AST):
        return repr(node)
    fields = ((key, value) for key, value in ast.iter_fields(node) if key not in _WITHOUT_EFFECT)
    return type(node).__name__ + "(" + ",".join(f"{k}={_dump(v)}" for k, v in fields if v not in (None, [])) + ")"


def _respell_hook(hook: ast.FunctionDef) -> None:
    """Rewrites a rule's hook in the former spelling: its name, and the attributes that it uses of its arguments."""
    hook.name = FORMER_HOOKS.get(hook.name, hook.name)
    arguments = {one.arg for one in hook.args.args[1:]}
    for node in ast.walk(hook):
        if isinstance(node, ast.Attribute):
            names = _FORMER_NAMES if getattr(node.value, "id", "") in arguments else FORMER_HOOKS
            node.attr = names.get(node.attr, node.attr)
    for node in ast.walk(hook):
        if isinstance(node, ast.Call) and getattr(node.func, "attr", "") in ("greatest", "over_root"):
            for keyword in node.keywords:
                keyword.arg = "least" if keyword.arg == "floor" else keyword.arg


def former_settings(entries: list[tuple[Any, Any]]) -> list[tuple[Any, Any]]:
    """Returns the items of a dict, in the former spelling if it is a compressor of `Rule.variables`."""
    kind = next((value for key, value in entries if isinstance(key, str) and key == "kind"), None)
    if not isinstance(kind, str) or kind not in _FORMER_SETTINGS:
        return entries
    former_kind, keys = _FORMER_SETTINGS[kind]
    return [(keys.get(key, key), former_kind if key == "kind" else value) for key, value in entries]
