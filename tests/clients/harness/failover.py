"""Runs the manual's runbooks for a failover, with the account `shop` and its bucket `photos`."""

import json

from . import manual
from .accounts import Account, admin_cli
from .deployment import Deployment, Server
from .regions import Regions, admin_environment
from .waiting import DEADLINE_SECONDS

PHOTOS = {"Bucket": "photos"}
ALLOW_ALL = {"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": "s3:*", "Resource": "*"}]}
PUBLIC_READ = {
    "Version": "2012-10-17",
    "Statement": [{"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::photos/*"}],
}


def follow(store: Deployment, heading: str, words: str = "") -> str:
    """Finds the code block with `words` under `heading` in docs/operate/failover.md. Runs it and returns the output."""
    return manual.run(heading, words, environment=manual.shell_of(store), seconds=DEADLINE_SECONDS)


def prepare(regions: Regions) -> Account:
    """Links the regions, and prepares the account `shop` and its bucket `photos` for a failover. Returns `shop`."""
    shop = admin_cli(regions.link().east).account("shop")
    shop.client(regions.east).create_bucket(**PHOTOS)
    follow(regions.east, "Prepare for a failover")
    regions.wait_in_step("photos")
    return shop


def reclaim(east: Server) -> dict:
    """Runs the manual's command, and returns the effects that it names."""
    answer = manual.run(
        "Reclaim the link", replace={" west": " west --yes --json"}, environment=admin_environment(east)
    )
    return json.loads(answer.splitlines()[0])
