"""Runs awscli commands in one process. Each input line is a JSON list of arguments; each output line has the result."""

import contextlib
import io
import json
import sys

from awscli.clidriver import create_clidriver

# The loader keeps the parsed descriptions of the API. Parsing them again would take three quarters of a command's time.
LOADER = create_clidriver().session.get_component("data_loader")


def call(arguments):
    """Runs one command as `aws` would, and captures its output."""
    out, err = CapturedOutput(), CapturedOutput()
    with contextlib.redirect_stdout(out), contextlib.redirect_stderr(err):
        try:
            driver = create_clidriver()
            driver.session.register_component("data_loader", LOADER)
            status = driver.main(arguments)
        except SystemExit as end:
            status = end.code
    return {"status": status or 0, "out": out.text(), "err": err.text()}


class CapturedOutput(io.TextIOWrapper):
    """A replacement for standard output that keeps everything in memory. awscli also writes to its byte buffer."""

    def __init__(self):
        super().__init__(io.BytesIO(), encoding="utf-8", write_through=True)

    def text(self):
        """Returns everything written so far."""
        self.flush()
        return self.buffer.getvalue().decode()


for line in sys.stdin:
    print(json.dumps(call(json.loads(line))), flush=True)
