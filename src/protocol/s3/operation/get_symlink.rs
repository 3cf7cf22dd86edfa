//! OSS's `GetSymlink`: `GET /b/k?symlink`

use cairn_types::{BucketName, ObjectKey};
use http::StatusCode;

use super::arguments::{ObjectTarget, RequestParameters};
use super::put_symlink::TARGET;
use super::routing::{GuardedHeaders, ObjectName, S3Route};
use super::{BodyKind, OperationName, S3Operation};
use crate::auth::uri_encode_path;
use crate::dialect::Dialect;
use crate::error::S3Error;
use crate::header::format_http_date;
use crate::response::{IntoResponse, ObjectFacts, Response};

/// Reads a symlink without following it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct GetSymlink {
    pub object: ObjectTarget,
}

impl S3Operation for GetSymlink {
    const NAME: OperationName<Self> = OperationName::Api("GetSymlink");
    const ROUTE: S3Route = S3Route::GET.sub_resource("symlink").parameters(&["versionId"]).only(Dialect::Oss);
    const HEADERS: GuardedHeaders = GuardedHeaders::NONE;
    const IS_WRITE: bool = false;

    type Resource = ObjectName;
    type Output = GetSymlinkOutput;

    fn parse(request: RequestParameters<'_>, name: ObjectName) -> Result<Self, S3Error> {
        Ok(Self { object: ObjectTarget::parse(request, name)? })
    }

    fn bucket(&self) -> Option<&BucketName> {
        Some(&self.object.bucket)
    }

    fn key(&self) -> Option<&ObjectKey> {
        Some(&self.object.key)
    }

    fn body(&self) -> BodyKind {
        BodyKind::None
    }

    fn has_customer_key(&self) -> bool {
        false
    }
}

#[derive(Clone, PartialEq, Debug)]
pub struct GetSymlinkOutput {
    pub link: ObjectFacts,
    pub target: ObjectKey,
}

impl IntoResponse for GetSymlinkOutput {
    fn into_response(self) -> Response {
        let mut response = Response::empty(StatusCode::OK);
        let head = &mut response.head;
        head.text(TARGET, &uri_encode_path(self.target.as_bytes()));
        head.text("etag", &self.link.etag.quoted());
        head.text("last-modified", &format_http_date(self.link.last_modified));
        head.show_version(self.link.version_id);
        self.link.user_metadata.write_for_oss(&mut head.headers);
        response
    }
}
