"""Tags of buckets.

Each function with `@case(row, status, code)` builds a bad request, which must get that HTTP status and S3 error code.
`row` only groups related cases. `arena` holds prepared buckets, and builds requests for them. See table.py.
"""

from .table import case
from .tags import BAD_TAGS, document


@case(74, 400, "InvalidTag", each=BAD_TAGS)
def bad_tags_of_a_bucket(arena, tags):
    return arena.signed("PUT", None, query=[("tagging", None)], body=document(tags).encode())


@case(74, 400, "BadRequest")
def fifty_one_tags_of_a_bucket(arena):
    tags = [(f"key{number}", "1") for number in range(51)]
    return arena.signed("PUT", None, query=[("tagging", None)], body=document(tags).encode())
