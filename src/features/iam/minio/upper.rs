//! The admin calls that need crates above this one, such as those on targets for events. Their table is in
//! `cairn-node`.

use cairn_model::identity::Identity;
use cairn_runtime::boxed;
use cairn_s3::{S3Error, S3ErrorCode};
use futures::future::BoxFuture;
use http::{Method, Response, StatusCode};
use percent_encoding::percent_decode_str;

use super::{AdminCall, Route, Secrecy};
use crate::Iam;
use crate::parameters::pairs;

pub trait UpperCalls: Send + Sync + 'static {
    fn find(&self, method: &Method, name: &str) -> Option<&'static Route>;

    /// Answers a call whose route `find` has returned. The body of the answer is not encrypted yet.
    fn answer<'a>(&'a self, call: PlainCall<'a>) -> BoxFuture<'a, Result<Response<Vec<u8>>, S3Error>>;
}

/// A call of an administrator who has the rights of its route, with its body decrypted.
pub struct PlainCall<'a> {
    pub route: &'static Route,
    pub administrator: &'a Identity,
    /// The rest of the path, if the name of the route ends with a slash.
    pub rest: &'a str,
    pub query: &'a [(String, String)],
    pub body: &'a [u8],
}

impl Route {
    /// Describes a route of [`UpperCalls`].
    pub const fn upper(
        method: Method,
        name: &'static str,
        secrecy: Secrecy,
        operations: &'static [&'static str],
    ) -> Self {
        Self { method, name, secrecy, status: StatusCode::OK, operations, run: None }
    }

    /// Returns whether this is the route of a call. A route whose name ends with a slash takes every longer name.
    pub fn matches(&self, method: &Method, name: &str) -> bool {
        self.method == method && if self.name.ends_with('/') { name.starts_with(self.name) } else { name == self.name }
    }
}

impl Iam {
    /// Answers these calls too from now on. Only the first call has an effect.
    pub fn serve_upper_calls(&self, calls: impl UpperCalls) {
        self.upper_calls.get_or_init(|| Box::new(calls));
    }

    /// Finds the call whose path ends with `name`, in both tables.
    pub fn find_minio_route(&self, method: &Method, name: &str) -> Option<&'static Route> {
        Route::find(method, name).or_else(|| self.upper_calls.get()?.find(method, name))
    }

    #[boxed]
    pub(super) async fn answer_upper(&self, call: AdminCall<'_>) -> Result<Response<Vec<u8>>, S3Error> {
        let AdminCall { route, values, user, path, query, .. } = call;
        assert!(user.is_none(), "`rights` admits no user to these calls");
        let administrator = values.caller;
        let query: Vec<_> = pairs(query).collect::<Option<_>>().ok_or(S3ErrorCode::InvalidURI)?;
        let rest = path.split_once(route.name).map_or("", |(_, rest)| rest);
        let rest = percent_decode_str(rest).decode_utf8().map_err(|_| S3ErrorCode::InvalidURI)?;
        let body = self.plain_body(&call).await?;
        let calls = self.upper_calls.get().expect("the route came from there");
        let plain = PlainCall { route, administrator, rest: &rest, query: &query, body: &body };
        let (head, answer) = calls.answer(plain).await?.into_parts();
        if route.method != Method::GET {
            let credential = administrator.key().map_or("", |key| &key.id);
            let about = Some(&*rest).filter(|rest| !rest.is_empty());
            tracing::info!(operation = route.name, about, credential, "administrative operation of MinIO done");
        }
        let answer = if head.status.is_success() { self.sent_body(&call, answer).await? } else { answer };
        Ok(Response::from_parts(head, answer))
    }
}
