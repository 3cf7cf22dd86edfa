//! COPY, PUT with `X-Copy-From`, and POST, which is a copy of an object onto itself.

use cairn_dialects::{Answer, Call, Refusal, Tenant};
use cairn_s3::header::{UserMetadata, format_http_date};
use cairn_s3::large_object::LargeObject;
use cairn_s3::operation::{CopyMetadata, CopyObject, CopyObjectOutput, SelfCopy};
use cairn_types::VersionId;
use http::header::{CONTENT_LENGTH, IF_NONE_MATCH};
use http::request::Parts;
use http::{Method, StatusCode};

use super::read::{Manifests, Reading};
use super::write::{dynamic_manifest, guessed_type};
use super::{STORED_HEADERS, manifest, show_version, shown_etag};
use crate::errors::{for_other_account, malformed};
use crate::metadata;
use crate::request::{Request, decode, header};
use crate::route::{ObjectPath, Resource, Target};

/// Conditions of a copy that are about its source, and their names in S3.
const SOURCE_CONDITIONS: [(&str, &str); 3] = [
    ("if-match", "x-amz-copy-source-if-match"),
    ("if-modified-since", "x-amz-copy-source-if-modified-since"),
    ("if-unmodified-since", "x-amz-copy-source-if-unmodified-since"),
];

pub(crate) struct CopyEnds {
    pub(crate) source_account: String,
    pub(crate) source: ObjectPath,
    pub(crate) destination_account: String,
    pub(crate) destination: ObjectPath,
}

impl CopyEnds {
    /// Returns `None` if the request is no copy.
    pub(crate) fn of(head: &Parts, target: &Target) -> Result<Option<Self>, Refusal> {
        let Resource::Object(named) = &target.resource else { return Ok(None) };
        let own = || (target.account.clone(), named.clone());
        let ((source_account, source), (destination_account, destination)) = match head.method.as_str() {
            "COPY" => (own(), other_end(head, target, ["destination-account", "destination"])?),
            "PUT" if head.headers.contains_key("x-copy-from") => {
                (other_end(head, target, ["x-copy-from-account", "x-copy-from"])?, own())
            }
            _ => return Ok(None),
        };
        Ok(Some(Self { source_account, source, destination_account, destination }))
    }
}

/// Reads the end of a copy that two headers name.
fn other_end(head: &Parts, target: &Target, [account, path]: [&str; 2]) -> Result<(String, ObjectPath), Refusal> {
    let wrong = || malformed(format!("The header {path} must be of the form <container name>/<object name>"));
    let decoded = header(&head.headers, path)?.and_then(decode).ok_or_else(wrong)?;
    let Resource::Object(object) = Resource::parse(decoded.strip_prefix('/').unwrap_or(&decoded))? else {
        return Err(wrong());
    };
    let account = match header(&head.headers, account)? {
        None => target.account.clone(),
        Some(name) => {
            decode(name).filter(|name| !name.contains('/')).ok_or_else(|| malformed("Bad account name"))?.into()
        }
    };
    Ok((account, object))
}

/// Copies an object of the account `owner`.
pub(crate) async fn copy(request: &Request<'_>, owner: &Tenant, ends: &CopyEnds) -> Result<Answer, Refusal> {
    if request.headers().get(CONTENT_LENGTH).is_some_and(|length| length != "0") {
        return Err(Refusal::bad_request("Copy requests require a zero byte body"));
    }
    if let Some(name) = ["range", "x-object-manifest"].iter().find(|name| request.headers().contains_key(**name)) {
        return Err(Refusal::not_implemented(&format!("A copy with the header {name}")));
    }
    if request.query.has("part-number") {
        return Err(Refusal::not_implemented("A copy with the parameter part-number"));
    }
    let is_of_manifest = request.query.get("multipart-manifest") == Some("get");
    if is_of_manifest && *owner != *request.session.tenant {
        return Err(Refusal::not_implemented("A copy of a manifest to another account"));
    }
    let of_manifest = if is_of_manifest { manifest::copy(request, ends).await? } else { None };
    let mut answer = match of_manifest {
        Some(answer) => answer,
        None => copy_bytes(request, owner, ends).await?,
    };
    answer.set("x-copied-from", ends.source.to_string()).set("x-copied-from-account", &ends.source_account);
    Ok(answer)
}

