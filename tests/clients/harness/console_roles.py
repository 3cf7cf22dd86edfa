"""Marked roles, and their sign-in at the console."""

from collections.abc import Callable

from .accounts import Keys, admin_cli, random_name
from .console import Console
from .deployment import Deployment
from .identity import policy, trusting


def marked_role(store: Deployment, mark: str, *statements: dict) -> tuple[Keys, str]:
    """Returns the keys of a new user, and the name of a role with this mark, which trusts that user."""
    admin, iam, name = admin_cli(store), store.client("iam"), random_name(mark)
    arn, key = admin.call("user", "create", name)["arn"], admin.call("key", "create", "--user", name)
    iam.create_role(RoleName=name, AssumeRolePolicyDocument=trusting(arn))
    if statements:
        iam.put_role_policy(RoleName=name, PolicyName="own", PolicyDocument=policy(*statements))
    admin.call("role", "mark", name, mark)
    return Keys(key["access_key"], key["secret_key"]), name


def visit_as_viewer(visit: Callable[..., Console], store: Deployment, view: str) -> Console:
    keys, role = marked_role(store, "viewer")
    console = visit(store, view, who=False)
    console.page.get_by_text("Assume a role").click()
    console.field("Role").fill(role)
    console.sign_in(keys)
    return console
