"""Sets and reads the default storage class of a bucket. No SDK has these calls."""

from .deployment import Deployment
from .raw_http import Response, send
from .signing import Signer, plain

QUERY = [("default-storage-class", None)]
ROOT = "DefaultStorageClassConfiguration"


def put_default_class(store: Deployment, bucket: str, name: str, signer: Signer | None = None) -> Response:
    """Returns the answer."""
    body = f"<{ROOT}><DefaultStorageClass>{name}</DefaultStorageClass></{ROOT}>".encode()
    request = plain("PUT", f"/{bucket}", store.host, QUERY, body=body)
    return send(store.address, (signer or store.signer()).sign(request))


def default_class_of(store: Deployment, bucket: str, signer: Signer | None = None) -> str:
    answer = send(store.address, (signer or store.signer()).sign(plain("GET", f"/{bucket}", store.host, QUERY)))
    assert answer.status == 200 and answer.xml().tag.endswith(ROOT), answer
    return answer.xml().findtext("{*}DefaultStorageClass")
