"""Runs test scripts in a headless Chromium, on a page whose origin differs from the store's."""

import json
import queue
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from urllib.parse import parse_qsl, urlsplit

from .processes import Daemon, clean_environment, run

PAGE_HOST = "127.0.0.2"
RESULT_SECONDS = 120

# The page fetches one script after another and reports the result of each. A script that submits a form navigates away
# from the page. The store then redirects the browser to `/done`, and the query parameters of that URL are the script's
# result.
PAGE = b"""<!doctype html><title>uploads</title><body><script>
const Script = (async () => {}).constructor;
async function run(text) {
  try { return (await new Script(text)()) ?? null; } catch (error) { return {failed: error.name, why: error.message}; }
}
(async () => {
  for (;;) {
    const job = await fetch("/job");
    if (job.status !== 200) return;
    await fetch("/result", {method: "POST", body: JSON.stringify(await run(await job.text()))});
  }
})();
</script>"""
# The page and the test both compute a body from its length, so the test sends only the length to the page.
BYTES = "const bytes = length => Uint8Array.from({length}, (_, at) => (at * 7 + (at >> 8)) & 255);"


def chromium(directory, *own_hosts):
    """Returns the command line of a headless Chromium, for which `own_hosts` are names of 127.0.0.1."""
    flags = ["--headless", "--no-sandbox", "--disable-gpu", "--disable-dev-shm-usage", "--no-first-run"]
    profile = [f"--user-data-dir={directory / 'profile'}", "--no-proxy-server", "--disable-extensions"]
    # Chromium must reach nothing but the test's own servers.
    rules = [*(f"MAP {host} 127.0.0.1" for host in own_hosts), "MAP * ~NOTFOUND", "EXCLUDE 127.0.0.*"]
    flags += ["--disable-background-networking", f"--host-resolver-rules={', '.join(rules)}"]
    return ["chromium", *flags, *profile]


def open_page(url, directory):
    """Opens a page whose server listens on 127.0.0.1, and returns its HTML after its scripts have run."""
    command = [*chromium(directory, urlsplit(url).hostname), "--dump-dom", url]
    return run(command, clean_environment(HOME=str(directory)), seconds=RESULT_SECONDS).stdout.decode()


class Browser:
    """Runs scripts in a headless Chromium, on a page from an origin of its own."""

    def __init__(self, directory, *own_hosts):
        self.own_hosts = own_hosts
        self.jobs, self.results = queue.Queue(), queue.Queue()
        self.server = ThreadingHTTPServer((PAGE_HOST, 0), handler_of(self))
        self.server.daemon_threads = True
        self.origin = f"http://{PAGE_HOST}:{self.server.server_port}"
        self.directory = Path(directory)
        self.daemon = None

    def start(self, tasks):
        """Starts Chromium and the web server of its page. The server runs in the thread pool `tasks`."""
        tasks.submit(self.server.serve_forever)
        command = [*chromium(self.directory, *self.own_hosts), f"{self.origin}/"]
        self.daemon = Daemon(command, self.directory / "chromium.log", clean_environment(HOME=str(self.directory)))
        return self

    def run(self, script, **values):
        """Runs `script` as the body of an async function on the page; returns its result. The script finds `values` in
        the constant `given`."""
        self.jobs.put(f"const given = {json.dumps(values)};\n{script}")
        try:
            return self.results.get(timeout=RESULT_SECONDS)
        except queue.Empty:
            raise AssertionError(f"the page returned no result in time:\n{self.daemon.log()}") from None

    def close(self):
        """Stops Chromium and the web server."""
        self.jobs.put(None)
        if self.daemon:
            self.daemon.stop()
        self.server.shutdown()
        self.server.server_close()


def handler_of(browser):
    """Returns the request handler of the web server that serves PAGE."""

    class Handler(BaseHTTPRequestHandler):
        """Serves the page. `/job` waits for the next script, and `/result` takes its result. After a form upload,
        the store redirects the browser to `/done`."""

        def do_GET(self):
            target = urlsplit(self.path)
            if target.path == "/job":
                script = browser.jobs.get()
                return self.answer(204 if script is None else 200, (script or "").encode(), "text/plain")
            if target.path == "/done":
                browser.results.put(dict(parse_qsl(target.query)))
            return self.answer(200 if target.path in ("/", "/done") else 404, PAGE, "text/html")

        def do_POST(self):
            browser.results.put(json.loads(self.rfile.read(int(self.headers["Content-Length"]))))
            self.answer(204, b"", "text/plain")

        def answer(self, status, body, kind):
            self.send_response(status)
            self.send_header("Content-Type", kind)
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

        def log_message(self, *arguments):
            """Suppresses the request log, which would clutter the output of failed tests."""

    return Handler


def page_bytes(length):
    """Returns the same bytes as the JavaScript function in BYTES."""
    return bytes((at * 7 + (at >> 8)) & 255 for at in range(length))


def allow_origin(s3, bucket, origin, **changes):
    """Sets a CORS rule for pages of one origin."""
    rule = {
        "AllowedOrigins": [origin],
        "AllowedMethods": ["GET", "PUT", "POST"],
        "AllowedHeaders": ["*"],
        "ExposeHeaders": ["ETag"],
        "MaxAgeSeconds": 60,
        **changes,
    }
    s3.put_bucket_cors(Bucket=bucket, CORSConfiguration={"CORSRules": [rule]})
