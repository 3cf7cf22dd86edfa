//! Answers requests to the admin API.

use std::future::Future;
use std::sync::Arc;

use bytes::Bytes;
use cairn_admin::{
    AddDisk, AdmitDisk, AdmitNode, AttachPolicy, CancelKmsKeyDeletion, CreateAccount, CreateKey, CreateKmsKey,
    CreatePolicy, CreateUser, DeleteAccount, DeleteKey, DeleteKmsKey, DeletePolicy, DeleteUser, DetachPolicy,
    DrainDisk, DrainNode, HoldNode, ImportKey, ListAccounts, ListKeys, ListKmsKeys, ListPolicies, ListUsers,
    RemoveDisk, RemoveNode, ReplaceDisk, RotateKmsKey, SetAccountState, SetKeyState, SetKmsKeyState, ShareKmsKey,
    ShowAccount, ShowKmsKey, ShowPolicy, ShowUser,
};
use cairn_http_server::RefusalLog;
use cairn_model::Model;
use cairn_model::admin::{
    AdminError, AdminOperation, Administrator, DiskControl, PATH_PREFIX, Perform, SignatureRules,
};
use cairn_regions::admin::{
    AcceptReplication, CancelHandover, CarryAccounts, ChangeReplication, EnableReplication, HandOver, InviteRegion,
    JoinRegion, ListDirections, ListRegions, ListReplicationFailures, ListStranded, RemoveRegion, SetRegion, ShowHomes,
    ShowReplication, TakeOver, VerifyIdentities, VerifyReplication,
};
use cairn_runtime::boxed;
use http::header::CONTENT_TYPE;
use http::request::Parts;
use http::{HeaderValue, Method, Request, Response, StatusCode};

use super::authentication::{ShownCertificate, authenticate};

