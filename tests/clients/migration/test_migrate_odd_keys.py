"""The same odd keys at the page ends of MinIO, SeaweedFS and Ceph. Each test compares with the set that it has written,
because another listing of the source could share an error."""

from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from urllib.parse import quote, urlencode

import pytest

from harness.ceph import SHARES_CEPH
from harness.fault_proxy import is_download, is_listing
from harness.foreign_stores import new_bucket
from harness.remote_route import history, write

ODD = ["10%3A00", "100%", "a+b", "a b", "größe-日本"]
FOLDERS = [f"{odd}_{number}/" for odd in ODD for number in range(3)]
FILES = [f"{odd}_file{number}" for odd in ODD for number in range(3)]
KEYS = FILES + [f"{folder}{odd}" for folder in FOLDERS for odd in ("%3A", "+ é")]


@pytest.fixture(params=["minio", "seaweedfs", pytest.param("ceph", marks=SHARES_CEPH)])
def source(request):
    return request.getfixturevalue(request.param)


def with_short_pages(proxy):
    """Makes the store end a page after two entries."""

    def shorten(request, forward):
        query = request.query | {"max-keys": min(int(request.query.get("max-keys", 2)), 2)}
        target = f"{request.target.partition('?')[0]}?{urlencode(query, quote_via=quote)}"
        return forward(proxy.signed_again(replace(request, target=target)))

    proxy.intercept(shorten, is_listing)
    return proxy


def names(s3, bucket, **query):
    pages = list(s3.get_paginator("list_objects_v2").paginate(Bucket=bucket, **query))
    keys = [entry["Key"] for page in pages for entry in page.get("Contents", [])]
    return sorted(keys + [entry["Prefix"] for page in pages for entry in page.get("CommonPrefixes", [])])


@pytest.mark.parametrize("versioned", [False, True])
def test_odd_keys_at_page_ends_are_listed_and_arrive(migrate, cairn, source, proxy_to, versioned):
    bucket, s3 = new_bucket(source, versioned=versioned), source.s3()
    written = {key: [b"old", None, key.encode()] if versioned and key in FILES else [key.encode()] for key in KEYS}
    for key, bodies in written.items():
        write(s3, bucket, key, *bodies)
    proxy = with_short_pages(proxy_to(source))
    with proxy.refuse(503, when=is_download):
        migration = migrate.start(proxy, bucket)
        assert names(cairn.s3(), bucket) == sorted(KEYS)
        assert names(cairn.s3(), bucket, Delimiter="/") == sorted(FILES + FOLDERS)
        assert names(cairn.s3(), bucket, Delimiter="/", PaginationConfig={"PageSize": 7}) == sorted(FILES + FOLDERS)
    assert migration.finish()["state"] == "finished"
    assert history(cairn, bucket) == written


# At SeaweedFS, only the list of versions can be sorted.
@pytest.mark.parametrize("source", ["minio", pytest.param("ceph", marks=SHARES_CEPH)], indirect=True)
def test_odd_keys_arrive_from_a_server_that_has_only_the_first_listing(migrate, cairn, source, proxy_to):
    bucket, s3, proxy = new_bucket(source), source.s3(), with_short_pages(proxy_to(source))
    for key in KEYS:
        write(s3, bucket, key, key.encode())
    proxy.refuse(501, "NotImplemented", lambda request: request.query.keys() & {"list-type", "versions"})
    assert migrate.start(proxy, bucket).finish()["state"] == "finished"
    assert history(cairn, bucket) == {key: [key.encode()] for key in KEYS}


@SHARES_CEPH
def test_the_partitions_of_hive_arrive_from_ceph_in_full_pages(migrate, cairn, ceph):
    bucket, s3 = new_bucket(cairn, new_bucket(ceph)), ceph.s3()
    cairn.s3().put_public_access_block(Bucket=bucket, PublicAccessBlockConfiguration={"BlockPublicAcls": True})
    keys = [f"t/hour=2024-05-01 10%3A00%3A00/part-{part:05}.csv" for part in range(2600)]
    with ThreadPoolExecutor(4) as pool:
        list(pool.map(lambda key: s3.put_object(Bucket=bucket, Key=key, Body=b"1"), keys))
    assert migrate.start(ceph, bucket).finish()["state"] == "finished"
    arrived = names(cairn.s3(), bucket)
    assert len(arrived) == len(keys)
    assert arrived == keys