async fn copy_bytes(request: &Request<'_>, owner: &Tenant, ends: &CopyEnds) -> Result<Answer, Refusal> {
    let unknown = || Refusal::bad_request("version-id is not the id of a version.");
    let version = request.query.nonempty("version-id").map(|id| VersionId::parse_any(id).ok_or_else(unknown));
    let mut call = copy_call(request, &ends.destination)?
        .copy_of(owner, &ends.source.container, &ends.source.key, version.transpose()?.as_ref())
        .same_headers(request.headers(), &[IF_NONE_MATCH]);
    for (name, name_in_s3) in SOURCE_CONDITIONS {
        if let Some(value) = request.header(name)? {
            call = call.header(name_in_s3, value);
        }
    }
    let kept = if request.is_header_true("x-fresh-metadata")? { Kept::OnlyType } else { Kept::AllMetadata };
    let is_of_other_account = request.session.sender.identity().is_some_and(|own| own.account_id() != owner.number);
    // Users copy a large object onto itself to join its segments, and then delete these.
    let is_joined = ends.source == ends.destination
        && *owner == *request.session.tenant
        && Reading::of(request, &ends.source).head(&request.session).await?.facts.large.is_some();
    let output = run(request, call, kept, if is_joined { SelfCopy::Rewrites } else { SelfCopy::Updates }).await;
    let output = if is_of_other_account { output.map_err(for_other_account)? } else { output? };
    let mut answer = Answer::empty(StatusCode::CREATED);
    answer.set("etag", shown_etag(&output.etag)).set("last-modified", format_http_date(output.last_modified));
    show_version(&mut answer, output.version_id.as_ref());
    Ok(answer)
}

/// Replaces the metadata of an object. The bytes, the ETag and the settings of other dialects stay.
pub(super) async fn update(request: &Request<'_>, path: &ObjectPath) -> Result<Answer, Refusal> {
    if let Some(header) = request.header("x-object-manifest")? {
        let (container, prefix) = dynamic_manifest(header)?;
        let found = Reading { path, version: None, manifests: Manifests::Keep }.head(&request.session).await?;
        if found.facts.large != Some(LargeObject::Dynamic { container, prefix }) {
            return Err(Refusal::not_implemented("A POST that changes X-Object-Manifest"));
        }
    }
    let call = copy_call(request, path)?.copy_of(&request.session.tenant, &path.container, &path.key, None);
    let output = run(request, call, Kept::OnlyType, SelfCopy::Updates).await?;
    let mut answer = Answer::empty(StatusCode::ACCEPTED);
    show_version(&mut answer, output.version_id.as_ref());
    Ok(answer)
}

/// The source's metadata that a copy keeps where the request names none.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Kept {
    AllMetadata,
    OnlyType,
}

fn copy_call(request: &Request<'_>, destination: &ObjectPath) -> Result<Call, Refusal> {
    let call = Call::on_object(Method::PUT, &destination.container, &destination.key)
        .same_headers(request.headers(), &STORED_HEADERS)
        .header("x-amz-metadata-directive", "REPLACE");
    let is_guessed = request.is_header_true("x-detect-content-type")?;
    Ok(if is_guessed { call.header("content-type", guessed_type(&destination.key)) } else { call })
}

async fn run(
    request: &Request<'_>,
    call: Call,
    kept: Kept,
    onto_itself: SelfCopy,
) -> Result<CopyObjectOutput, Refusal> {
    let sent = metadata::of_object(request.headers())?;
    let copied = request.session.run_with(call, |copy: &mut CopyObject| {
        let CopyMetadata::Replace { headers, .. } = copy.metadata.clone() else {
            unreachable!("the call has the directive REPLACE")
        };
        copy.metadata = match kept {
            Kept::AllMetadata => CopyMetadata::Merge { headers, user_metadata: sent },
            Kept::OnlyType => CopyMetadata::Replace { headers, user_metadata: without_empty(sent) },
        };
        copy.keeps_type = true;
        copy.onto_itself = onto_itself;
        copy.source_conditions.ignores_part_count = true;
    });
    Ok(copied.await?.output)
}

/// Clients remove an item by sending it without a value.
pub(super) fn without_empty(metadata: UserMetadata) -> UserMetadata {
    UserMetadata::from_pairs(metadata.into_pairs().into_iter().filter(|(_, value)| !value.is_empty()).collect())
}
