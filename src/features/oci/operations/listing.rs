//! Lists objects and their versions.

use cairn_dialects::{Answer, Call, Refusal};
use cairn_s3::operation::{ListObjectVersions, ListObjectsV2, ListObjectsV2Output, VersionEntry, VersionListEntry};
use cairn_s3::response::{ListEntry, ObjectEntry, ObjectType};
use cairn_s3::{S3Error, S3ErrorCode};
use cairn_types::{BucketName, KEY_BYTES_MAX, VersionId};
use http::Method;
use serde::Serialize;

use crate::request::{Request, page_token};
use crate::spelling::{Tier, json_answer, md5_of, page_answer};

const PARAMETERS: [&str; 8] = ["page", "prefix", "start", "startAfter", "end", "limit", "delimiter", "fields"];

const FIELDS: [&str; 8] =
    ["name", "size", "etag", "md5", "timeCreated", "timeModified", "storageTier", "archivalState"];

/// The optional fields of an entry that a request asks for.
struct Fields {
    size: bool,
    etag: bool,
    md5: bool,
    time_created: bool,
    time_modified: bool,
    storage_tier: bool,
    archival_state: bool,
}

#[derive(Default, Serialize)]
#[serde(rename_all = "camelCase")]
struct Summary<'a> {
    name: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    size: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    etag: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    md5: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    time_created: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    time_modified: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    storage_tier: Option<Tier>,
    #[serde(skip_serializing_if = "Option::is_none")]
    archival_state: Option<&'static str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    version_id: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    is_delete_marker: Option<bool>,
}

impl Fields {
    fn of(request: &Request<'_>) -> Self {
        Self {
            size: request.asks_for("size"),
            etag: request.asks_for("etag"),
            md5: request.asks_for("md5"),
            time_created: request.asks_for("timeCreated"),
            time_modified: request.asks_for("timeModified"),
            storage_tier: request.asks_for("storageTier"),
            archival_state: request.asks_for("archivalState"),
        }
    }

    fn summary<'a>(&self, object: &'a ObjectEntry) -> Summary<'a> {
        let tier = Tier::of(object.storage_class);
        let has_md5 = self.md5 && !matches!(object.object_type, ObjectType::Appendable | ObjectType::Symlink);
        Summary {
            name: &object.key,
            size: self.size.then_some(object.size),
            etag: self.etag.then(|| object.etag.as_str()),
            md5: has_md5.then(|| md5_of(&object.etag)).flatten(),
            time_created: self.time_created.then(|| object.last_modified.to_string()),
            time_modified: self.time_modified.then(|| object.last_modified.to_string()),
            storage_tier: self.storage_tier.then_some(tier),
            archival_state: tier.archival_state(object.restore).filter(|_| self.archival_state),
            ..Summary::default()
        }
    }

    fn version<'a>(&self, entry: &'a VersionEntry) -> Summary<'a> {
        let (summary, id, time) = match entry {
            VersionEntry::Object { version_id, object, .. } => (self.summary(object), version_id, object.last_modified),
            VersionEntry::DeleteMarker { version_id, key, last_modified, .. } => {
                (Summary { name: key, ..Summary::default() }, version_id, *last_modified)
            }
        };
        Summary {
            time_created: self.time_created.then(|| time.to_string()),
            time_modified: Some(time.to_string()),
            version_id: Some(id.to_string()),
            is_delete_marker: Some(matches!(entry, VersionEntry::DeleteMarker { .. })),
            ..summary
        }
    }
}

#[derive(Default, Serialize)]
#[serde(rename_all = "camelCase")]
struct ObjectPage<'a> {
    objects: Vec<Summary<'a>>,
    prefixes: Vec<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    next_start_with: Option<String>,
}

#[derive(Default, Serialize)]
struct VersionPage<'a> {
    items: Vec<Summary<'a>>,
    prefixes: Vec<&'a str>,
}

