//! Finds out which operation a request asks for.
//!
//! The operation is determined by three things, in this order: the address (service, bucket or object), the
//! sub-resource (such as `?acl`) and the method. A write is refused if its query has a parameter that the operation
//! does not read.

use cairn_types::{BucketName, ObjectKey};
use http::Method;
use http::header::CONTENT_TYPE;

use super::parameters::RequestParameters;
use super::{
    AbortMultipartUpload, BucketConfiguration, BucketTarget, CompleteMultipartUpload, CopyObject, CreateBucket,
    CreateMultipartUpload, DeleteBucketConfiguration, DeleteObject, DeleteObjects, DocumentChecksums,
    GetBucketConfiguration, GetObjectAttributes, ListBuckets, ListMultipartUploads, ListObjectVersions, ListObjects,
    ListObjectsV2, ListParts, ListResourceTags, ObjectLockSetting, ObjectRead, ObjectTarget, Operation, PostObject,
    PreflightRequest, PutBucketAcl, PutBucketConfiguration, PutObject, PutObjectAcl, PutObjectDocument,
    PutObjectRetention, RenameObject, S3Request, UntagResource, UploadPart, UploadPartCopy, unread,
};
use crate::address::{Address, Addressing, Namespace, Resource, request_host};
use crate::cors::Preflight;
use crate::error::S3Error;
use crate::form::FormBoundary;
use crate::head::RequestHead;
use crate::header::{RequestHeaders, check_header_names, is_hoisted};
use crate::names::{OPERATIONS_SERVED, PARAMETERS_NOT_BUILT, PARAMETERS_READ, SUB_RESOURCES, has};
use crate::query::Query;

pub(super) fn parse(head: &RequestHead<'_>, addressing: &Addressing) -> Result<S3Request, S3Error> {
    let query = Query::parse(head.query)?;
    let headers = RequestHeaders::new(head.headers, &query)?;
    let request = RequestParameters { query: &query, headers: &headers };
    let ParsedOperation { operation, namespace, ignored_headers } = parse_operation(head, addressing, request)?;
    let payer = request.headers.nonempty("x-amz-request-payer")?;
    Ok(S3Request {
        operation,
        namespace,
        expected_bucket_owner: request.owner("x-amz-expected-bucket-owner")?,
        is_requester_paying: payer.is_some_and(|text| text.eq_ignore_ascii_case("requester")),
        ignored_headers,
    })
}

struct ParsedOperation {
    operation: Operation,
    namespace: Option<Namespace>,
    ignored_headers: Vec<String>,
}

fn parse_operation(
    head: &RequestHead<'_>,
    addressing: &Addressing,
    request: RequestParameters<'_>,
) -> Result<ParsedOperation, S3Error> {
    if let Some(rest) = control_path(head, request) {
        request_host(head)?;
        let operation = control_operation(head.method, &rest, request)?;
        return Ok(ParsedOperation { operation, namespace: None, ignored_headers: Vec::new() });
    }
    let Address { namespace, resource } = addressing.resolve(head)?;
    if *head.method == Method::OPTIONS {
        let operation = preflight_operation(resource, request)?;
        return Ok(ParsedOperation { operation, namespace, ignored_headers: Vec::new() });
    }
    let sub_resource = sub_resource(head.method, &resource, request.query)?;
    let ignored_headers = check_header_names(request.headers)?;
    let operation = match resource {
        Resource::Service => service_operation(head.method, sub_resource, request),
        Resource::Bucket(bucket) => bucket_operation(head.method, sub_resource, request, bucket),
        Resource::Object { bucket, key } => object_operation(head.method, sub_resource, request, bucket, key),
    }?;
    unread::refuse_unread_headers(&operation, request)?;
    Ok(ParsedOperation { operation, namespace, ignored_headers })
}

