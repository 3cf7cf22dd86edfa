"""Stands between the console's list and the server: fakes a huge folder, or holds requests back."""

import re
from bisect import bisect_right
from urllib.parse import parse_qsl, urlsplit

from playwright.sync_api import Page, Route

LISTING = re.compile("list-type")
NEXT_PAGE = re.compile("continuation-token")


def query_of(url: str) -> dict[str, str]:
    return dict(parse_qsl(urlsplit(url).query))


def fake_folder(page: Page, keys: list[str], page_keys: int) -> None:
    """Answers each listing from the sorted `keys`. An object's size is its number. All pages but the first have
    `page_keys` keys, more than S3 sends, and each follows an empty one."""

    def answer(route: Route) -> None:
        query = query_of(route.request.url)
        token = query.get("continuation-token")
        first = int(token.rstrip("e")) if token else bisect_right(keys, query.get("start-after", ""))
        is_empty = bool(token and token.endswith("e"))
        length = 0 if is_empty else page_keys - first % page_keys if token else int(query["max-keys"])
        end = min(first + length, len(keys))
        body = "".join(f"<Contents><Key>{keys[n]}</Key><Size>{n}</Size></Contents>" for n in range(first, end))
        if end < len(keys):
            token = str(end) if is_empty else f"{end}e"
            body += f"<IsTruncated>true</IsTruncated><NextContinuationToken>{token}</NextContinuationToken>"
        route.fulfill(body=f"<ListBucketResult>{body}</ListBucketResult>")

    page.route(LISTING, answer)


class Gate:
    """Holds the matching requests until `open`."""

    def __init__(self, page: Page, pattern: re.Pattern[str]) -> None:
        self.held: list[Route] = []
        self._is_open = False
        page.route(pattern, lambda route: route.fallback() if self._is_open else self.held.append(route))

    def open(self) -> None:
        self._is_open = True
        for route in self.held:
            route.fallback()