/// `prefix` replaces the request's own, because a link can narrow it.
pub(crate) async fn objects(
    request: &Request<'_>,
    bucket: &BucketName,
    prefix: Option<&str>,
) -> Result<Answer, Refusal> {
    request.takes_parameters(&PARAMETERS[1..])?;
    request.takes_fields(&FIELDS)?;
    request.takes_headers(&[])?;
    let call = list_call(request, bucket, prefix).parameter("list-type", "2");
    let limit = request.limit()?;
    let after = first_marker(request, bucket, prefix, Listed::Objects).await?;
    let listed = page_of_objects(request, call.clone(), after, limit).await?;
    let fields = Fields::of(request);
    let mut page = ObjectPage::default();
    for entry in &listed.entries {
        match entry {
            ListEntry::Object(object) if is_before_end(request, &object.key) => {
                page.objects.push(fields.summary(object))
            }
            ListEntry::CommonPrefix(prefix) if is_before_end(request, prefix) => page.prefixes.push(prefix),
            ListEntry::Object(_) | ListEntry::CommonPrefix(_) => return Ok(json_answer(&page)),
        }
    }
    // OCI names the first entry of the next page, which S3's listing does not tell.
    if let Some(last) = last_passed(&listed) {
        let next = page_of_objects(request, call, Some(last), 1).await?;
        let first = next.entries.first().map(|entry| entry.position().as_str().to_owned());
        let name = first.or_else(|| Some(last_passed(&next)? + "\u{1}"));
        page.next_start_with = name.filter(|name| is_before_end(request, name));
    }
    Ok(json_answer(&page))
}

async fn page_of_objects(
    request: &Request<'_>,
    call: Call,
    after: Option<String>,
    limit: u32,
) -> Result<ListObjectsV2Output, S3Error> {
    let call = call.parameter("max-keys", &limit.to_string());
    Ok(request.session.run_with(call, |list: &mut ListObjectsV2| list.start_after = after).await?.output)
}

/// Returns the name after which a truncated listing goes on.
fn last_passed(page: &ListObjectsV2Output) -> Option<String> {
    let last = page.resume.clone().or_else(|| page.entries.last().map(ListEntry::position));
    last.filter(|_| page.is_truncated).map(|last| last.as_str().to_owned())
}

pub(super) async fn versions(request: &Request<'_>, bucket: &BucketName) -> Result<Answer, Refusal> {
    request.takes_parameters(&PARAMETERS)?;
    request.takes_fields(&FIELDS)?;
    request.takes_headers(&[])?;
    let call = list_call(request, bucket, request.parameter("prefix"))
        .parameter("versions", "")
        .parameter("max-keys", &request.limit()?.to_string());
    let (name, id) = match request.page()? {
        Some(page) => page,
        None => {
            let after = first_marker(request, bucket, request.parameter("prefix"), Listed::Versions).await?;
            (after.unwrap_or_default(), String::new())
        }
    };
    let amend = |list: &mut ListObjectVersions| {
        list.key_marker = name;
        list.version_id_marker = Some(id).filter(|id| !id.is_empty()).and_then(|id| VersionId::parse_any(&id));
    };
    let listed = request.session.run_with(call, amend).await?.output;
    let fields = Fields::of(request);
    let mut page = VersionPage::default();
    for entry in &listed.entries {
        match entry {
            VersionListEntry::Version(version) => page.items.push(fields.version(version)),
            VersionListEntry::CommonPrefix(prefix) => page.prefixes.push(prefix),
        }
    }
    let last = match (listed.entries.last(), page.items.last()) {
        (Some(VersionListEntry::CommonPrefix(prefix)), _) => Some((prefix.as_str(), None)),
        (_, Some(item)) => {
            Some((item.name, listed.next_id.as_ref().map(VersionId::to_string).or_else(|| item.version_id.clone())))
        }
        (_, None) => listed.passed.as_ref().map(|passed| (passed.as_str(), None)),
    };
    let last = last.filter(|(name, _)| listed.is_truncated && is_before_end(request, name));
    page.items.retain(|item| is_before_end(request, item.name));
    page.prefixes.retain(|prefix| is_before_end(request, prefix));
    Ok(page_answer(&page, last.map(|(name, id)| page_token(name, id.as_deref()))))
}

fn list_call(request: &Request<'_>, bucket: &BucketName, prefix: Option<&str>) -> Call {
    Call::on_bucket(Method::GET, bucket)
        .optional_parameter("prefix", prefix)
        .optional_parameter("delimiter", request.parameter("delimiter"))
        .header("x-amz-optional-object-attributes", "RestoreStatus")
}

