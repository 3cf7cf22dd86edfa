"""Every view of Access in the console: empty, full, and for a viewer."""

from playwright.sync_api import expect

from harness.accounts import Keys, admin_cli, random_name
from harness.console_access import enter, press, show, take_secret
from harness.identity import BUILT_IN, allow, trusting


def populate(tenant):
    """Fills an account. Returns each of its views, with a text that the view shows."""
    reports = tenant.policy("read-reports", allow(["s3:GetObject", "s3:GetObjectVersion"], "arn:aws:s3:::reports/*"))
    tenant.iam.create_group(GroupName="analysts")
    tenant.iam.attach_group_policy(GroupName="analysts", PolicyArn=f"{BUILT_IN}AmazonS3ReadOnlyAccess")
    tenant.user("build-server")
    for name in ("ann", "bob.meier@example.org"):
        tenant.user(name, allow("s3:ListAllMyBuckets"))
        tenant.iam.add_user_to_group(GroupName="analysts", UserName=name)
        tenant.iam.attach_user_policy(UserName=name, PolicyArn=reports)
    tenant.role("nightly-backup", allow("s3:*"))
    views = {
        "accounts?": "Account id",
        "keys?": tenant.account.access_key,
        "users?": "build-server",
        "groups?": "analysts",
        "roles?": "nightly-backup",
        "policies?": "read-reports",
        "group?name=analysts&": "bob.meier",
        "role?name=nightly-backup&": "1 hour",
        "policy?name=read-reports&": "bob.meier",
        "user?name=ann&": "read-reports",
    }
    return {f"access-{view}account={tenant.account.display_name}": text for view, text in views.items()}


def test_a_viewer_sees_every_page_and_no_button_that_changes_something(visit, store, tenant):
    admin, name = admin_cli(store), random_name("auditor")
    arn, key = admin.call("user", "create", name)["arn"], admin.call("key", "create", "--user", name)
    store.client("iam").create_role(RoleName=name, AssumeRolePolicyDocument=trusting(arn))
    admin.call("role", "mark", name, "viewer")
    console = visit(store, f"access-role?name={name}", who=False)
    console.page.get_by_text("Assume a role").click()
    console.field("Role").fill(name)
    console.sign_in(Keys(key["access_key"], key["secret_key"]))
    console.sees("viewer: its sessions see the whole cluster")
    for view, text in populate(tenant).items():
        show(console, view)
        console.sees(text)
        expect(console.page.locator("main .loading, main [role=alert]")).to_have_count(0)
        assert set(console.page.locator("main button").all_inner_texts()) <= {"Check", "Previous", "Next"}


def test_a_list_has_the_users_beyond_the_servers_first_page(visit, tenant):
    for number in range(1001):
        tenant.iam.create_user(UserName=f"user-{number:04}")
    for who in (tenant.store, tenant.account):
        console = visit(tenant.store, f"access?account={tenant.account.account_id}", who=who)
        console.sees("1 to 100 of 1,001")
        console.field("Filter by name").fill("R-1000")
        expect(console.page.get_by_role("table").get_by_role("link")).to_have_text(["user-1000"])


def test_access_looks_right_when_empty_and_in_its_dialogs(visit, tenant):
    console = visit(tenant.store, "access", who=tenant.account)
    for page in ("groups", "roles", "policies", "users"):
        show(console, f"access-{page}")
        console.examine(f"access-{page}-empty")
    console.click("Create user")
    enter(console, {"Name": "ann", "Bucket": tenant.bucket})
    console.examine("access-create-user")
    console.submit("Create user")
    console.sees("Copy the secret key now")
    console.examine("access-secret")
    take_secret(console)
    console.click("Policies")
    console.click("Create policy")
    console.examine("access-create-policy")
    denied = visit(tenant.store, "access", who=tenant.user("bob"))
    denied.sees("You may not see these keys.Ask an administrator")
    denied.examine("access-denied")


def test_access_looks_right_when_full(visit, tenant):
    console = visit(tenant.store, "access")
    for view, text in populate(tenant).items():
        show(console, view)
        console.sees(text)
        if view.startswith("access-policy?"):
            enter(console, {"Name": "ann", "Resource": "reports/2026.pdf"})
            press(console, "Check")
        console.examine(view.split("?")[0])
