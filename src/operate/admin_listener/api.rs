//! Admits administrators to the admin API, and answers the requests that it refuses.

use std::sync::Arc;

use bytes::Bytes;
use cairn_http_server::RefusalLog;
use cairn_model::Model;
use cairn_model::admin::{AdminError, Administrator, DiskControl, SignatureRules};
use http::header::CONTENT_TYPE;
use http::request::Parts;
use http::{HeaderValue, Response, StatusCode};

use super::authentication::{ShownCertificate, authenticate};
use super::route::Right;

/// The admin API of a gateway.
pub struct AdminApi {
    model: Model,
    rules: SignatureRules,
    refusal_log: RefusalLog,
    disks: Arc<dyn DiskControl>,
}

/// An answer with a JSON body. Has no `Debug`, because the body may hold a secret.
pub struct AdminAnswer {
    pub status: StatusCode,
    pub body: Vec<u8>,
}

impl From<AdminAnswer> for Response<Bytes> {
    fn from(answer: AdminAnswer) -> Self {
        let mut response = Self::new(answer.body.into());
        *response.status_mut() = answer.status;
        response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static("application/json"));
        response
    }
}

impl AdminApi {
    pub fn new(model: Model, rules: SignatureRules, disks: Arc<dyn DiskControl>) -> Self {
        Self { model, rules, refusal_log: RefusalLog::default(), disks }
    }

    /// Returns the administrator who sent the request.
    ///
    /// # Errors
    /// Returns the answer to send if the request is refused.
    pub(crate) async fn administrator(
        &self,
        right: Right,
        parts: &Parts,
        body: &[u8],
    ) -> Result<Administrator, AdminAnswer> {
        match authenticate(&self.model, &self.rules, right, parts, body).await {
            Ok(sender) => Ok(Administrator::new(self.model.clone(), Arc::clone(&self.disks), sender)),
            Err(error) => Err(self.refused(parts, &error)),
        }
    }

    pub(crate) fn no_such_operation(&self, parts: &Parts) -> AdminAnswer {
        self.refused(parts, &AdminError::NoSuchOperation(format!("{} {}", parts.method, parts.uri.path())))
    }

    /// Logs a request that was refused before its operation began. Anybody can send such requests, so logging is
    /// rate-limited, and `left_out` counts the lines that were skipped. Text from the request goes only into log
    /// fields, where it is escaped.
    fn refused(&self, parts: &Parts, error: &AdminError) -> AdminAnswer {
        if let Some(left_out) = self.refusal_log.take_administrative_line(self.model.context().clock.now()) {
            let left_out = (left_out > 0).then_some(left_out);
            let (path, reason) = (parts.uri.path(), error.to_string());
            tracing::info!(path, error = reason, left_out, "administrative request refused");
        }
        failed(error)
    }
}

/// Checks that a request came with an operator's certificate. Metadata and storage nodes accept no other proof, because
/// they cannot check signatures: they lack the cluster key, which decrypts the secrets of access keys.
///
/// # Errors
/// Returns the answer to send if the request is refused.
pub(crate) fn require_operator(parts: &Parts) -> Result<(), AdminAnswer> {
    let reason = match parts.extensions.get() {
        Some(ShownCertificate::Operator { .. }) => return Ok(()),
        Some(ShownCertificate::Refused { reason }) => reason,
        None => {
            "this process cannot check signatures: show an operator's certificate (--certificates), or ask a gateway"
        }
    };
    Err(failed(&AdminError::Denied(reason.to_owned())))
}

pub(crate) fn failed(error: &AdminError) -> AdminAnswer {
    AdminAnswer { status: error.status(), body: to_json(&error.failure()) }
}

pub(crate) fn to_json(value: &impl serde::Serialize) -> Vec<u8> {
    serde_json::to_vec(value).expect("strings and numbers always serialise to JSON")
}

#[cfg(test)]
mod tests {
    use std::fmt::Debug;
    use std::sync::Arc;

    use cairn_admin::key::{CreateKey, SetKeyState};
    use cairn_admin::kms::DeleteKmsKey;
    use cairn_admin::policy::AttachPolicy;
    use cairn_admin::quota::{SetQuota, UnsetQuota};
    use cairn_admin::user::DeleteUser;
    use cairn_catalog::query::{Answer, MemberNode};
    use cairn_catalog::reply::Refusal;
    use cairn_http_server::limits::REFUSALS_LOGGED_MAX;
    use cairn_model::admin::{DiskControl, DiskOrder, Perform, SignatureRules};
    use cairn_model::fake_root::FakeRoot;
    use cairn_runtime::sim;
    use cairn_s3::address::Addressing;
    use cairn_s3::auth::{AuthSettings, Regions, SigV2};
    use cairn_types::DiskId;
    use http::{Request, StatusCode};
    use parking_lot::Mutex;
    use tracing::field::{Field, Visit};
    use tracing::span::{Attributes, Id, Record};
    use tracing::{Event, Metadata, Subscriber};

