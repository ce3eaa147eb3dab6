"""Prints docs/reference/python-api.md. Fails if a docstring is missing or omits an argument.

It parses the sources instead of importing them, so the frameworks need not be installed.
"""

import ast
import re
from pathlib import Path

PACKAGE = Path(__file__).resolve().parents[2] / "lib/python/rankzero"

INTRO = """# Python API

Generated from the docstrings by `npx vitest run test/reference/python-api -u`.

```python
import rankzero

run = rankzero.init(project="digits", config={"lr": 0.1})  # on every rank
run.log({"loss": 0.25}, step=0)
run.end()
```

`rankzero.run` is the active run, or `None`. The drop-in modules follow the API of
[W&B](drop-ins.md#wandb), [MLflow](../guide/frameworks/mlflow.md),
[TensorBoard](../guide/frameworks/tensorboard.md) and [Comet](comet-ml.md). Modules whose names start with an
underscore are private."""

FRAMEWORKS = {
    "lightning": "RankzeroLogger",
    "transformers": "RankzeroCallback",
    "accelerate": "RankzeroTracker",
    "keras": "RankzeroCallback",
    "xgboost": "RankzeroCallback",
    "lightgbm": "log_evaluation",
    "sklearn": "RankzeroCallback",
}

CALLBACKS = """The guides describe [what each one logs](../guide/frameworks.md), and when it
[starts a new run](integrations.md#when-a-new-run-starts)."""

SECTIONS = {
    "Starting a run": [
        ("_logger/start", "rankzero.init"),
        ("__init__", "rankzero.log"),
        ("__init__", "rankzero.should_stop"),
        ("__init__", "rankzero.end"),
    ],
    "Logging": [("types", "Run")],
    "Config and summary": [("_logger/config", "Config"), ("_logger/summary", "Summary")],
    "Reading runs": [
        ("__init__", "rankzero.read"),
        ("__init__", "rankzero.runs"),
        ("__init__", "rankzero.show"),
        ("reading", "RunReader"),
        ("reading", "Runs"),
        ("_reader/table", "Table"),
        ("_reader/counts", "Histogram"),
        ("_reader/counts", "Confusion"),
        ("_reader/live_frame", "LiveFrame"),
    ],
    "Launching workers": [
        ("launch", "rankzero.launch.open_session"),
        ("launch", "Session"),
        ("launch", "RunResult"),
        ("launch", "WorkerFailure"),
        ("launch", "SessionResult"),
        ("launch", "SessionRun"),
        ("launch", "Pending"),
    ],
    "Managing artifacts": [
        ("_logger/versions", "Artifact"),
        ("__init__", "rankzero.artifacts"),
        ("_reader/registry", "Artifacts"),
    ],
    "Framework callbacks": [(module, f"rankzero.{module}.{name}") for module, name in FRAMEWORKS.items()],
    "Errors": [("errors", "rankzero.RankzeroError")],
}


def find(parent, name):
    return next(node for node in parent.body if getattr(node, "name", None) == name)


def parse_docstring(node, title):
    """Returns the description, and the text of each Google-style section."""
    docstring = ast.get_docstring(node)
    assert docstring, f"{title} has no docstring"
    description, *parts = re.split(r"(?m)^(Args|Attributes|Returns|Raises):\n", docstring)
    return description.strip(), dict(zip(parts[::2], parts[1::2]))


def entries(section):
    parts = re.split(r"(?m)^    ([*\w]+): ", section)[1:]
    return {name: " ".join(text.split()) for name, text in zip(parts[::2], parts[1::2])}


def parameters(function):
    """Returns the name, type and default of each parameter but `self`."""
    args = function.args
    positional = args.posonlyargs + args.args
    defaults = [None] * (len(positional) - len(args.defaults)) + args.defaults
    found = [
        *(("", arg, default) for arg, default in zip(positional, defaults)),
        ("*", args.vararg, None),
        *(("", arg, default) for arg, default in zip(args.kwonlyargs, args.kw_defaults)),
        ("**", args.kwarg, None),
    ]
    return [
        (stars + arg.arg, type_of(arg.annotation), default and ast.unparse(default))
        for stars, arg, default in found
        if arg is not None and arg.arg != "self"
    ]


