"""AssumeRoleWithWebIdentity, with a provider that the tests control."""

import hashlib
import hmac
import ssl
import time
from contextlib import closing
from types import SimpleNamespace

import pytest
from minio.credentials import WebIdentityProvider

from harness.clients.go_sdk import GoSdk
from harness.clients.java_sdk import JavaSdk
from harness.errors import refused
from harness.identity import Temporary, Tenant, allow, code_of, temporary, trusting
from harness.processes import clean_environment, run
from harness.regions import SmallServer
from harness.sign_on import PrivateAuthority, Provider, SigningKey, encoded

pytestmark = pytest.mark.xdist_group("oidc")
TAGS = "https://aws.amazon.com/tags"


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    with closing(SmallServer(tmp_path_factory.mktemp("oidc"), extra=["--outbound-allow", "127.0.0.1"])) as server:
        yield server.start()


@pytest.fixture(scope="module")
def authority(tmp_path_factory):
    return PrivateAuthority(tmp_path_factory.mktemp("authority"))


@pytest.fixture(scope="module")
def keys(tmp_path_factory):
    folder = tmp_path_factory.mktemp("keys")
    return {kind: SigningKey(folder / kind, kind) for kind in ("RSA", "P-256", "P-384", "Ed25519")}


@pytest.fixture
def provider(authority, keys):
    with Provider(authority, keys.values()) as provider:
        yield provider


class WebTenant(Tenant):
    """Has the role `web` for subjects that begin with `a`. It may read, and write below its subject and its team."""

    def __init__(self, store, provider, authority):
        super().__init__(store)
        added = self.admin("provider", "set", provider.url, "--client-id", "cairn", "--authority", authority.pem)
        self.provider_arn = added["arn"]
        condition = {"StringLike": {f"{provider.name}:sub": "a*", f"{provider.name}:aud": "cairn"}}
        trust = trusting(self.provider_arn, "sts:*", "Federated", Condition=condition)
        homes = [f"arn:aws:s3:::{self.bucket}/${{{key}}}" for key in (f"{provider.name}:sub", "aws:PrincipalTag/team")]
        self.web_role = self.role("web", allow("s3:GetObject"), allow("s3:PutObject", homes), trust=trust)

    def sign_in(self, token, role=None):
        request = {"RoleArn": role or self.web_role, "RoleSessionName": "web", "WebIdentityToken": token}
        return temporary(self.sts.assume_role_with_web_identity(**request))


@pytest.fixture
def web(server, provider, authority):
    return WebTenant(server, provider, authority)


def test_every_algorithm_works_and_the_keys_are_fetched_once(web, provider, keys):
    kinds = {"ES256": "P-256", "ES384": "P-384", "EdDSA": "Ed25519"}
    for algorithm in ("RS256", "RS384", "RS512", "PS256", "PS384", "PS512", *kinds):
        assert web.rights(web.sign_in(provider.token(keys[kinds.get(algorithm, "RSA")], algorithm))) == "r"
    assert len(provider.requests) == 2


def test_policies_see_the_claims_and_the_tags(web, provider):
    for claims in ({TAGS: {"principal_tags": {"team": ["red"]}}}, {f"{TAGS}/principal_tags/team": "red"}):
        session = web.sign_in(provider.token(aud=["account"], azp="cairn", **claims))
        assert ["w" in web.rights(session, key) for key in ("ann", "red", "bob")] == [True, True, False]


def test_a_bad_web_token_gets_its_error_and_is_in_no_log(web, provider, keys):
    good = provider.token()
    head, claims, signature = good.split(".")
    with_secret = f"{encoded({'alg': 'HS256', 'kid': 'RSA'})}.{claims}"
    invalid = [
        "not a token",
        f"{encoded({'alg': 'none'})}.{claims}.",
        f"{with_secret}.{encoded(hmac.digest(keys['RSA'].der, with_secret.encode(), 'sha256'))}",
        f"{head}.{provider.token(sub='admin').split('.')[1]}.{signature}",
        provider.token(exp=None),
        provider.token(aud="other"),
        provider.token(iss=f"{provider.url}/"),
        provider.token(nbf=time.time() + 500),
        provider.token(header={"crit": ["b64"]}),
        provider.token(padding="x" * 20_000),
    ]
    for token, error in {
        **dict.fromkeys(invalid, (400, "InvalidIdentityToken")),
        provider.token(exp=time.time() - 2): (400, "ExpiredTokenException"),
        provider.token(sub=None): (403, "IDPRejectedClaim"),
        provider.token(**{TAGS: {"principal_tags": {"team": ["a", "b"]}}}): (403, "IDPRejectedClaim"),
        provider.token(sub="bob"): (403, "AccessDenied"),
    }.items():
        with refused(*error) as caught:
            web.sign_in(token)
        assert token not in str(caught.value.response) + web.store.daemon.log_path.read_text()
    assert code_of(web.sign_in, token=good, role=web.role("open", trust=trusting("*", "sts:*"))) == "AccessDenied"
    web.admin("provider", "delete", provider.url)
    assert code_of(web.sign_in, token=good) == "InvalidIdentityToken"


