"""Takes commands and files out of the documentation, so that tests run them as written."""

import os
import re
import sys
import tempfile
import textwrap
from pathlib import Path

from . import processes
from .deployment import Cluster, Server

CHECKOUT = Path(__file__).resolve().parents[3]
# The pages whose commands the tests run. A test names only the heading, so a section may move between these pages.
PAGES = ["docs/start/*.md", "docs/deploy/*.md", "docs/operate/*.md", "docs/reference/admin-api.md"]
PAGES += ["docs/reference/select.md", "docs/reference/minio-commands.md"]
BASH = ["bash", "-e", "-o", "pipefail", "-c"]
HEADING_OR_BLOCK = re.compile(r"^(#+) ([^\n]+)$|^ *```(\w*)\n(.*?)^ *```$", re.MULTILINE | re.DOTALL)


def blocks(heading, language="sh"):
    """Returns the code blocks of a section, including those of its subsections."""
    pages = sorted(page for pattern in PAGES for page in CHECKOUT.glob(pattern))
    return [text for page in pages for text in blocks_of_page(page, heading, language)]


def blocks_of_page(page, heading, language):
    found, open_headings = [], {}
    for marks, title, kind, text in HEADING_OR_BLOCK.findall(page.read_text()):
        if marks:
            open_headings = {level: name for level, name in open_headings.items() if level < len(marks)}
            open_headings[len(marks)] = title
        elif kind == language and heading in open_headings.values():
            found.append(textwrap.dedent(text))
    return found


def block(heading, words="", language="sh", replace=None):
    """Returns the one block of a section that contains `words`. `replace` maps parts of the block, such as a path or a
    port, to the test's own values."""
    found = [text for text in blocks(heading, language) if words in text]
    assert len(found) == 1, f"the manual has {len(found)} {language} blocks with {words!r} under {heading!r}"
    text = found[0]
    for old, new in (replace or {}).items():
        text = text.replace(old, str(new))
    return text


def run(heading, words="", replace=None, environment=None, **options):
    """Runs a block with bash, where the command `cairn` is the tested binary. Returns the output. Fails if any command
    fails. The options are those of `processes.run`."""
    script = block(heading, words, replace=replace)
    environment = environment or processes.clean_environment()
    with tempfile.TemporaryDirectory() as commands:
        Path(commands, "cairn").symlink_to(Path(processes.cairn_binary()).absolute())
        done = processes.run([*BASH, script], {**environment, "PATH": f"{commands}:{environment['PATH']}"}, **options)
    return (done.stdout + done.stderr).decode()


def shell_file(store: Server | Cluster) -> Path:
    return (store.disks()[0] if isinstance(store, Server) else store.state) / "env.sh"


def shell_of(store: Server | Cluster) -> dict[str, str]:
    """Returns the environment of a shell that has sourced the store's `env.sh`, and has nothing else set."""
    clean = processes.clean_environment(AWS_CONFIG_FILE=os.devnull, AWS_SHARED_CREDENTIALS_FILE=os.devnull)
    clean["PATH"] = f"{Path(sys.executable).parent}:{clean['PATH']}"
    # The tests choose the root key pair of a server, so its disks have none.
    pair = f"CAIRN_ROOT_ACCESS_KEY={store.access_key} CAIRN_ROOT_SECRET_KEY={store.secret_key}"
    printed = processes.run([*BASH, f'{pair}; . "$0"; env --null', str(shell_file(store))], clean).stdout.decode()
    return dict(variable.split("=", 1) for variable in printed.split("\0") if variable)
