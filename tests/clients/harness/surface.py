"""The *surface* of a release: its commands, flags, settings, variables, admin routes and metrics, with their defaults,
values and labels.

`tests/clients/surfaces/` has one list for each release. To write the list of a new one, run this in `tests/clients`:

    CAIRN_BIN=BINARY python -m harness.surface NAME [SOURCES]

SOURCES is a checkout of that release; by default this one. A list never changes afterwards.
"""

import re
import sys
import tempfile
from collections import defaultdict
from collections.abc import Iterator
from contextlib import contextmanager
from functools import cache
from itertools import zip_longest
from pathlib import Path
from typing import NamedTuple

from .places import CHECKOUT
from .processes import Daemon, cairn_binary, clean_environment, free_port, run, wait_ready
from .raw_http import send
from .signing import Signer, plain

LISTS = CHECKOUT / "tests/clients/surfaces"
# The binary acts as the program whose name it is called by.
PROGRAMS = ("cairn", "minio", "mc", "curl")
# The files that a new server leaves for its operator.
FILES = ("root-credentials", "cluster-key")


class Item(NamedTuple):
    """One thing that users rely on, such as `Item("flag", "cairn server", "--listen")`."""

    kind: str
    place: str
    name: str


def to_text(items: set[Item]) -> str:
    """Returns a list with one line for each kind and place: `flag cairn server: --data --listen`."""
    names = defaultdict(list)
    for item in sorted(items):
        names[item.kind, item.place].append(item.name)
    return "".join(f"{kind} {place}: {' '.join(found)}\n" for (kind, place), found in names.items())


def from_text(text: str) -> set[Item]:
    lines = [re.fullmatch(r"(\S+) (.+?): (.+)", line).groups() for line in text.splitlines()]
    return {Item(kind, place, name) for kind, place, names in lines for name in names.split()}


@cache
def call(command: str, *arguments: str, variables: tuple[tuple[str, str], ...] = ()) -> str:
    """Runs a command, such as "mc alias set", and returns all that it prints."""
    environment = clean_environment(**dict(variables))
    done = run([*command.split(), *arguments], environment, check=False, executable=cairn_binary())
    return (done.stdout + done.stderr).decode()


def from_help(command: str) -> Iterator[Item]:
    """Yields the items in the help of a command and of its subcommands."""
    page = call(command, "-h")
    for variable in re.findall(r"\b(?:CAIRN|AWS|MC)_[A-Z_]*[A-Z]\b", page):
        yield Item("variable", command, variable)
    position = 0
    for title, section in re.findall(r"^(?!Example)([A-Z][A-Za-z ]*):\n((?: .*\n)+)", page, re.MULTILINE):
        for entry in re.split(r"\n(?= {2,6}\S)", section):
            head, _, text = " ".join(entry.splitlines()).strip().partition("  ")
            aliases = re.findall(r"[\w-]+", "".join(re.findall(r"\[alias(?:es)?: (.*?)\]", text)))
            if head in ("help", "-h, --help"):
                continue
            if title == "Commands":
                yield from (Item("command", command, name) for name in (head, *aliases))
                yield from from_help(f"{command} {head}")
                continue
            if title != "Arguments":
                flags = re.findall(r"(?<!\S)-[\w-]+", head)
                yield from (Item("flag", command, name) for name in (*flags, *aliases))
                name = flags[-1]
            else:
                position += 1
                name = str(position)
                yield Item("argument", command, name)
            for default in re.findall(r"\[default: (\S+)\]", text):
                yield Item("default", command, f"{name}={default}")
            for choice in re.findall(r"[\w-]+", "".join(re.findall(r"\[possible values: (.*?)\]", text))):
                yield Item("choice", command, f"{name}={choice}")


def settings() -> Iterator[tuple[str, str, str, str]]:
    """Yields role, key, the description of the values, and the fourth cell for each row of `config reference`."""
    rows = re.findall(r"^\| `(\S+)` \| (.*?) \| (.*?) \| (.*?) \|", call("cairn config reference"), re.MULTILINE)
    return ((role, key, values, cell) for key, roles, values, cell in rows for role in roles.split(", "))


def variable_of(key: str) -> str:
    return "CAIRN_" + key.upper().replace("-", "_")


