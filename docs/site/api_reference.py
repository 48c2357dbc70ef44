"""Generates the body of api.md from the package's sources, without importing them.

Signatures are copied from the source text, so the page doesn't depend on the version of Python or PyTorch.
"""

import ast
import functools
import itertools
import pathlib
import re
import textwrap
from collections.abc import Iterator

PYTHON = pathlib.Path(__file__).resolve().parents[2] / "python"
SECTIONS = {
    "Running simulations": "run estimate Estimate sweep Sweep compare Comparison study Study",
    "Planning a run": "validate profile Profile calibrate Calibration rank_topologies",
    "Launching torch.distributed programs": "launch log declare end_step LaunchError",
    "Context": "Context",
    "Callbacks": "Callback EarlyStopping Nodes",
    "Reading results": "open_result Result Explanation table plot Figure report diff Diff evaluate export Export trace",
    "Built-in datasets and models": "dataset network",
    "Topologies": "topology Topology",
    "Custom algorithms": "Rule Exchange Step Outbox Message Variable Protocol Node NodeMessage",
    "Errors and warnings": "InputError ConsimWarning",
}
NAMES = " ".join(SECTIONS.values()).split()
WIDTH = 100  # a longer signature gets one line for each parameter

Definition = ast.FunctionDef | ast.ClassDef
Parts = dict[str, str]  # the sections of a docstring by their titles, and its description under ""


def paragraphs() -> Iterator[str]:
    """Yield an overview, and an entry for each name in `consim.__all__`."""
    exports = next(one for one in _module("consim")[1].body if isinstance(one, ast.Assign))
    if different := set(ast.literal_eval(exports.value)) ^ {*NAMES, "__version__"}:
        raise ValueError(f"{__file__}: SECTIONS and consim.__all__ differ in {sorted(different)}")
    rows = (f"| {title} | {', '.join(_link(one, one) for one in names.split())} |" for title, names in SECTIONS.items())
    yield "\n".join(["| Purpose | Names |", "|---|---|", *rows])
    for title, names in SECTIONS.items():
        yield f"## {title}"
        for name in names.split():
            source, node = _find("consim", name)
            if isinstance(node, ast.ClassDef):
                yield from _class(source, node)
            else:
                yield f"### consim.{name}"
                yield _signature(f"consim.{name}", _parameters(source, node), _text(source, node.returns))
                yield from _markdown(_parts(node))


@functools.cache
def _module(name: str) -> tuple[list[bytes], ast.Module]:
    """Return the lines and the syntax tree of a module, or of the stub of a compiled one."""
    paths = (PYTHON / (name.replace(".", "/") + end) for end in (".py", "/__init__.py", ".pyi"))
    text = next(path for path in paths if path.is_file()).read_bytes()
    return text.splitlines(), ast.parse(text)


def _find(module: str, name: str) -> tuple[list[bytes], Definition]:
    """Follow the imports of a name to its definition, and return it with the lines of its file."""
    source, tree = _module(module)
    for node in tree.body:
        if isinstance(node, Definition) and node.name == name:
            return source, node
    for one in ast.walk(tree):
        if isinstance(one, ast.ImportFrom) and name in (alias.name for alias in one.names):
            return _find(str(one.module), name)
    raise ValueError(f"{module} neither defines nor imports {name}")


def _class(source: list[bytes], node: ast.ClassDef) -> Iterator[str]:
    parts = _parts(node)
    fields = {_text(source, one.target): one for one in node.body if isinstance(one, ast.AnnAssign)}
    functions = {one.name: one for one in reversed(node.body) if isinstance(one, ast.FunctionDef)}  # without setters
    constructor = functions.get("__init__")
    assigned = [one for one in ast.walk(constructor) if isinstance(one, ast.Attribute)] if constructor else []
    listed = dict(_items(parts.get("Attributes", "")) + _items(parts.get("Args", "")))
    for name in [*fields, *(one.attr for one in assigned if isinstance(one.ctx, ast.Store))]:
        if not (name.startswith("_") or name in listed or name in functions):
            raise ValueError(f"the docstring of consim.{node.name} doesn't describe its attribute {name}")

    yield f"### class consim.{node.name}"
    if "Args" in parts:  # users don't construct the other classes, or do so without arguments
        declared = [_text(source, field) for field in fields.values()]
        yield _signature(f"consim.{node.name}", _parameters(source, constructor) if constructor else declared, "")
    if node.bases:
        yield f"A subclass of {', '.join(f'`{_text(source, base)}`' for base in node.bases)}."
    attributes = [
        (_text(source, fields.get(name)).partition(" = dataclasses.")[0] or name, description)
        for name, description in _items(parts.get("Attributes", ""))
    ]
    methods = []
    for name, function in sorted(functions.items(), key=lambda item: item[1].lineno):
        if name.startswith("_"):
            continue
        if any(_text(source, one).endswith("property") for one in function.decorator_list):
            attributes.append((f"{name}: {_text(source, function.returns)}", str(ast.get_docstring(function))))
        else:
            methods.append(function)
    yield from _markdown(parts, attributes)
    for method in methods:
        yield f"#### {node.name}.{method.name}"
        yield _signature(method.name, _parameters(source, method), _text(source, method.returns))
        yield from _markdown(_parts(method))


