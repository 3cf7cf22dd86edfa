//! A token ends within 5 seconds of the end of its role, at a gateway that did not make the change.

use std::time::Duration;

use cairn_admin::policy::AttachPolicy;
use cairn_admin::role::{CreateRole, DeleteRole, RevokeRole};
use cairn_model::admin::{PolicyName, RoleName, UserPath};
use cairn_runtime::Context;
use cairn_s3::auth::SecretKey;
use cairn_s3::auth::sign::Signer;
use cairn_types::planted::Bug;
use http::Method;

use super::{BUCKET, Fixture, simulate, sleep};
use crate::client::{S3Client, S3Request, encode};
use crate::cluster::{ACCESS_KEY, REGION, SECRET_KEY};

fn name() -> RoleName {
    RoleName::parse("worker").expect("a valid name")
}

/// Returns the ARN of the role.
async fn create_role(fixture: &Fixture) -> String {
    let trust = r#"{"Statement":{"Effect":"Allow","Principal":"*","Action":"sts:AssumeRole"}}"#.to_owned();
    let create = CreateRole {
        account: None,
        name: name(),
        path: UserPath::default(),
        trust: Some(trust),
        session_seconds_max: None,
        replace: false,
    };
    let arn = fixture.cluster.admin(&create).await.expect("the role is created").role.arn;
    let policy = PolicyName::parse("AmazonS3FullAccess").expect("a valid name");
    let attach = AttachPolicy { account: None, name: policy, user: None, group: None, role: Some(name()) };
    fixture.cluster.admin(&attach).await.expect("the policy is attached");
    arn
}

async fn assume(fixture: &Fixture, arn: &str) -> S3Client {
    let signer = |key, secret| Signer::new(key, SecretKey::new(secret), REGION.to_owned());
    let sts = S3Client::signing(
        fixture.cluster.endpoints(),
        signer(ACCESS_KEY.into(), SECRET_KEY.into()).with_service("sts"),
    );
    let query = format!("Action=AssumeRole&DurationSeconds=900&RoleArn={}&RoleSessionName=work", encode(arn, b""));
    let answer = sts.send(0, S3Request::bucket(Method::POST, "").query(query)).await.expect("STS answers");
    let [key, secret, token] = ["AccessKeyId", "SecretAccessKey", "SessionToken"]
        .map(|name| answer.text(name).expect("STS has issued credentials"));
    S3Client::signing(fixture.cluster.endpoints(), signer(key, secret).with_session_token(token))
}

async fn refusal(session: &S3Client, gateway: usize) -> Option<String> {
    let answer = session.get(gateway, BUCKET, "warm").await.expect("the gateway answers");
    (!answer.is_success()).then(|| answer.code().expect("an error has a code"))
}

fn end_roles() {
    simulate(271, |fixture| async move {
        let (arn, Context { clock, entropy, .. }) = (create_role(&fixture).await, Context::current());
        for round in 0..4 {
            let old = assume(&fixture, &arn).await;
            for gateway in [0, 1, 1] {
                assert_eq!(refusal(&old, gateway).await, None);
                clock.sleep(Duration::from_millis(entropy.below(3_000))).await;
            }
            if round % 2 == 0 {
                fixture.cluster.admin(&DeleteRole { account: None, name: name() }).await.expect("the role is deleted");
                create_role(&fixture).await;
            } else {
                fixture.cluster.admin(&RevokeRole { account: None, name: name() }).await.expect("the role is revoked");
            }
            assert_eq!(refusal(&assume(&fixture, &arn).await, 1).await, None, "a new token works at once");
            for (gateway, seconds) in [(0, 0), (1, 4)] {
                sleep(seconds).await;
                assert_eq!(
                    refusal(&old, gateway).await.as_deref(),
                    Some("InvalidToken"),
                    "the token outlives its role"
                );
            }
        }
    });
}

#[test]
fn a_token_ends_with_its_role_and_with_a_revocation() {
    end_roles();
}

#[test]
fn a_token_that_outlives_its_role_is_found() {
    Bug::TokenOutlivesRole.assert_found_by(end_roles, "the token outlives its role");
}