/// The admin API of a gateway. Clones are cheap.
#[derive(Clone)]
pub struct AdminApi {
    model: Model,
    rules: Arc<SignatureRules>,
    refusal_log: Arc<RefusalLog>,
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
        Self { model, rules: Arc::new(rules), refusal_log: Arc::default(), disks }
    }

    /// Checks that an administrator sent the request. Used for pages that change nothing, such as the status page.
    ///
    /// # Errors
    /// Returns the answer to send if the request is refused.
    #[boxed]
    pub async fn require_administrator(&self, request: Request<Bytes>) -> Result<(), AdminAnswer> {
        let (parts, body) = request.into_parts();
        self.administrator(&parts, &body).await.map(drop).map_err(|error| failed(&self.refused(&parts, error)))
    }

    #[boxed]
    pub async fn answer(&self, request: Request<Bytes>) -> AdminAnswer {
        let (parts, body) = request.into_parts();
        match self.perform(&parts, &body).await {
            Ok(body) => AdminAnswer { status: StatusCode::OK, body },
            Err(error) => failed(&error),
        }
    }

    /// Runs `job` on the request's body if an administrator sent the request. Used for operations that are performed
    /// outside this module. The request's body is written to the log, so it must not contain a secret.
    ///
    /// # Errors
    /// Returns the error response to send if the request is refused.
    pub async fn run_job<T, F>(
        &self,
        request: Request<Bytes>,
        job: impl FnOnce(Bytes) -> F,
    ) -> Result<Result<T, String>, AdminAnswer>
    where
        F: Future<Output = Result<T, String>>,
    {
        let (parts, body) = request.into_parts();
        let refuse = |error| failed(&self.refused(&parts, error));
        let by = self.administrator(&parts, &body).await.map_err(refuse)?;
        let operation = parts.uri.path().trim_start_matches(PATH_PREFIX);
        let (about, credential) = (String::from_utf8_lossy(&body).into_owned(), by.credential);
        tracing::info!(operation, about, credential, "administrative operation begins");
        let done = job(body).await;
        match &done {
            Ok(_) => tracing::info!(operation, about, credential, "administrative operation done"),
            Err(error) => tracing::info!(operation, about, credential, error, "administrative operation failed"),
        }
        Ok(done)
    }

    async fn administrator(&self, parts: &Parts, body: &[u8]) -> Result<Administrator, AdminError> {
        let sender = authenticate(&self.model, &self.rules, parts, body).await?;
        Ok(Administrator::new(self.model.clone(), Arc::clone(&self.disks), sender))
    }

    async fn perform(&self, parts: &Parts, body: &[u8]) -> Result<Vec<u8>, AdminError> {
        let by = self.administrator(parts, body).await.map_err(|error| self.refused(parts, error))?;
        let path = parts.uri.path();
        let unknown = || self.refused(parts, AdminError::NoSuchOperation(format!("{} {path}", parts.method)));
        let operation = path.strip_prefix(PATH_PREFIX).filter(|_| parts.method == Method::POST).ok_or_else(unknown)?;
        match operation {
            CreateAccount::PATH => perform::<CreateAccount>(&by, body).await,
            ListAccounts::PATH => perform::<ListAccounts>(&by, body).await,
            ShowAccount::PATH => perform::<ShowAccount>(&by, body).await,
            SetAccountState::PATH => perform::<SetAccountState>(&by, body).await,
            DeleteAccount::PATH => perform::<DeleteAccount>(&by, body).await,
            CreateUser::PATH => perform::<CreateUser>(&by, body).await,
            ListUsers::PATH => perform::<ListUsers>(&by, body).await,
            ShowUser::PATH => perform::<ShowUser>(&by, body).await,
            DeleteUser::PATH => perform::<DeleteUser>(&by, body).await,
            CreateKey::PATH => perform::<CreateKey>(&by, body).await,
            ImportKey::PATH => perform::<ImportKey>(&by, body).await,
            ListKeys::PATH => perform::<ListKeys>(&by, body).await,
            SetKeyState::PATH => perform::<SetKeyState>(&by, body).await,
            DeleteKey::PATH => perform::<DeleteKey>(&by, body).await,
            CreatePolicy::PATH => perform::<CreatePolicy>(&by, body).await,
            ListPolicies::PATH => perform::<ListPolicies>(&by, body).await,
            ShowPolicy::PATH => perform::<ShowPolicy>(&by, body).await,
            DeletePolicy::PATH => perform::<DeletePolicy>(&by, body).await,
            AttachPolicy::PATH => perform::<AttachPolicy>(&by, body).await,
            DetachPolicy::PATH => perform::<DetachPolicy>(&by, body).await,
            CreateKmsKey::PATH => perform::<CreateKmsKey>(&by, body).await,
            ListKmsKeys::PATH => perform::<ListKmsKeys>(&by, body).await,
            SetKmsKeyState::PATH => perform::<SetKmsKeyState>(&by, body).await,
            RotateKmsKey::PATH => perform::<RotateKmsKey>(&by, body).await,
            ShowKmsKey::PATH => perform::<ShowKmsKey>(&by, body).await,
            ShareKmsKey::PATH => perform::<ShareKmsKey>(&by, body).await,
            DeleteKmsKey::PATH => perform::<DeleteKmsKey>(&by, body).await,
            CancelKmsKeyDeletion::PATH => perform::<CancelKmsKeyDeletion>(&by, body).await,
            AddDisk::PATH => perform::<AddDisk>(&by, body).await,
            ReplaceDisk::PATH => perform::<ReplaceDisk>(&by, body).await,
            RemoveDisk::PATH => perform::<RemoveDisk>(&by, body).await,
            DrainDisk::PATH => perform::<DrainDisk>(&by, body).await,
            AdmitDisk::PATH => perform::<AdmitDisk>(&by, body).await,
            HoldNode::PATH => perform::<HoldNode>(&by, body).await,
            DrainNode::PATH => perform::<DrainNode>(&by, body).await,
            AdmitNode::PATH => perform::<AdmitNode>(&by, body).await,
            RemoveNode::PATH => perform::<RemoveNode>(&by, body).await,
            InviteRegion::PATH => perform::<InviteRegion>(&by, body).await,
            JoinRegion::PATH => perform::<JoinRegion>(&by, body).await,
            ListRegions::PATH => perform::<ListRegions>(&by, body).await,
            SetRegion::PATH => perform::<SetRegion>(&by, body).await,
            RemoveRegion::PATH => perform::<RemoveRegion>(&by, body).await,
            CarryAccounts::PATH => perform::<CarryAccounts>(&by, body).await,
            ShowHomes::PATH => perform::<ShowHomes>(&by, body).await,
            HandOver::PATH => perform::<HandOver>(&by, body).await,
            CancelHandover::PATH => perform::<CancelHandover>(&by, body).await,
            TakeOver::PATH => perform::<TakeOver>(&by, body).await,
            ListStranded::PATH => perform::<ListStranded>(&by, body).await,
            EnableReplication::PATH => perform::<EnableReplication>(&by, body).await,
            AcceptReplication::PATH => perform::<AcceptReplication>(&by, body).await,
            ShowReplication::PATH => perform::<ShowReplication>(&by, body).await,
            ChangeReplication::PATH => perform::<ChangeReplication>(&by, body).await,
            ListReplicationFailures::PATH => perform::<ListReplicationFailures>(&by, body).await,
            ListDirections::PATH => perform::<ListDirections>(&by, body).await,
            VerifyReplication::PATH => perform::<VerifyReplication>(&by, body).await,
            VerifyIdentities::PATH => perform::<VerifyIdentities>(&by, body).await,
            _ => Err(unknown()),
        }
    }

    /// Logs a request that was refused before its operation began. Anybody can send such requests, so logging is
    /// rate-limited, and `left_out` counts the lines that were skipped. Text from the request goes only into log
    /// fields, where it is escaped.
    fn refused(&self, parts: &Parts, error: AdminError) -> AdminError {
        if let Some(left_out) = self.refusal_log.take_administrative_line(self.model.context().clock.now()) {
            let left_out = (left_out > 0).then_some(left_out);
            let (path, reason) = (parts.uri.path(), error.to_string());
            tracing::info!(path, error = reason, left_out, "administrative request refused");
        }
        error
    }
}

