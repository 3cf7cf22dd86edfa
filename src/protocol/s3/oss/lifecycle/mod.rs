//! OSS's `?lifecycle` document.
//!
//! Rules that arrive in OSS's spelling are stored in it, under a root of their own. So a client gets back every element
//! that it sent, also one without an effect such as `<IsAccessTime>false</IsAccessTime>`. Both spellings are read into
//! the same [`LifecycleConfiguration`].

mod read;
mod write;

use std::collections::BTreeSet;

use cairn_types::s3::StorageClass;

pub(super) use write::{respell, shown};

use crate::error::{S3Error, S3ErrorCode};
use crate::header::RequestHeaders;
use crate::lifecycle::{Conditions, LifecycleConfiguration, LifecycleRule, coldness};
use crate::replication::Switch;

const ROOT: &str = "LifecycleConfiguration";
const STORED_ROOT: &str = "OssLifecycle";
const STORED_MINIMUM: &str = "MinimumSize";

/// `x-oss-allow-same-action-overlap`: whether two rules may order the same action for one key.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Overlap {
    Allowed,
    Refused,
}

impl Overlap {
    pub(crate) fn read(headers: &RequestHeaders<'_>) -> Result<Self, S3Error> {
        const NAME: &str = "x-oss-allow-same-action-overlap";
        match headers.nonempty(NAME)?.map(str::to_ascii_lowercase).as_deref() {
            Some("true") => Ok(Self::Allowed),
            Some("false") | None => Ok(Self::Refused),
            Some(other) => Err(S3Error::invalid_argument(NAME, other, "The value must be true or false")),
        }
    }
}

/// Checks the body of `PutBucketLifecycle`, and returns the document to store.
pub(super) fn to_stored(
    body: &[u8],
    overlap: Overlap,
    bucket_class: StorageClass,
    replaced: Option<&LifecycleConfiguration>,
) -> Result<String, S3Error> {
    let root = read::elements(body)?;
    let mut configuration = read::configuration(&root)?;
    // OSS's document cannot name S3's smallest size. An edit must not start to archive the smaller objects.
    if let Some(old) = replaced.filter(|old| !moving_rules(old).is_disjoint(&moving_rules(&configuration))) {
        configuration.minimum_size = old.minimum_size;
    }
    refuse_moves_out_of_archive(&configuration.rules, bucket_class)?;
    if overlap == Overlap::Refused {
        refuse_overlap(&configuration.rules)?;
    }
    write::stored(&root, &configuration)
}

/// Returns whether a stored document is a result of [`to_stored`].
pub(crate) fn is_stored(document: &[u8]) -> bool {
    document.strip_prefix(b"<").is_some_and(|rest| rest.starts_with(STORED_ROOT.as_bytes()))
}

pub(crate) fn from_stored(document: &[u8]) -> Result<LifecycleConfiguration, S3Error> {
    read::configuration(&read::stored_elements(document)?)
}

/// Returns the ids of the rules that have a transition.
fn moving_rules(configuration: &LifecycleConfiguration) -> BTreeSet<&str> {
    let moves = |rule: &&LifecycleRule| !rule.transitions.is_empty() || !rule.noncurrent_transitions.is_empty();
    configuration.rules.iter().filter(moves).map(|rule| rule.id.as_str()).collect()
}

fn refuse_moves_out_of_archive(rules: &[LifecycleRule], bucket_class: StorageClass) -> Result<(), S3Error> {
    let is_backwards = |class| coldness(class) <= coldness(bucket_class);
    let moves_backwards = |rule: &&LifecycleRule| {
        rule.transitions.iter().any(|step| is_backwards(step.class))
            || rule.noncurrent_transitions.iter().any(|step| is_backwards(step.class))
    };
    match rules.iter().find(moves_backwards) {
        Some(rule) if coldness(bucket_class) >= coldness(StorageClass::Glacier) => {
            let message = "In an archive bucket, a transition must name a class that is colder than the bucket's";
            Err(S3Error::invalid_argument("ID", rule.id.as_str(), message))
        }
        Some(_) | None => Ok(()),
    }
}

