"""Object lock: attempts to remove locked versions, and malformed locks.

Each function with `@case(row, status, code)` builds a bad request, which must get that HTTP status and S3 error code.
`row` only groups related cases. `arena` holds prepared buckets, and builds requests for them. See table.py.
"""

from harness.checksums import md5_base64

from .arenas import FAR_AWAY
from .table import case

BYPASS = ("x-amz-bypass-governance-retention", "true")
MODE, UNTIL, HOLD = (
    "x-amz-object-lock-mode",
    "x-amz-object-lock-retain-until-date",
    "x-amz-object-lock-legal-hold",
)
PAST, SOON = "2001-01-01T00:00:00Z", "2050-01-01T00:00:00Z"


def version_query(arena, key, *more):
    """Returns query parameters that name one locked version."""
    return [*more, ("versionId", arena.ids[key])]


def retention(mode, until):
    """Returns the XML document of a retention."""
    return f"<Retention><Mode>{mode}</Mode><RetainUntilDate>{until}</RetainUntilDate></Retention>".encode()


def put_with_md5(arena, key, headers, body=b"new bytes"):
    """Returns a PUT with Content-MD5. S3 requires a checksum for a body that will be locked."""
    return arena.signed_put(key, body=body, headers=[("Content-MD5", md5_base64(body)), *headers])


@case(95, 403, "AccessDenied", each=["governed", "compliant", "held"], arena="locked")
def removal_of_a_locked_version(arena, key):
    return arena.signed("DELETE", key, query=version_query(arena, key))


@case(95, 403, "AccessDenied", each=["compliant", "held"], arena="locked")
def bypass_of_a_lock_that_cannot_be_bypassed(arena, key):
    return arena.signed("DELETE", key, query=version_query(arena, key), headers=[BYPASS])


@case(95, 403, "AccessDenied", each=["governed", "compliant"], arena="locked")
def retention_made_shorter(arena, key):
    mode = {"governed": "GOVERNANCE", "compliant": "COMPLIANCE"}[key]
    return arena.signed_put(key, query=version_query(arena, key, ("retention", None)), body=retention(mode, SOON))


@case(95, 403, "AccessDenied", arena="locked")
def compliance_made_governance(arena):
    query = version_query(arena, "compliant", ("retention", None))
    return arena.signed_put("compliant", query=query, headers=[BYPASS], body=retention("GOVERNANCE", FAR_AWAY))


@case(95, 403, "AccessDenied", each=["governed", "compliant"], arena="locked")
def removal_of_a_retention(arena, key):
    query = version_query(arena, key, ("retention", None))
    return arena.signed_put(key, query=query, body=b"<Retention/>")


@case(95, 400, "InvalidArgument", each={"past": ("GOVERNANCE", PAST), "no date": ("GOVERNANCE", "soon")}, arena="locked")
def put_with_a_bad_retention_date(arena, lock):
    mode, until = lock
    return put_with_md5(arena, "new", [(MODE, mode), (UNTIL, until)])


@case(95, 400, "InvalidArgument", each=["governance", "NONSENSE"], arena="locked")
def put_with_an_unknown_mode(arena, mode):
    return put_with_md5(arena, "new", [(MODE, mode), (UNTIL, FAR_AWAY)])


@case(95, 400, "InvalidArgument", each={"mode": (MODE, "GOVERNANCE"), "date": (UNTIL, FAR_AWAY)}, arena="locked")
def put_with_an_incomplete_retention(arena, header):
    return put_with_md5(arena, "new", [header])


@case(95, 400, "InvalidArgument", each=["on", "MAYBE"], arena="locked")
def put_with_an_unknown_hold(arena, text):
    return put_with_md5(arena, "new", [(HOLD, text)])


@case(95, 400, "InvalidArgument", arena="locked")
def retention_until_a_past_date(arena):
    query = version_query(arena, "held", ("retention", None))
    return arena.signed_put("held", query=query, body=retention("GOVERNANCE", PAST))