def type_of(annotation):
    text = ast.unparse(annotation).replace("'", "").replace("Union[str, os.PathLike[str]]", "Path")
    return re.sub(r"^Optional\[(.*)\]$", r"\1 | None", text.replace("builtins.", ""))


def shown_type(kind):
    """The signature shows which arguments may be None."""
    return "" if kind == "Any" else f" (`{kind.removesuffix(' | None')}`)"


def public_members(node):
    functions = [one for one in node.body if isinstance(one, ast.FunctionDef) and one.name[0] != "_"]
    return [one for one in functions if f"{one.name}.setter" not in map(ast.unparse, one.decorator_list)]


def is_property(member):
    return "property" in map(ast.unparse, member.decorator_list)


def properties_of(node):
    members = filter(is_property, public_members(node))
    return {one.name: " ".join(parse_docstring(one, one.name)[0].split()) for one in members}


first_described = {}


def argument_lines(title, params, described):
    """An argument that an earlier function describes in the same words links to that function."""
    repeated = {}
    for name, kind, _ in params:
        line = f"- `{name}`{shown_type(kind)}: {described[name]}"
        is_as_in_rows = re.search(r", as in `(RunReader\.)?rows`\.$", line) and name != "metrics"
        first = "RunReader.rows" if is_as_in_rows else first_described.setdefault(line, title)
        if first == title:
            yield line
        else:
            repeated.setdefault(first, []).append(f"`{name}`")
    for first, names in repeated.items():
        yield f"- {', '.join(names)}: As in [`{first}`](#{first.lower().replace('.', '')})."


def render(heading, title, node, function=None, has_details=True):
    """Yields the paragraphs for `node`. `function` provides the signature, if it has one."""
    description, sections = parse_docstring(node, title)
    yield f"{heading} `{title}`"
    params = parameters(function) if function else []
    if function:
        shown = ", ".join(name if default is None else f"{name}={default}" for name, _, default in params)
        result = "" if function is not node else f" -> {type_of(function.returns)}"
        yield f"```python\n{node.name}({shown}){result}\n```"
    summary, _, details = description.partition("\n\n")
    yield summary
    described = entries(sections.get("Args", ""))
    assert list(described) == [name for name, _, _ in params], f"Args of {title} differ from its signature"
    if params:
        yield "\n".join(argument_lines(title, params, described))
    if details and has_details:
        yield details
    attributes = {**entries(sections.get("Attributes", "")), **({} if function else properties_of(node))}
    if attributes:
        yield "\n".join(f"- `.{name}`: {text}" for name, text in attributes.items())
    if "Returns" in sections:
        yield "**Returns:** " + " ".join(sections["Returns"].split())
    for error, text in entries(sections.get("Raises", "")).items():
        yield f"**Raises** `{error}`: {text}"


def document(module, title):
    tree = ast.parse((PACKAGE / f"{module}.py").read_text(encoding="utf-8"))
    node = find(tree, title.rpartition(".")[2])
    if isinstance(node, ast.FunctionDef):
        yield from render("###", title, node, node, has_details=module not in FRAMEWORKS)
    elif module in FRAMEWORKS:
        # Only the framework calls its methods.
        yield from render("###", title, node, find(node, "__init__"), has_details=False)
    else:
        yield from render("###", title, node)
        for member in public_members(node):
            if not is_property(member):
                yield from render("####", f"{title}.{member.name}", member, member)


paragraphs = [INTRO, " · ".join(f"[{name}](#{name.lower().replace(' ', '-')})" for name in SECTIONS)]
for section, items in SECTIONS.items():
    paragraphs.append(f"## {section}")
    if section == "Framework callbacks":
        paragraphs.append(CALLBACKS)
    for item in items:
        paragraphs.extend(document(*item))
print("\n\n".join(paragraphs))
