"""Full disks. New objects avoid a full disk, and deleting objects makes room on it again."""

import os
from concurrent.futures import ThreadPoolExecutor

import pytest
from botocore.exceptions import ClientError

from harness.devices import MIB, RESERVE_BYTES, leave_free
from harness.load import body_of
from harness.waiting import wait_until

pytestmark = [
    pytest.mark.skipif("CAIRN_TEST_ENDPOINT" in os.environ, reason="starts its own processes"),
    pytest.mark.timeout(400),
]

BUCKET = "photos"


def full_disks(server):
    """Returns the number of disks that the status calls full."""
    return sum(1 for disk in server.admin.status()["disks"] if disk["missing_bytes"])


@pytest.mark.alone
def test_with_one_of_seven_disks_full_no_new_object_is_below_full_redundancy(small_device, own_server):
    own_server.disk_count = 7
    own_server.disks()[6].symlink_to(small_device)
    server = own_server.start()
    s3 = server.s3()
    s3.create_bucket(Bucket=BUCKET)
    # The disk becomes full during the first PUTs, before the gateway can know it.
    leave_free(small_device, RESERVE_BYTES + MIB)

    def put(number):
        s3.put_object(Bucket=BUCKET, Key=str(number), Body=body_of(str(number), 70_000))

    with ThreadPoolExecutor(4) as pool:
        list(pool.map(put, range(1000)))

    assert full_disks(server) == 1
    verified = server.admin.show("heal", "verify")
    assert (verified["blobs"], verified["unreadable"], verified["can_lose"]) == (1000, 0, {})
    wait_until(lambda: server.admin.status()["degraded_blobs"] == 0, "the status agrees")


@pytest.mark.alone
def test_deleting_two_of_five_objects_makes_room_on_a_full_disk(small_device, own_server):
    own_server.disk_count = 1
    own_server.disks()[0].symlink_to(small_device)
    server = own_server.start()
    s3 = server.s3()
    s3.create_bucket(Bucket=BUCKET)
    leave_free(small_device, RESERVE_BYTES + 150 * MIB)

    def is_stored(key):
        try:
            s3.put_object(Bucket=BUCKET, Key=key, Body=body_of(key, MIB))
        except ClientError as error:
            assert error.response["ResponseMetadata"]["HTTPStatusCode"] == 503, error
            return False
        return True

    count = next(number for number in range(200) if not is_stored(str(number)))
    assert count > 100, "the objects fill more than one segment"

    # Delete two of every five objects. No segment file becomes empty, so only compaction can free the space.
    deleted = {number for number in range(count) if number % 5 < 2}
    for number in deleted:
        s3.delete_object(Bucket=BUCKET, Key=str(number))
    for number in range(len(deleted) // 2):
        wait_until(lambda key=f"new/{number}": is_stored(key), "a PUT succeeds again", 180)
    for key in map(str, set(range(count)) - deleted):
        assert s3.get_object(Bucket=BUCKET, Key=key)["Body"].read() == body_of(key, MIB)