/// Returns the sub-resource that the query names: `acl` for `GET /b?acl`.
///
/// Unknown parameters are treated like this:
///
/// - `GET /b/k?v=1`, `GET /b?v=1`: ignored, as AWS does. Caches and web pages add such parameters.
/// - `GET /b?tomorrow`: refused. On a bucket or on `/`, a parameter without a value names a sub-resource. The
///   client wants that sub-resource, so a listing would be a wrong response.
/// - `DELETE /b/k?tomorrow`: refused, like every write with an unknown parameter. It must not delete `k`.
fn sub_resource<'q>(method: &Method, resource: &Resource, query: &'q Query) -> Result<Option<&'q str>, S3Error> {
    let is_read = matches!(*method, Method::GET | Method::HEAD);
    let is_object = matches!(resource, Resource::Object { .. });
    let mut found: Option<&str> = None;
    for (name, value) in query.iter().filter(|(name, _)| !is_hoisted(name)) {
        if has(SUB_RESOURCES, name) {
            if let Some(first) = found.replace(name) {
                let message = format!("Conflicting query string parameters: {first}, {name}");
                return Err(S3Error::invalid_argument("ResourceType", first, message));
            }
        } else if name == "x-id" {
            // SDKs send the name of their operation in `x-id`. Refuse an unsupported name, so that the request is not
            // mistaken for a different operation.
            if !has(OPERATIONS_SERVED, value) {
                return Err(S3Error::not_implemented_operation());
            }
        } else if !has(PARAMETERS_READ, name) {
            let is_ignored = is_read && (is_object || !value.is_empty()) && !has(PARAMETERS_NOT_BUILT, name);
            if !is_ignored {
                return Err(S3Error::not_implemented_operation());
            }
        }
    }
    Ok(found)
}

/// Refuses a write whose query has parameters other than the `known` ones.
fn refuse_parameters_except(request: RequestParameters<'_>, known: &[&str]) -> Result<(), S3Error> {
    for (name, _) in request.query.iter() {
        if name != "x-id" && !is_hoisted(name) && !known.contains(&name) {
            return Err(match name {
                "versionId" => {
                    S3Error::invalid_argument("versionId", "", "This operation does not accept a version-id.")
                }
                _ => S3Error::not_implemented_operation(),
            });
        }
    }
    Ok(())
}

fn service_operation(
    method: &Method,
    sub_resource: Option<&str>,
    request: RequestParameters<'_>,
) -> Result<Operation, S3Error> {
    match (method, sub_resource) {
        // Clients of STS and IAM may send their action in the query.
        (&Method::GET, None) if request.query.has("Action") => Err(S3Error::not_implemented_operation()),
        (&Method::GET, None) => ListBuckets::parse(request).map(Operation::ListBuckets),
        (&Method::POST, None) if is_form(request) => {
            refuse_parameters_except(request, &[])?;
            Ok(Operation::Sts)
        }
        (&Method::GET | &Method::HEAD | &Method::POST | &Method::PUT | &Method::DELETE, Some(_)) => {
            Err(S3Error::not_implemented_operation())
        }
        _ => Err(S3Error::method_not_allowed(method.as_str(), "SERVICE", "GET")),
    }
}

fn bucket_operation(
    method: &Method,
    sub_resource: Option<&str>,
    request: RequestParameters<'_>,
    bucket: BucketName,
) -> Result<Operation, S3Error> {
    match (method, sub_resource) {
        (&Method::GET, sub_resource) => read_bucket(sub_resource, request, bucket),
        (&Method::HEAD, None) => Ok(Operation::HeadBucket(BucketTarget { bucket })),
        (&Method::PUT, None) => {
            refuse_parameters_except(request, &[])?;
            CreateBucket::parse(request, bucket).map(Operation::CreateBucket)
        }
        (&Method::DELETE, None) => {
            refuse_parameters_except(request, &[])?;
            Ok(Operation::DeleteBucket(BucketTarget { bucket }))
        }
        (&Method::POST, Some("delete")) => {
            refuse_parameters_except(request, &["delete"])?;
            DeleteObjects::parse(request, bucket).map(Operation::DeleteObjects)
        }
        (&Method::POST, None) => {
            refuse_parameters_except(request, &[])?;
            let boundary =
                FormBoundary::of_content_type(request.headers.text(CONTENT_TYPE.as_str())?.unwrap_or_default())?;
            let boundary = boundary.ok_or_else(S3Error::not_implemented_operation)?;
            if DocumentChecksums::parse(request)? != DocumentChecksums::default() {
                return Err(S3Error::not_implemented_header("Content-MD5"));
            }
            Ok(Operation::PostObject(PostObject { bucket, boundary }))
        }
        (&Method::PUT | &Method::DELETE, Some(name)) => write_bucket(method, name, request, bucket),
        (&Method::POST | &Method::HEAD, _) => Err(S3Error::not_implemented_operation()),
        _ => Err(S3Error::method_not_allowed(method.as_str(), "BUCKET", "GET, HEAD, PUT, POST, DELETE")),
    }
}

