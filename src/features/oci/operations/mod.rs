//! The operations. Each function first names the parameters and headers that it takes, and then makes its calls.

mod actions;
mod bucket;
mod bucket_list;
mod copy;
mod lifecycle;
pub(crate) mod listing;
mod namespace;
pub(crate) mod object;
mod object_headers;
pub(crate) mod upload;
mod upload_condition;
mod upload_list;
mod work_request;

use cairn_dialects::{Answer, Refusal};
use cairn_types::{BucketName, ObjectKey};
use futures::future::BoxFuture;

use crate::links;
use crate::request::Request;
use crate::route::{OnAccount, OnBucket, OnObject, Target};

type Answering<'a> = BoxFuture<'a, Result<Answer, Refusal>>;

/// The object in the path of a request.
#[derive(Clone, Copy)]
pub(crate) struct Object<'a> {
    pub(crate) bucket: &'a BucketName,
    pub(crate) key: &'a ObjectKey,
}

impl Object<'_> {
    fn call(self, method: http::Method) -> cairn_dialects::Call {
        cairn_dialects::Call::on_object(method, self.bucket, self.key)
    }
}

/// Serves a request that does not come through a link.
pub(crate) fn run<'a>(request: &'a Request<'_>, target: &'a Target<'_>) -> Answering<'a> {
    match target {
        Target::Account(operation) => on_account(request, *operation),
        Target::Bucket(bucket, operation) => on_bucket(request, bucket, *operation),
        Target::Object(bucket, key, operation) => on_object(request, Object { bucket, key }, *operation),
    }
}

fn on_account<'a>(request: &'a Request<'_>, operation: OnAccount<'a>) -> Answering<'a> {
    match operation {
        OnAccount::GetNamespace => Box::pin(async { namespace::name(request) }),
        OnAccount::GetDefaults => Box::pin(namespace::defaults(request)),
        OnAccount::UpdateDefaults => Box::pin(namespace::update_defaults(request)),
        OnAccount::ListBuckets => Box::pin(bucket_list::list(request)),
        OnAccount::CreateBucket => Box::pin(bucket::create(request)),
        OnAccount::GetWorkRequest(id) => Box::pin(async { work_request::get(request, id) }),
        OnAccount::ListWorkEntries(id) => Box::pin(async { work_request::list_entries(request, id) }),
        OnAccount::CancelWorkRequest(id) => Box::pin(async { work_request::cancel(request, id) }),
    }
}

fn on_bucket<'a>(request: &'a Request<'_>, name: &'a BucketName, operation: OnBucket<'a>) -> Answering<'a> {
    match operation {
        OnBucket::Get => Box::pin(bucket::get(request, name)),
        OnBucket::Update => Box::pin(bucket::update(request, name)),
        OnBucket::Delete => Box::pin(bucket::delete(request, name)),
        OnBucket::ListObjects => Box::pin(listing::objects(request, name, request.parameter("prefix"))),
        OnBucket::ListVersions => Box::pin(listing::versions(request, name)),
        OnBucket::ListUploads => Box::pin(upload_list::uploads(request, name)),
        OnBucket::CreateUpload => Box::pin(upload::create(request, name)),
        OnBucket::Rename => Box::pin(actions::rename(request, name)),
        OnBucket::Copy => Box::pin(copy::copy(request, name)),
        OnBucket::Restore => Box::pin(actions::restore(request, name)),
        OnBucket::ChangeTier => Box::pin(copy::change_tier(request, name)),
        OnBucket::DeleteObjects => Box::pin(actions::delete_objects(request, name)),
        OnBucket::GetLifecycle => Box::pin(lifecycle::get(request, name)),
        OnBucket::PutLifecycle => Box::pin(lifecycle::put(request, name)),
        OnBucket::DeleteLifecycle => Box::pin(lifecycle::delete(request, name)),
        OnBucket::ListReplicationPolicies => Box::pin(bucket::replication_policies(request, name)),
        OnBucket::CreateLink => Box::pin(links::create(request, name)),
        OnBucket::ListLinks => Box::pin(links::list(request, name)),
        OnBucket::GetLink(id) => Box::pin(links::get(request, name, id)),
        OnBucket::DeleteLink(id) => Box::pin(links::revoke(request, name, id)),
    }
}

fn on_object<'a>(request: &'a Request<'_>, object: Object<'a>, operation: OnObject<'a>) -> Answering<'a> {
    match operation {
        OnObject::Get => Box::pin(object::get(request, object)),
        OnObject::Head => Box::pin(object::head(request, object)),
        OnObject::Put => Box::pin(object::put(request, object)),
        OnObject::Delete => Box::pin(object::delete(request, object)),
        OnObject::UploadPart => Box::pin(upload::part(request, object)),
        OnObject::ListParts => Box::pin(upload_list::parts(request, object)),
        OnObject::Commit => Box::pin(upload::commit(request, object)),
        OnObject::Abort => Box::pin(upload::abort(request, object)),
        OnObject::BeginThroughLink
        | OnObject::PartThroughLink { .. }
        | OnObject::CommitThroughLink { .. }
        | OnObject::AbortThroughLink { .. } => unreachable!("only a path with a secret has these routes"),
    }
}
