"""Replication configurations.

Each function with `@case(row, status, code)` builds a bad request, which must get that HTTP status and S3 error code.
`row` only groups related cases. `arena` holds prepared buckets, and builds requests for them. See table.py.
"""

from .table import case

ON = "<Status>Enabled</Status>"
BUCKET = "<Bucket>arn:aws:s3:::DESTINATION</Bucket>"
PRIORITY = "<Priority>1</Priority>"
FILTER = "<Filter></Filter>"
NO_MARKERS = "<DeleteMarkerReplication><Status>Disabled</Status></DeleteMarkerReplication>"
RULE = f"<Rule><ID>one</ID>{PRIORITY}{FILTER}{ON}<Destination>{BUCKET}</Destination>{NO_MARKERS}</Rule>"
TAG = "<Tag><Key>k</Key><Value>v</Value></Tag>"
TIME = f"<ReplicationTime>{ON}<Time><Minutes>15</Minutes></Time></ReplicationTime>"
METRICS = f"<Metrics>{ON}<EventThreshold><Minutes>15</Minutes></EventThreshold></Metrics>"
KMS_OBJECTS = (
    f"<SourceSelectionCriteria><SseKmsEncryptedObjects>{ON}</SseKmsEncryptedObjects></SourceSelectionCriteria>"
)
KMS_KEY = "<EncryptionConfiguration><ReplicaKmsKeyID>key</ReplicaKmsKeyID></EncryptionConfiguration>"
OWNER = "<AccessControlTranslation><Owner>Destination</Owner></AccessControlTranslation>"


def filtered(children):
    return RULE.replace(FILTER, f"<Filter>{children}</Filter>")


def with_destination(elements):
    return RULE.replace(BUCKET, BUCKET + elements)


def put(arena, rules, source=None, destination=None):
    """Returns a PutBucketReplication request. By default both the source and the destination have versioning."""
    rules = rules.replace("DESTINATION", destination or arena.ids["destination"])
    body = f"<ReplicationConfiguration><Role>role</Role>{rules}</ReplicationConfiguration>".encode()
    return arena.signed("PUT", path=f"/{source or arena.bucket}", query=[("replication", None)], body=body)


def says(words):
    """Returns a check that the error message contains `words`. Many different mistakes get the same error code."""

    def check(response, _arena):
        assert words in response.xml().findtext("Message"), response

    return check


@case(85, 404, "ReplicationConfigurationNotFoundError", arena="replicated")
def replication_of_a_bucket_without_rules(arena):
    return arena.signed("GET", path=f"/{arena.other}", query=[("replication", None)])


@case(85, 400, "InvalidRequest", arena="replicated", check=says("Versioning must be 'Enabled' on the bucket"))
def replication_from_a_bucket_without_versioning(arena):
    return put(arena, RULE, source=arena.other)


@case(85, 400, "InvalidRequest", arena="replicated", check=says("must have versioning enabled"))
def replication_to_a_bucket_without_versioning(arena):
    return put(arena, RULE, destination=arena.other)


@case(85, 400, "InvalidRequest", arena="replicated", check=says("must exist"))
def replication_to_a_missing_bucket(arena):
    return put(arena, RULE, destination="no-such-bucket-of-anybody")


@case(85, 400, "InvalidRequest", arena="replicated", check=says("must exist"))
def replication_to_an_unknown_region(arena):
    return put(arena, RULE.replace("s3:::", "s3:nowhere::"))


@case(85, 400, "InvalidRequest", arena="replicated", check=says("same as the source"))
def replication_to_the_source_itself(arena):
    return put(arena, RULE, destination=arena.bucket)


CONTRADICTIONS = {
    "filter without priority": (RULE.replace(PRIORITY, ""), "Priority must be specified"),
    "filter without delete markers": (RULE.replace(NO_MARKERS, ""), "DeleteMarkerReplication must be specified"),
    "equal priorities": (RULE + RULE.replace("one", "two"), "duplicate priority"),
    "delete markers with a tag": (filtered(TAG).replace("Disabled", "Enabled"), "any Tag filter"),
    "tag key twice": (filtered(f"<And>{TAG}{TAG}</And>"), "Duplicate Tag Keys"),
    "time without metrics": (with_destination(TIME), "ReplicationTime and Metrics"),
    "KMS objects without key": (RULE.replace(FILTER, FILTER + KMS_OBJECTS), "ReplicaKmsKeyID must be specified"),
    "key without KMS objects": (with_destination(KMS_KEY), "SseKmsEncryptedObjects must be specified"),
    "owner without account": (with_destination(OWNER), "Account must be specified"),
}

for contradiction, (contradicting_rules, message) in CONTRADICTIONS.items():

    @case(85, 400, "InvalidRequest", each={contradiction: contradicting_rules}, arena="replicated", check=says(message))
    def contradicting_replication_rules(arena, rules):
        return put(arena, rules)


BAD_VALUES = {
    "malformed ARN": RULE.replace("arn:aws:s3:::", ""),
    "long id": RULE.replace("one", "x" * 256),
    "repeated id": RULE + RULE.replace(PRIORITY, "<Priority>2</Priority>"),
    "negative priority": RULE.replace(PRIORITY, "<Priority>-1</Priority>"),
    "time of 14 minutes": with_destination(TIME.replace("15", "14") + METRICS),
    "threshold of 16 minutes": with_destination(TIME + METRICS.replace("15", "16")),
}


@case(85, 400, "InvalidArgument", each=BAD_VALUES, arena="replicated")
def bad_value_in_a_replication_rule(arena, rules):
    return put(arena, rules)


MALFORMED = {
    "no rule": "",
    "unknown element": RULE.replace(FILTER, FILTER + "<Colour/>"),
    "unknown status": RULE.replace(ON, "<Status>On</Status>"),
    "prefix beside filter": RULE.replace(FILTER, FILTER + "<Prefix>a</Prefix>"),
    "two children in filter": filtered("<Prefix>a</Prefix>" + TAG),
    "overflowing priority": RULE.replace(PRIORITY, f"<Priority>{2**32}</Priority>"),
}


@case(85, 400, "MalformedXML", each=MALFORMED, arena="replicated")
def malformed_replication_rules(arena, rules):
    return put(arena, rules)


@case(85, 409, "InvalidBucketState", arena="replicated")
def suspended_versioning_in_a_replicated_bucket(arena):
    body = b"<VersioningConfiguration><Status>Suspended</Status></VersioningConfiguration>"
    return arena.signed("PUT", None, query=[("versioning", None)], body=body)
