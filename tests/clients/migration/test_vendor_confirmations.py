"""Real servers confirm some changes in other ways than AWS. A proxy in front of MinIO imitates their answers."""

import os
import re

import pytest

from harness.fault_proxy import Answer, is_completion
from harness.foreign_stores import new_bucket
from harness.remote_route import disable_all, replicate, write
from harness.versioned_tier import Tier


@pytest.fixture
def migrate(migrate, proxy_to):
    yield migrate
    disable_all(migrate.store)


def like_supabase(request, forward):
    """Confirms a delete with a bare 200."""
    answer = forward(request)
    return Answer(200) if answer.status == 204 else answer


def test_a_tier_that_confirms_deletes_with_200_is_added_and_emptied(own_server, minio, proxy):
    proxy.intercept(like_supabase, lambda request: request.method == "DELETE")
    tier = Tier(own_server, minio, proxy, versioned=False)
    tier.delete_all()
    tier.assert_emptied()


def test_a_completion_with_an_empty_etag_is_a_replica(migrate, cairn, proxy):
    def like_ceph_17(_, answer):
        answer.headers.pop("etag", None)
        answer.body = re.sub(rb"<ETag>.*</ETag>", b"<ETag></ETag>", answer.body)

    bucket, body = new_bucket(cairn), os.urandom(17 << 20)
    route = replicate(migrate, bucket, proxy)
    fault = proxy.rewrite(like_ceph_17, is_completion)
    write(cairn.s3(), bucket, "large", body)
    assert route.settled() == {"large": [body]}
    assert len(fault.hits) == 1


def test_a_folder_that_seaweedfs_confirms_without_an_etag_is_sent_once(migrate, cairn, seaweedfs, proxy_to):
    bucket, proxy = new_bucket(cairn), proxy_to(seaweedfs)
    route = replicate(migrate, bucket, proxy)
    fault = proxy.rewrite(
        lambda _, answer: answer.headers.pop("etag", None), lambda one: one.method == "PUT" and one.key == "folder/"
    )
    write(cairn.s3(), bucket, "folder/", b"")
    route.wait()
    assert len(fault.hits) == 1
