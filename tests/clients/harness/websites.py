"""A server with a website port, and its buckets as a visitor sees them."""

from botocore.client import BaseClient

from . import manual
from .accounts import new_bucket_name
from .deployment import Server
from .processes import free_port
from .raw_http import Response, send
from .signing import plain

INDEX = {"IndexDocument": {"Suffix": "index.html"}}


def with_website_port(server: Server, *flags: str) -> Server:
    """Starts a server with the settings of the manual."""
    server.website, file = ("127.0.0.1", free_port()), server.directory / "cairn.toml"
    names = {"9003": server.website[1], "example.org": "test"}
    file.write_text(manual.block("Open the website port", language="toml", replace=names))
    server.extra += ["--config", file, *flags]
    return server.start()


class Site:
    """A new bucket with a website configuration."""

    def __init__(self, store: Server, s3: BaseClient | None = None, name: str | None = None) -> None:
        self.address, self.s3, self.name = store.website, s3 or store.s3(), name or new_bucket_name()
        self.host, self.at = f"{self.name}.web.test", {"Bucket": self.name}
        self.s3.create_bucket(**self.at)
        self.configure(**INDEX)

    def configure(self, **elements: object) -> None:
        self.s3.put_bucket_website(**self.at, WebsiteConfiguration=elements)

    def put(self, key: str, body: str | bytes | None = None, **options: object) -> dict:
        """Stores a public page. By default its text is its key."""
        options = {"ACL": "public-read", "ContentType": "text/html", **options}
        return self.s3.put_object(**self.at, Key=key, Body=body or key, **options)

    def ask(self, path: str, *headers: tuple[str, str], method: str = "GET", host: str | None = None) -> Response:
        return send(self.address, plain(method, path, host or self.host, headers=headers))

    def sees(self, path: str, *headers: tuple[str, str], **options: object) -> tuple[int, str]:
        """Returns the status with the location of a redirect, the code on Cairn's error page, or else the body."""
        answer = self.ask(path, *headers, **options)
        code = b"<li>Code: " in answer.body and answer.header("x-amz-error-code")
        return answer.status, answer.header("location") or code or answer.body.decode()