fn read_bucket(
    sub_resource: Option<&str>,
    request: RequestParameters<'_>,
    bucket: BucketName,
) -> Result<Operation, S3Error> {
    match sub_resource {
        None => list_objects(request, bucket),
        Some("location") => Ok(Operation::GetBucketLocation(BucketTarget { bucket })),
        Some("acl") => Ok(Operation::GetBucketAcl(BucketTarget { bucket })),
        Some("versions") => ListObjectVersions::parse(request, bucket).map(Operation::ListObjectVersions),
        Some("uploads") => ListMultipartUploads::parse(request, bucket).map(Operation::ListMultipartUploads),
        Some(name) => {
            let kind = BucketConfiguration::from_name(name).ok_or_else(S3Error::not_implemented_operation)?;
            Ok(Operation::GetBucketConfiguration(GetBucketConfiguration::parse(request, bucket, kind)))
        }
    }
}

fn write_bucket(
    method: &Method,
    name: &str,
    request: RequestParameters<'_>,
    bucket: BucketName,
) -> Result<Operation, S3Error> {
    let is_put = *method == Method::PUT;
    if name == "acl" && is_put {
        refuse_parameters_except(request, &["acl"])?;
        return PutBucketAcl::parse(request, bucket).map(Operation::PutBucketAcl);
    }
    let kind = BucketConfiguration::from_name(name).ok_or_else(S3Error::not_implemented_operation)?;
    let operation_name = if is_put { kind.put_operation_name() } else { kind.delete_operation_name() };
    operation_name.ok_or_else(S3Error::not_implemented_operation)?;
    refuse_parameters_except(request, &[name, if kind.has_ids() { "id" } else { name }])?;
    if is_put {
        return PutBucketConfiguration::parse(request, bucket, kind).map(Operation::PutBucketConfiguration);
    }
    Ok(Operation::DeleteBucketConfiguration(DeleteBucketConfiguration::parse(request, bucket, kind)))
}

fn list_objects(request: RequestParameters<'_>, bucket: BucketName) -> Result<Operation, S3Error> {
    match request.query.get("list-type") {
        None => ListObjects::parse(request, bucket).map(Operation::ListObjects),
        Some("2") => ListObjectsV2::parse(request, bucket).map(Operation::ListObjectsV2),
        Some(other) => Err(S3Error::invalid_argument("list-type", other, "Invalid List Type specified in Request")),
    }
}

fn object_operation(
    method: &Method,
    sub_resource: Option<&str>,
    request: RequestParameters<'_>,
    bucket: BucketName,
    key: ObjectKey,
) -> Result<Operation, S3Error> {
    match (method, sub_resource) {
        (&Method::GET, sub_resource) => read_object(sub_resource, request, bucket, key),
        (&Method::HEAD, None) => ObjectRead::parse(request, bucket, key).map(Operation::HeadObject),
        (&Method::PUT, sub_resource) => write_object(sub_resource, request, bucket, key),
        (&Method::POST, Some("uploads")) => {
            refuse_parameters_except(request, &["uploads"])?;
            CreateMultipartUpload::parse(request, bucket, key).map(Operation::CreateMultipartUpload)
        }
        (&Method::POST, Some("uploadId")) => {
            refuse_parameters_except(request, &["uploadId"])?;
            CompleteMultipartUpload::parse(request, bucket, key).map(Operation::CompleteMultipartUpload)
        }
        (&Method::DELETE, None) => {
            refuse_parameters_except(request, &["versionId"])?;
            DeleteObject::parse(request, bucket, key).map(Operation::DeleteObject)
        }
        (&Method::DELETE, Some("uploadId")) => {
            refuse_parameters_except(request, &["uploadId"])?;
            Ok(Operation::AbortMultipartUpload(AbortMultipartUpload::parse(request, bucket, key)))
        }
        (&Method::DELETE, Some("tagging")) => {
            refuse_parameters_except(request, &["tagging", "versionId"])?;
            Ok(Operation::DeleteObjectTagging(ObjectTarget { bucket, key, version_id: request.version_id()? }))
        }
        (&Method::HEAD | &Method::POST | &Method::DELETE, Some(_)) => Err(S3Error::not_implemented_operation()),
        _ => Err(S3Error::method_not_allowed(method.as_str(), "OBJECT", "GET, HEAD, PUT, DELETE")),
    }
}

fn read_object(
    sub_resource: Option<&str>,
    request: RequestParameters<'_>,
    bucket: BucketName,
    key: ObjectKey,
) -> Result<Operation, S3Error> {
    match sub_resource {
        None => ObjectRead::parse(request, bucket, key).map(Operation::GetObject),
        Some("uploadId") => ListParts::parse(request, bucket, key).map(Operation::ListParts),
        Some("attributes") => GetObjectAttributes::parse(request, bucket, key).map(Operation::GetObjectAttributes),
        Some(name) => {
            let object = ObjectTarget { bucket, key, version_id: request.version_id()? };
            match (name, ObjectLockSetting::from_name(name)) {
                ("acl", _) => Ok(Operation::GetObjectAcl(object)),
                ("tagging", _) => Ok(Operation::GetObjectTagging(object)),
                (_, Some(kind)) => Ok(Operation::GetObjectLockSetting(object, kind)),
                (_, None) => Err(S3Error::not_implemented_operation()),
            }
        }
    }
}