def from_settings() -> Iterator[Item]:
    """Yields the settings that the binary takes both from a file and from the environment, and their defaults."""
    keys = defaultdict(list)
    for role, key, _, cell in settings():
        keys[role].append(key)
        yield from (Item("default", role, f"{key}={default}") for default in re.findall(r"^`(\S+)`$", cell))
    for role, names in keys.items():
        with tempfile.NamedTemporaryFile("w") as file:
            file.write("".join(f'{key} = "1"\n' for key in names))
            file.flush()
            of_file = call("cairn config print", role, "--config", file.name)
        of_variables = call("cairn config print", role, variables=tuple((variable_of(key), "1") for key in names))
        for key in names:
            line = f"\n{key} = .*# "
            if re.search(line + "file", of_file) and re.search(line + "environment", of_variables):
                yield Item("setting", role, key)
                yield Item("variable", f"cairn {role}", variable_of(key))


def refused_keys(role: str, values: dict[str, str]) -> set[str]:
    """Returns the keys of `values` that `config check` complains about. The sum of the memory does not count."""
    said = call("cairn config check", role, variables=tuple((variable_of(key), text) for key, text in values.items()))
    return set(re.findall(r"^(?:cairn: |  )([\w-]+): (?!the process has)", said, re.MULTILINE)) & set(values)


def values_to_try(description: str) -> set[str]:
    """Returns the bounds and the choices in the description of a setting's values."""
    if description.startswith(("size", "duration", "number", "0 to")):
        return {"0", "0s", "1TiB", *re.findall(r"\b\d\w*", description)}
    if re.search("path|file|director|character|letter|hexadecimal|URL", description):
        return set()
    return {"", *(re.findall(r"(\w+)(?=,| or |$)", description) if " or " in description else ())}


def accepted_values() -> Iterator[Item]:
    for role, key, description, _ in settings():
        for value in values_to_try(description):
            if not refused_keys(role, {key: value}):
                yield Item("value", role, f"{key}={value}")


def crates(folder: str, *names: str) -> list[str]:
    """Returns both places of each crate: `src/FOLDER/CRATE`, and `src/CRATE` of older releases."""
    return [place for name in names for place in (f"src/{folder}/{name}", f"src/{name}")]


# The folders that define flags and read variables. The releases before 0.2.0 have only the first.
PROGRAM = (
    "cmd",
    *crates("operate", "config", "directories"),
    *crates("run", "cluster", "dropin", "kubernetes", "process"),
)


def rust_code(sources: Path, *folders: str) -> str:
    """Returns the code in these folders, without the unit tests."""
    files = [file for folder in folders for file in sorted((sources / folder).rglob("*.rs"))]
    return "".join(file.read_text().partition("mod tests {")[0] for file in files)


def variables_in_code(sources: Path) -> Iterator[Item]:
    """Yields the variables that no help shows, such as those of MinIO."""
    names = set(re.findall(r'"((?:CAIRN|MINIO)_[A-Z_]*[A-Z])"', rust_code(sources, *PROGRAM)))
    # `cluster up` sets the variables `CAIRN_SUPERVISED…` for its own children.
    return (Item("variable", "in the code", name) for name in names if not name.startswith("CAIRN_SUPERVISED"))


def takes_flag(command: str, flag: str) -> bool:
    """Returns whether a command knows a flag, which may be hidden. If so, it prints its help or refuses the value."""
    said = call(command, f"{flag}=1", "--help")
    return bool(re.search("Print help|error: (invalid|unexpected) value", said))


def hidden_flags(sources: Path, commands: set[str]) -> Iterator[Item]:
    """Yields the hidden aliases. A hidden flag that is no alias comes from an earlier release, and is in its list."""
    code = rust_code(sources, *PROGRAM, *crates("run", "bench"))
    aliases = set(re.findall(r'(?:\.alias\(|#\[arg\(.*\balias = )"([\w-]+)"', code))
    return (
        Item("flag", command, f"--{name}")
        for command in commands
        for name in aliases
        if takes_flag(command, f"--{name}")
    )


def routes_in_code(sources: Path) -> Iterator[Item]:
    for method, path in re.findall(
        r'^ +([A-Z]+) "(/\S*)",', rust_code(sources, *crates("operate", "admin_listener")), re.MULTILINE
    ):
        yield Item("route", method, path)
    # Releases up to 0.1.0 have no table of routes.
    code = rust_code(sources, "cmd", "src/gateway/admin")
    for path in re.findall(r'const PATH: .* = "(.*)"', code):
        yield Item("route", "POST", f"/admin/v1/{path}")
    for path, method in re.findall(r'\.route\("(\S+)", (get|post)', code):
        yield Item("route", method.upper(), path)
    for path in re.findall(r'"(/metrics|/admin/v1/\w+)" =>', code) + re.findall(r"/health/[a-z]+", code):
        yield Item("route", "GET", path)