def _text(source: list[bytes], node: ast.expr | ast.stmt | ast.arg | None) -> str:
    """Return the source text of a node on one line, without the name of the private engine."""
    if node is None:
        return ""
    lines = source[node.lineno - 1 : node.end_lineno]
    lines[-1] = lines[-1][: node.end_col_offset]
    text = " ".join(b" ".join(lines)[node.col_offset :].decode().split())
    return text.replace("[ ", "[").replace(" ]", "]").replace("_engine.", "")


def _parameters(source: list[bytes], function: ast.FunctionDef) -> list[str]:
    def written(parameter: ast.arg, default: ast.expr | None) -> str:
        return _text(source, parameter) + (f" = {_text(source, default)}" if default else "")

    given = function.args
    positional = given.posonlyargs + given.args
    found = list(map(written, positional, [*[None] * (len(positional) - len(given.defaults)), *given.defaults]))
    if given.posonlyargs:
        found.insert(len(given.posonlyargs), "/")
    if given.vararg or given.kwonlyargs:
        found.append(f"*{_text(source, given.vararg)}")
    found += map(written, given.kwonlyargs, given.kw_defaults)
    if given.kwarg:
        found.append(f"**{_text(source, given.kwarg)}")
    return [one for one in found if one != "self"]


def _signature(name: str, parameters: list[str], returns: str) -> str:
    arrow = returns and f" -> {returns}"
    text = f"{name}({', '.join(parameters)}){arrow}"
    if len(text) > WIDTH:
        text = "\n".join([f"{name}(", *(f"    {one}," for one in parameters), f"){arrow}"])
    return f"```python\n{text}\n```"


def _parts(node: Definition) -> Parts:
    if not (docstring := ast.get_docstring(node)):
        raise ValueError(f"{node.name} is public, but has no docstring")
    description, *rest = re.split(r"(?m)^(Args|Attributes|Returns|Raises|Example):$", docstring)
    return {"": description, **{title: textwrap.dedent(body) for title, body in zip(rest[::2], rest[1::2])}}


def _items(section: str) -> list[tuple[str, str]]:
    """Split a section such as "Args" into names and their descriptions."""
    entries = (entry.partition(": ") for entry in re.split(r"\n(?=\S)", section.strip()) if entry)
    return [(name, description) for name, _, description in entries]


def _markdown(parts: Parts, attributes: list[tuple[str, str]] | None = None) -> Iterator[str]:
    yield from _blocks(parts[""])
    lists = {"Args": _items(parts.get("Args", "")), "Attributes": attributes, "Raises": _items(parts.get("Raises", ""))}
    for title in ("Args", "Attributes", "Returns", "Raises", "Example"):
        if items := lists.get(title):
            yield f"**{title}**"
            yield "\n".join(f"* `{name}`: {_prose(description)}" for name, description in items)
        elif title in parts:
            yield f"**{title}**"
            yield from _blocks(parts[title])


def _blocks(text: str) -> Iterator[str]:
    """Yield the paragraphs of a text. Those that are indented or start with >>> are code."""

    def language(paragraph: str) -> str:
        return "pycon" if paragraph.lstrip().startswith(">>>") else "text" if paragraph.startswith(" ") else ""

    for kind, group in itertools.groupby(text.strip("\n").split("\n\n"), language):
        if kind:
            yield "\n".join([f"```{kind}", textwrap.dedent("\n\n".join(group)), "```"])
        else:
            yield from map(_prose, group)


def _prose(text: str) -> str:
    """Return a paragraph as Markdown, with links to public names and to pages of the manual."""

    def mark(found: re.Match[str]) -> str:
        if found["page"]:
            return f"[{found[0]}]({found['page']})"
        if found["code"]:
            name = found["code"].removeprefix("consim.")
            return _link(name, found["code"]) if name in NAMES and name != found["code"] else found[0]
        return {"*": r"\*", "<": "&lt;"}[found[0]]

    return re.sub(r"`(?P<code>[^`]+)`|docs/(?P<page>[\w-]+\.md(?:#[\w-]+)?)|[*<]", mark, " ".join(text.split()))


def _link(name: str, label: str) -> str:
    return f"[`{label}`](#{'class-' if name[0].isupper() else ''}consim{name.lower()})"
