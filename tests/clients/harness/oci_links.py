"""Makes and uses pre-authenticated requests of OCI's native API."""

from datetime import UTC, datetime, timedelta

from .deployment import Deployment
from .dialects import Answer, Headers
from .identity import Tenant
from .oci import bucket_path, oci_caller

LINKS_MAX = 2_000


class Links:
    """The links that one caller makes for one bucket."""

    def __init__(self, store: Deployment, tenant: Tenant, user: str | None = None) -> None:
        self.oci = oci_caller(store, tenant.account, user)
        self.path = f"{bucket_path(self.oci.namespace(), tenant.bucket)}/p"

    def ask(self, access: str, name: str | None = None, seconds: float = 3600, **more: object) -> Answer:
        expires = (datetime.now(UTC) + timedelta(seconds=seconds)).isoformat()
        details = {"name": "share", "accessType": access, "objectName": name, "timeExpires": expires, **more}
        return self.oci.call("POST", self.path, details)

    def make(self, *arguments: object, **options: object) -> dict:
        return self.ask(*arguments, **options).expect(200).json()

    def ids(self) -> set[str]:
        return {link["id"] for link in self.oci.call("GET", self.path).expect(200).json()}

    def revoke(self, link: dict) -> Answer:
        return self.oci.call("DELETE", f"{self.path}/{link['id']}")

    def use(self, method: str, uri: str, body: bytes = b"", headers: Headers | None = None, **query: object) -> Answer:
        return self.oci.port.send(self.oci.port.request(method, uri, body, headers or {}, query))
