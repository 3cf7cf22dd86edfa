"""The part of the kept data that has an undelivered event and a website. See kept_data.py."""

from .deployment import Deployment
from .webhook import Webhook, notify, queue

BUCKET = "site"
WEBSITE = {"IndexDocument": {"Suffix": "index.html"}, "ErrorDocument": {"Key": "missing.html"}}


def keep_event_and_website(store: Deployment) -> None:
    s3 = store.s3()
    s3.create_bucket(Bucket=BUCKET)
    s3.put_bucket_website(Bucket=BUCKET, WebsiteConfiguration=WEBSITE)
    store.admin.command("domain", "add", "www.example.org", "--bucket", BUCKET)
    with Webhook() as hook:
        # Tests listen only on 127.0.0.1, so the unpacked store cannot reach the program of another test.
        store.admin.command("target", "add", "kept", "--webhook", hook.url.replace("127.0.0.1", "127.0.0.254"))
    notify(s3, BUCKET, queue("arn:aws:sqs:::kept"), SkipDestinationValidation=True)
    s3.put_object(Bucket=BUCKET, Key="index.html", Body=b"<h1>kept</h1>")


def check_event_and_website(store: Deployment) -> None:
    assert WEBSITE.items() <= store.s3().get_bucket_website(Bucket=BUCKET).items()
    assert b"www.example.org" in store.admin.command("domain", "list").stdout
    with Webhook() as hook:
        store.admin.command("target", "set", "kept", "--webhook", hook.url)
        assert hook.histories(1) == {"index.html": ["ObjectCreated:Put"]}