/// Checks that a request came with an operator's certificate. Metadata and storage nodes accept no other proof, because
/// they cannot check signatures: they lack the cluster key, which decrypts the secrets of access keys.
///
/// # Errors
/// Returns the answer to send if the request is refused.
pub fn require_operator(request: &Request<Bytes>) -> Result<(), AdminAnswer> {
    let reason = match request.extensions().get() {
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

async fn perform<O: Perform>(by: &Administrator, body: &[u8]) -> Result<Vec<u8>, AdminError> {
    let (path, credential) = (O::PATH, &by.credential);
    let operation: Result<O, AdminError> = serde_json::from_slice(body).map_err(AdminError::Malformed);
    let about = operation.as_ref().map(O::about).unwrap_or_default();
    let done = match operation {
        Ok(operation) => operation.perform(by).await,
        Err(error) => Err(error),
    };
    // An account that exists in two regions can be changed only in one of them, its *home*. A failover moves the home
    // to the other region. If a failover began during this operation, the change could be lost. `confirm_home` then
    // returns an error.
    let done = match done {
        Ok(answer) => by.confirm_home().await.map(|()| answer),
        Err(error) => Err(error),
    };
    match &done {
        Ok(answer) => {
            let created_key = O::created_key(answer);
            tracing::info!(operation = path, about, created_key, credential, "administrative operation done");
        }
        Err(error) => {
            let error = error.to_string();
            tracing::info!(operation = path, about, credential, error, "administrative operation refused");
        }
    }
    done.map(|answer| to_json(&answer))
}

fn to_json(value: &impl serde::Serialize) -> Vec<u8> {
    serde_json::to_vec(value).expect("strings and numbers always serialise to JSON")
}

#[cfg(test)]
mod tests {
    use std::fmt::Debug;
    use std::sync::Arc;

    use bytes::Bytes;
    use cairn_catalog::query::{Answer, MemberNode};
    use cairn_catalog::reply::Refusal;
    use cairn_http_server::limits::REFUSALS_LOGGED_MAX;
    use cairn_metadata::MetadataError;
    use cairn_model::admin::{DiskControl, DiskOrder, Perform, SignatureRules};
    use cairn_model::fake_root::FakeRoot;
    use cairn_runtime::{Instant, sim};
    use cairn_s3::address::Addressing;
    use cairn_s3::auth::{AuthSettings, Regions, SigV2};
    use cairn_types::DiskId;
    use http::{Request, StatusCode};
    use parking_lot::Mutex;
    use tracing::field::{Field, Visit};
    use tracing::span::{Attributes, Id, Record};
    use tracing::{Event, Metadata, Subscriber};

    use super::{AdminApi, AttachPolicy, CreateKey, DeleteKmsKey, DeleteUser, SetKeyState};

    struct NoDisks;

    #[async_trait::async_trait]
    impl DiskControl for NoDisks {
        async fn order(&self, _: &MemberNode, _: DiskOrder) -> Result<Option<DiskId>, String> {
            unreachable!("no request of these tests is an administrator's")
        }

        async fn working_disks(&self) -> std::collections::BTreeMap<DiskId, u64> {
            unreachable!("no request of these tests is an administrator's")
        }

        async fn narrow_target(&self, _: Instant) -> Result<(), MetadataError> {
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
                let request = Request::post(TARGET).header("host", "127.0.0.1:9002").body(Bytes::new());
                assert_eq!(api.answer(request.expect("a request")).await.status, StatusCode::FORBIDDEN);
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
        let attach = r#"{"account":null,"name":"readers","user":"ann"}"#;
        assert_eq!(about::<AttachPolicy>(attach), "policy 'readers', user 'ann'");
    }
}