def metrics(sources: Path) -> Iterator[Item]:
    """Yields each metric with its type and labels, and the values of the label `limit`."""
    page = call("cairn config metrics")
    found = re.findall(r"^\| `(\w+)` \| (counter|gauge|histogram) \|(.*?)\|", page, re.MULTILINE)
    for old, new in re.findall(r"^\| `(\w+)` \| `(\w+)` \|", page, re.MULTILINE):
        found += [(old, kind, labels) for name, kind, labels in found if name == new]
    if not found:
        # Commit 13933da has no table of metrics.
        macros = re.findall(r'(counter|gauge|histogram)!\("(\w+)"(.*)', rust_code(sources, "cmd", "src"))
        found = [(name, kind, " ".join(re.findall(r'"(\w+)" =>', rest))) for kind, name, rest in macros]
    for name, kind, labels in found:
        yield Item("metric", kind, name)
        yield from (Item("label", name, label) for label in re.findall(r"\w+", labels))
    for limit in re.findall(r"^\| `(\w+)` \| [^`|][^|]*\|$", page, re.MULTILINE):
        yield Item("limit", "cairn_limit_used", limit)


class NewServer(NamedTuple):
    directory: Path
    admin_address: tuple[str, int]

    def files(self) -> set[Item]:
        paths = (path.relative_to(self.directory) for name in FILES for path in self.directory.rglob(name))
        return {Item("file", "cairn server", str(path)) for path in paths}

    def has_route(self, method: str, path: str) -> bool:
        """Returns whether the route exists. The body is no JSON, so an operation that takes parameters does nothing."""
        pair = re.findall("=(.*)", next(self.directory.rglob("root-credentials")).read_text())
        request = plain(method, path, "admin", body=b"?" if method == "POST" else b"")
        status = send(self.admin_address, Signer(*pair, "us-east-1").but(service="cairn-admin").sign(request)).status
        assert status != 403, "the signature is refused, so the answer says nothing about the route"
        return status not in (404, 405)


@contextmanager
def new_server() -> Iterator[NewServer]:
    """Runs a server that makes its own keys."""
    with tempfile.TemporaryDirectory() as directory:
        port = free_port()
        arguments = [cairn_binary(), "server", "--data", f"{directory}/disk{{1...2}}", "--segment-size", "32MiB"]
        arguments += ["--listen", f"127.0.0.1:{free_port()}", "--admin-listen", f"127.0.0.1:{port}"]
        daemon = Daemon(arguments, f"{directory}/log", clean_environment())
        try:
            wait_ready(f"http://127.0.0.1:{port}", daemon)
            yield NewServer(Path(directory), ("127.0.0.1", port))
        finally:
            daemon.kill()


def shown(sources: Path, server: NewServer) -> set[Item]:
    """Returns the items that the binary shows of itself, and the variables in its code."""
    items = {*from_settings(), *variables_in_code(sources), *metrics(sources), *server.files()}
    for program in PROGRAMS:
        # A release without the other programs answers as `cairn` under any name.
        if program == "cairn" or call(program, "-h").split("\n")[0] != call("cairn", "-h").split("\n")[0]:
            items.update(from_help(program))
    return items


def refused_values(items: set[Item]) -> Iterator[Item]:
    """Yields the values that the binary refuses. Each call of the binary tries one value of every key."""
    by_key = defaultdict(lambda: defaultdict(list))
    for item in sorted(items):
        by_key[item.place][item.name.partition("=")[0]].append(item)
    for role, keys in by_key.items():
        for row in zip_longest(*keys.values()):
            values = dict(item.name.split("=") for item in row if item)
            yield from (Item("value", role, f"{key}={values[key]}") for key in refused_keys(role, values))


def missing(listed: set[Item], server: NewServer) -> set[Item]:
    """Returns the listed items that the binary lacks. `server` is a `new_server` of that binary."""
    rest = listed - shown(CHECKOUT, server)
    values = {item for item in rest if item.kind == "value"}
    hidden = {item for item in rest if item.kind == "flag" and takes_flag(item.place, item.name)}
    routes = {item for item in rest if item.kind == "route" and server.has_route(item.place, item.name)}
    return (rest - values - hidden - routes) | set(refused_values(values))


def main(name: str, sources: str | Path = CHECKOUT) -> None:
    sources = Path(sources)
    with new_server() as server:
        items = shown(sources, server) | set(accepted_values())
        items |= {route for route in routes_in_code(sources) if server.has_route(route.place, route.name)}
    items.update(hidden_flags(sources, {item.place for item in items if item.kind == "flag"}))
    with open(LISTS / f"{name}.txt", "x") as file:
        file.write(to_text(items))
    print(f"wrote {len(items)} items to {file.name}")


if __name__ == "__main__":
    main(*sys.argv[1:])