/// Refuses two enabled rules with a common action, if one prefix lies inside the other and all other conditions agree.
fn refuse_overlap(rules: &[LifecycleRule]) -> Result<(), S3Error> {
    type HasAction = fn(&LifecycleRule) -> bool;
    let actions: [(&str, HasAction); 5] = [
        ("Expiration", |rule| rule.expiration.is_some()),
        ("Transition", |rule| !rule.transitions.is_empty()),
        ("AbortMultipartUpload", |rule| rule.abort.is_some()),
        ("NoncurrentVersionExpiration", |rule| rule.noncurrent_expiration.is_some()),
        ("NoncurrentVersionTransition", |rule| !rule.noncurrent_transitions.is_empty()),
    ];
    for (action, has_action) in actions {
        let mut scopes: Vec<(Conditions, String, &str)> = Vec::new();
        for rule in rules.iter().filter(|rule| rule.status == Switch::Enabled && has_action(rule)) {
            let mut conditions = rule.scope.conditions().unwrap_or_default();
            let prefix = conditions.prefix.take().unwrap_or_default();
            conditions.tags.sort();
            scopes.push((conditions, prefix, &rule.id));
        }
        // After sorting, it is enough to compare neighbours.
        scopes.sort();
        for ((conditions, short, first), (others, long, second)) in scopes.iter().zip(scopes.iter().skip(1)) {
            if conditions == others && long.starts_with(short) {
                let message = format!(
                    "Overlap for same action type {action} in the rules {first:?} and {second:?}. To allow it, send \
                     x-oss-allow-same-action-overlap: true."
                );
                return Err(S3Error::with_message(S3ErrorCode::InvalidRequest, message));
            }
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use cairn_types::UnixMillis;

    use super::{LifecycleConfiguration, Overlap, StorageClass, to_stored};
    use crate::lifecycle::{Content, Lifecycle, Standing, Subject};

    const STORED: &str = "<OssLifecycle><Rule><ID>rule-1</ID><Prefix></Prefix><Status>Enabled</Status><Expiration>\
        <CreatedBeforeDate>1970-01-03T00:00:00.000Z</CreatedBeforeDate>\
        <ExpiredObjectDeleteMarker>false</ExpiredObjectDeleteMarker></Expiration></Rule></OssLifecycle>";

    #[test]
    fn the_stored_document_keeps_its_bytes() {
        let sent = "<LifecycleConfiguration><Rule><Status>Enabled</Status><Expiration>\
            <CreatedBeforeDate>1970-01-03T00:00:00Z</CreatedBeforeDate>\
            <ExpiredObjectDeleteMarker>False</ExpiredObjectDeleteMarker></Expiration></Rule></LifecycleConfiguration>";
        assert_eq!(to_stored(sent.as_bytes(), Overlap::Refused, StorageClass::Standard, None).as_deref(), Ok(STORED));
    }

    #[test]
    fn an_inherited_minimum_size_keeps_its_bytes() {
        let rule = "<Rule><ID>a</ID><Prefix></Prefix><Status>Enabled</Status>\
            <Transition><Days>1</Days><StorageClass>IA</StorageClass></Transition></Rule>";
        let stored = format!("<OssLifecycle>{rule}<MinimumSize>all_storage_classes_128K</MinimumSize></OssLifecycle>");
        let old = LifecycleConfiguration::from_stored(stored.as_bytes()).expect("valid rules");
        let sent = format!("<LifecycleConfiguration>{rule}</LifecycleConfiguration>");
        assert_eq!(to_stored(sent.as_bytes(), Overlap::Refused, StorageClass::Standard, Some(&old)), Ok(stored));
    }

    #[test]
    fn an_object_written_at_the_date_itself_is_not_created_before_it() {
        let rules = Lifecycle::new(&LifecycleConfiguration::from_stored(STORED.as_bytes()).expect("valid rules"));
        let content = Some(Content {
            size: 1,
            class: StorageClass::Standard,
            tags: &[],
            layout: crate::lifecycle::Layout::Plain,
        });
        let expiry = |since| {
            let subject = Subject { key: "k", standing: Standing::Current, since: UnixMillis(since), content };
            rules.notice(&subject).map(|notice| notice.date.0)
        };
        assert_eq!([5, 172_799_999, 172_800_000].map(expiry), [Some(86_400_000), Some(172_800_000), None]);
    }
}