    use super::{AdminApi, Right};

    struct NoDisks;

    #[async_trait::async_trait]
    impl DiskControl for NoDisks {
        async fn order(&self, _: &MemberNode, _: DiskOrder) -> Result<Option<DiskId>, String> {
            unreachable!("no request of these tests is an administrator's")
        }

        async fn working_disks(&self) -> std::collections::BTreeMap<DiskId, u64> {
            unreachable!("no request of these tests is an administrator's")
        }
    }

    /// Records everything that is logged.
    #[derive(Clone, Default)]
    struct Log(Arc<Mutex<Logged>>);

    #[derive(Default)]
    struct Logged {
        /// Values that log writers quote and escape.
        texts: Vec<String>,
        /// Values that log writers print unescaped.
        raw: Vec<String>,
    }

    impl Visit for Logged {
        fn record_str(&mut self, _: &Field, text: &str) {
            self.texts.push(text.to_owned());
        }

        fn record_debug(&mut self, _: &Field, value: &dyn Debug) {
            self.raw.push(format!("{value:?}"));
        }
    }

    impl Subscriber for Log {
        fn enabled(&self, _: &Metadata<'_>) -> bool {
            true
        }

        fn new_span(&self, _: &Attributes<'_>) -> Id {
            Id::from_u64(1)
        }

        fn record(&self, _: &Id, _: &Record<'_>) {}

        fn record_follows_from(&self, _: &Id, _: &Id) {}

        fn event(&self, event: &Event<'_>) {
            event.record(&mut *self.0.lock());
        }

        fn enter(&self, _: &Id) {}

        fn exit(&self, _: &Id) {}
    }

    #[test]
    fn unauthenticated_requests_cannot_flood_or_forge_the_log() {
        const TARGET: &str = "/admin/v1/account/list?X-Amz-Algorithm=AWS4-HMAC-SHA256\
            &X-Amz-Credential=AK%2F20260101%2Fus-east-1%2Fx%0AERROR%20forged%2Faws4_request&X-Amz-Date=20260101T000000Z\
            &X-Amz-Expires=60&X-Amz-SignedHeaders=host&X-Amz-Signature=00";
        sim::run(1, |context| async move {
            let root = FakeRoot::new(|_| Ok(Answer::Refused(Refusal::NoSuchEntity)));
            let auth = AuthSettings {
                region: "us-east-1".to_owned(),
                regions: Regions::default(),
                sigv2: SigV2::default(),
                sigv2_url_lifetime_max: None,
            };
            let rules = SignatureRules { addressing: Addressing::default(), auth };
            let api = AdminApi::new(root.model(&context).await, rules, Arc::new(NoDisks));
            let log = Log::default();
            let _guard = tracing::subscriber::set_default(log.clone());
            for _ in 0..100 {
                let request = Request::post(TARGET).header("host", "127.0.0.1:9002").body(());
                let (parts, ()) = request.expect("a request").into_parts();
                assert_eq!(
                    api.administrator(Right::Administrator, &parts, b"").await.err().expect("a refusal").status,
                    StatusCode::FORBIDDEN
                );
            }
            let logged = log.0.lock();
            let forged = logged.texts.iter().filter(|text| text.contains("\nERROR forged")).count();
            assert_eq!(forged, REFUSALS_LOGGED_MAX as usize);
            assert!(logged.raw.iter().all(|text| !text.contains("forged")), "{:?}", logged.raw);
        });
    }

    fn about<O: Perform>(parameters: &str) -> String {
        serde_json::from_str::<O>(parameters).expect("the operation's parameters").about()
    }

    #[test]
    fn the_log_names_what_an_operation_is_about() {
        assert_eq!(about::<DeleteKmsKey>(r#"{"name":"photos","when":{"after_days":7}}"#), "key 'photos', after 7 days");
        assert_eq!(about::<SetKeyState>(r#"{"access_key":"AK","state":"disabled"}"#), "access key 'AK': disabled");
        assert_eq!(about::<DeleteUser>(r#"{"account":"shop","name":"ann"}"#), "user 'ann' of account 'shop'");
        assert_eq!(about::<CreateKey>(r#"{"account":null,"user":"ann"}"#), "user 'ann'");
        assert_eq!(about::<SetQuota>(r#"{"bucket":"photos","bytes":10}"#), "bucket 'photos', 10 bytes");
        assert_eq!(about::<UnsetQuota>(r#"{"bucket":"photos","objects":true}"#), "bucket 'photos', objects");
        let attach = r#"{"account":null,"name":"readers","user":"ann"}"#;
        assert_eq!(about::<AttachPolicy>(attach), "policy 'readers', user 'ann'");
    }
}