@case(95, 400, "MalformedXML", each=["NONSENSE", ""], arena="locked")
def retention_in_an_unknown_mode(arena, mode):
    query = version_query(arena, "held", ("retention", None))
    return arena.signed_put("held", query=query, body=retention(mode, FAR_AWAY))


@case(95, 400, "MalformedXML", arena="locked")
def hold_that_is_neither_on_nor_off(arena):
    query = version_query(arena, "governed", ("legal-hold", None))
    return arena.signed_put("governed", query=query, body=b"<LegalHold><Status>MAYBE</Status></LegalHold>")


LOCKING = {
    "retention": ("retention", retention("GOVERNANCE", FAR_AWAY)),
    "legal-hold": ("legal-hold", b"<LegalHold><Status>ON</Status></LegalHold>"),
}


@case(95, 400, "InvalidRequest", each=LOCKING)
def lock_in_a_bucket_without_locks(arena, lock):
    name, body = lock
    return arena.signed_put(query=[(name, None)], body=body)


@case(95, 400, "InvalidRequest", each={"retention": [(MODE, "GOVERNANCE"), (UNTIL, FAR_AWAY)], "hold": [(HOLD, "ON")]})
def put_with_a_lock_in_a_bucket_without_locks(arena, headers):
    return put_with_md5(arena, "object", headers)


@case(102, 400, "InvalidRequest", each={"retention": [(MODE, "GOVERNANCE"), (UNTIL, FAR_AWAY)], "hold": [(HOLD, "ON")]}, arena="locked")
def put_with_a_lock_and_no_checksum(arena, headers):
    return arena.signed_put("new", headers=headers)


@case(102, 400, "InvalidRequest", arena="locked")
def put_under_a_default_retention_without_a_checksum(arena):
    return arena.sign(arena.request("PUT", path=f"/{arena.other}/new", body=b"new bytes"))


def lock_configuration(arena, inside):
    """Returns a signed PutObjectLockConfiguration request with a default retention."""
    rule = f"<Rule><DefaultRetention>{inside}</DefaultRetention></Rule>"
    body = f"<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled>{rule}</ObjectLockConfiguration>"
    return arena.signed("PUT", None, query=[("object-lock", None)], body=body.encode())


MODE_ELEMENT = "<Mode>GOVERNANCE</Mode>"


@case(85, 400, "InvalidRetentionPeriod", each=["<Days>0</Days>", "<Days>-1</Days>", "<Years>0</Years>"], arena="locked")
def default_retention_that_is_too_short(arena, period):
    return lock_configuration(arena, MODE_ELEMENT + period)


@case(85, 400, "InvalidArgument", each=["<Days>36501</Days>", "<Years>101</Years>", f"<Days>{'9' * 30}</Days>"], arena="locked")
def default_retention_that_is_too_long(arena, period):
    return lock_configuration(arena, MODE_ELEMENT + period)


CONFLICTS = {
    "both": MODE_ELEMENT + "<Days>1</Days><Years>1</Years>",
    "neither": MODE_ELEMENT,
    "text": MODE_ELEMENT + "<Days>one</Days>",
    "no mode": "<Days>1</Days>",
    "unknown mode": "<Mode>NONSENSE</Mode><Days>1</Days>",
}


@case(85, 400, "MalformedXML", each=CONFLICTS, arena="locked")
def default_retention_in_a_bad_document(arena, inside):
    return lock_configuration(arena, inside)


@case(85, 409, "InvalidBucketState")
def object_lock_for_a_bucket_without_versioning(arena):
    return lock_configuration(arena, MODE_ELEMENT + "<Days>1</Days>")


@case(85, 409, "InvalidBucketState", arena="locked")
def suspension_of_versioning_under_object_lock(arena):
    body = b"<VersioningConfiguration><Status>Suspended</Status></VersioningConfiguration>"
    return arena.signed("PUT", None, query=[("versioning", None)], body=body)