fn write_object(
    sub_resource: Option<&str>,
    request: RequestParameters<'_>,
    bucket: BucketName,
    key: ObjectKey,
) -> Result<Operation, S3Error> {
    let is_copy = request.headers.has("x-amz-copy-source");
    match sub_resource {
        None => {
            if request.query.has("partNumber") {
                let message = "This operation needs both partNumber and uploadId";
                return Err(S3Error::invalid_argument("uploadId", "", message));
            }
            refuse_parameters_except(request, &[])?;
            if request.headers.has("x-amz-copy-source-range") {
                let message = "x-amz-copy-source-range is only for copies into a part";
                return Err(S3Error::invalid_argument("x-amz-copy-source-range", "", message));
            }
            if is_copy {
                CopyObject::parse(request, bucket, key).map(Operation::CopyObject)
            } else {
                PutObject::parse(request, bucket, key).map(Operation::PutObject)
            }
        }
        Some("uploadId") => {
            refuse_parameters_except(request, &["uploadId", "partNumber"])?;
            if is_copy {
                UploadPartCopy::parse(request, bucket, key).map(Operation::UploadPartCopy)
            } else {
                UploadPart::parse(request, bucket, key).map(Operation::UploadPart)
            }
        }
        Some("renameObject") => {
            refuse_parameters_except(request, &["renameObject"])?;
            RenameObject::parse(request, bucket, key).map(Operation::RenameObject)
        }
        Some(name @ ("acl" | "tagging" | "retention" | "legal-hold")) => {
            refuse_parameters_except(request, &[name, "versionId"])?;
            write_setting(name, request, ObjectTarget { bucket, key, version_id: request.version_id()? })
        }
        Some(_) => Err(S3Error::not_implemented_operation()),
    }
}

fn write_setting(name: &str, request: RequestParameters<'_>, object: ObjectTarget) -> Result<Operation, S3Error> {
    match name {
        "acl" => PutObjectAcl::parse(request, object).map(Operation::PutObjectAcl),
        "tagging" => PutObjectDocument::parse(request, object).map(Operation::PutObjectTagging),
        "retention" => PutObjectRetention::parse(request, object).map(Operation::PutObjectRetention),
        _ => PutObjectDocument::parse(request, object).map(Operation::PutObjectLegalHold),
    }
}

/// Returns the path after `/v20180820/` if the request is for S3's control API, a separate AWS API of which Cairn
/// serves only the tags of buckets.
fn control_path(head: &RequestHead<'_>, request: RequestParameters<'_>) -> Option<String> {
    if request.headers.has("x-amz-account-id") { ListResourceTags::control_path(head.path) } else { None }
}

fn control_operation(method: &Method, rest: &str, request: RequestParameters<'_>) -> Result<Operation, S3Error> {
    match *method {
        Method::GET => ListResourceTags::parse(rest).map(Operation::ListResourceTags),
        Method::POST => {
            refuse_parameters_except(request, &[])?;
            ListResourceTags::parse(rest).map(Operation::TagResource)
        }
        Method::DELETE => {
            refuse_parameters_except(request, &["tagKeys"])?;
            UntagResource::parse(rest, request).map(Operation::UntagResource)
        }
        _ => Err(S3Error::not_implemented_operation()),
    }
}

/// Parses a preflight request. The headers are validated first. The request must also name a bucket, because only
/// buckets have CORS rules.
fn preflight_operation(resource: Resource, request: RequestParameters<'_>) -> Result<Operation, S3Error> {
    let asked = Preflight::of_headers(request.headers)?;
    match resource {
        Resource::Service => Err(Preflight::without_bucket()),
        Resource::Bucket(bucket) | Resource::Object { bucket, .. } => {
            Ok(Operation::Preflight(PreflightRequest { bucket, asked }))
        }
    }
}

fn is_form(request: RequestParameters<'_>) -> bool {
    let kind = request.headers.all().get(CONTENT_TYPE).and_then(|value| value.to_str().ok()).unwrap_or("");
    let kind = kind.split(';').next().unwrap_or("").trim();
    kind.eq_ignore_ascii_case("application/x-www-form-urlencoded")
}

#[cfg(test)]
mod tests;
