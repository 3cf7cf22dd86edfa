"""Creates boto3 clients from one shared session. A new session would parse the service model again, which takes 0.2 s
of CPU: more than most tests need."""

import threading

import boto3

SESSION = boto3.session.Session()
LOCK = threading.Lock()  # clients are thread-safe, but a session is not


def new_client(service, keys, region, endpoint, config, **options):
    """Returns a client that signs with `keys.access_key` and `keys.secret_key`."""
    with LOCK:
        return SESSION.client(
            service,
            aws_access_key_id=keys.access_key,
            aws_secret_access_key=keys.secret_key,
            region_name=region,
            endpoint_url=endpoint,
            config=config,
            **options,
        )
