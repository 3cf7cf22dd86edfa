"""Creates boto3 clients from one shared session. Each new session would parse botocore's description of the API again.
That takes 0.2 s of CPU, which is more than most tests take in total."""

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
            aws_session_token=getattr(keys, "token", None),
            region_name=region,
            endpoint_url=endpoint,
            config=config,
            **options,
        )