def test_a_new_key_is_fetched_but_unknown_ids_cause_one_fetch_a_minute(web, provider, tmp_path):
    old = provider.token()
    web.sign_in(old)
    provider.keys = [SigningKey(tmp_path / "next", "P-256")]
    web.sign_in(provider.token(algorithm="ES256"))
    for token in [old, *(provider.token(algorithm="ES256", header={"kid": name}) for name in "abc")]:
        assert code_of(web.sign_in, token=token) == "InvalidIdentityToken"
    assert len(provider.requests) == 4


@pytest.mark.parametrize("fault", ["is down", "hangs", "sends 100 MB", "redirects"])
def test_known_keys_work_while_the_provider_fails(web, provider, fault):
    web.sign_in(provider.token())
    provider.fault = fault
    for _ in range(2):
        with refused(400, "IDPCommunicationError"):
            web.sign_in(provider.token(header={"kid": "unknown"}))
    assert web.rights(web.sign_in(provider.token())) == "r"
    assert len(provider.requests) == 3


def test_a_private_authority_must_be_named_by_its_file_or_its_thumbprint(web, provider, authority):
    web.admin("provider", "set", provider.url, "--authority", "")
    right = hashlib.sha1(ssl.PEM_cert_to_DER_cert(authority.pem.read_text())).hexdigest()
    for thumbprint, code in {"0" * 40: "IDPCommunicationError", right: None}.items():
        request = {"OpenIDConnectProviderArn": web.provider_arn, "ThumbprintList": [thumbprint]}
        web.iam.update_open_id_connect_provider_thumbprint(**request)
        assert code_of(web.sign_in, token=provider.token()) == code


@pytest.mark.parametrize("host", ["127.0.0.1", "localhost"])
def test_by_default_a_provider_on_loopback_is_not_called(store, provider, authority, host):
    provider.url = provider.url.replace("127.0.0.1", host)
    with refused(400, "IDPCommunicationError") as caught:
        WebTenant(store, provider, authority).sign_in(provider.token())
    assert caught.match("outbound-allow") and provider.requests == []


@pytest.mark.parametrize("field", ["issuer", "jwks_uri"])
def test_a_discovery_document_cannot_change_the_issuer_or_drop_tls(web, provider, field):
    provider.changed_fields = {field: f"http://{provider.name}/keys"}
    with refused(400, "IDPCommunicationError") as caught:
        web.sign_in(provider.token())
    assert caught.match(field) and len(provider.requests) == 1


@pytest.fixture
def token_environment(web, provider, tmp_path):
    """An environment without an access key."""
    (tmp_path / "token").write_text(provider.token() + "\n")
    variables = {"AWS_ROLE_ARN": web.web_role, "AWS_WEB_IDENTITY_TOKEN_FILE": str(tmp_path / "token")}
    variables |= dict.fromkeys(["AWS_ENDPOINT_URL", "AWS_ENDPOINT_URL_STS"], web.store.endpoint)
    return clean_environment(HOME=str(tmp_path), AWS_REGION=web.store.region, **variables)


def test_awscli_signs_in_with_a_token_file(web, token_environment):
    assert run(["aws", "s3", "cp", f"s3://{web.bucket}/file", "-"], token_environment).stdout == b"text"


@pytest.mark.parametrize("client", [GoSdk, JavaSdk])
def test_an_sdk_signs_in_with_a_token_file(web, token_environment, client, tmp_path):
    store = SimpleNamespace(endpoint=web.store.endpoint, environment=lambda: token_environment)
    with closing(client(store, tmp_path)) as sdk:
        sdk.put_text(web.bucket, "ann", "own")
        assert sdk.get_text(web.bucket, "ann") == "own"


def test_minio_py_signs_in_to_the_default_role(web, provider):
    sdk = WebIdentityProvider(
        jwt_provider_func=lambda: {"id_token": provider.token(), "expires_in": 86_400}, sts_endpoint=web.store.endpoint
    )
    with pytest.raises(ValueError, match="400"):
        sdk.retrieve()
    web.admin("provider", "set", provider.url, "--default-role", "web")
    given = sdk.retrieve()
    assert web.rights(Temporary(given.access_key, given.secret_key, given.session_token)) == "r"