fn is_before_end(request: &Request<'_>, name: &str) -> bool {
    request.parameter("end").is_none_or(|end| name < end)
}

#[derive(Clone, Copy)]
enum Listed {
    Objects,
    Versions,
}

/// Combines `start` and `startAfter` into S3's marker, which is exclusive.
///
/// S3 skips the folder `logs/` if the marker is `logs/b`. OCI lists that folder if it has a later name: `logs/c`.
/// The marker then moves in front of the folder.
async fn first_marker(
    request: &Request<'_>,
    bucket: &BucketName,
    prefix: Option<&str>,
    listed: Listed,
) -> Result<Option<String>, S3Error> {
    let start = request.parameter("start").map(|name| (just_before(name), name));
    let start_after = request.parameter("startAfter").map(|name| (name.to_owned(), name));
    let Some((marker, name)) = start.max(start_after) else { return Ok(None) };
    let folder = request.parameter("delimiter").and_then(|delimiter| {
        let (_, below) = name.strip_prefix(prefix.unwrap_or_default())?.split_once(delimiter)?;
        // A client that pages with `startAfter` names the last folder itself, and must not get it again.
        name.strip_suffix(below).filter(|_| !below.is_empty())
    });
    let Some(folder) = folder else { return Ok(Some(marker)) };
    let is_listed = match Box::pin(has_name_after(request, bucket, folder, marker.clone(), listed)).await {
        // The answer must not reveal the names in a folder that the caller may not list.
        Err(error) if error.code == S3ErrorCode::AccessDenied => true,
        found => found?,
    };
    Ok(Some(if is_listed { just_before(folder) } else { marker }))
}

/// Returns whether `folder` has a name between `marker` and the request's end. A search that stops early, among many
/// delete markers, counts as a find.
async fn has_name_after(
    request: &Request<'_>,
    bucket: &BucketName,
    folder: &str,
    marker: String,
    listed: Listed,
) -> Result<bool, S3Error> {
    let call = Call::on_bucket(Method::GET, bucket).parameter("prefix", folder);
    match listed {
        Listed::Objects => {
            let page = page_of_objects(request, call.parameter("list-type", "2"), Some(marker), 1).await?;
            Ok(page
                .entries
                .first()
                .map_or(page.is_truncated, |first| is_before_end(request, first.position().as_str())))
        }
        Listed::Versions => {
            let call = call.parameter("versions", "").parameter("max-keys", "1");
            let amend = |list: &mut ListObjectVersions| list.key_marker = marker;
            let page = request.session.run_with(call, amend).await?.output;
            Ok(match page.entries.first() {
                Some(VersionListEntry::Version(VersionEntry::Object { object, .. })) => {
                    is_before_end(request, &object.key)
                }
                Some(VersionListEntry::Version(VersionEntry::DeleteMarker { key, .. })) => is_before_end(request, key),
                Some(VersionListEntry::CommonPrefix(_)) | None => page.is_truncated,
            })
        }
    }
}

/// Returns the greatest possible name below `name`. For `ab`, that is `aa` and then the highest characters that fit.
fn just_before(name: &str) -> String {
    let mut before = name.to_owned();
    let lower = before.pop().and_then(|last| ('\u{1}'..last).next_back());
    let Some(lower) = lower else { return before };
    before.push(lower);
    for highest in [char::MAX, '\u{ffff}', '\u{7ff}', '\u{7f}'] {
        while before.len() + highest.len_utf8() <= KEY_BYTES_MAX {
            before.push(highest);
        }
    }
    before
}

#[cfg(test)]
mod tests {
    use cairn_types::KEY_BYTES_MAX;

    use super::just_before;

    #[test]
    fn no_name_lies_between_a_start_and_its_marker() {
        let high = format!("aa{}", char::MAX.to_string().repeat(255));
        let names = ["a", "a\u{1}", "a\u{2}", "a/", "a/b", "aa", "aaz", &high, "ab", "\u{d7ff}x", "\u{e000}"];
        for start in names {
            let marker = just_before(start);
            assert!(marker.len() <= KEY_BYTES_MAX);
            for name in names {
                assert_eq!(name > marker.as_str(), name >= start, "{name:?} from {start:?}");
            }
        }
    }
}
