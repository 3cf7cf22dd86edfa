//! `cairn admin lifecycle preview`: counts what rules would do to a bucket, and changes nothing.
//!
//! One call reads a bounded part of the bucket and keeps no state. The caller adds up the answers.

use std::collections::BTreeMap;
use std::io::Read;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use cairn_catalog::format::LIFECYCLE_FORMAT;
use cairn_catalog::query::{FindBucket, ListPosition, VersionCursor};
use cairn_catalog::reply::Refusal;
use cairn_catalog::rows::VersioningMode;
use cairn_metadata::MetadataError;
use cairn_model::Model;
use cairn_model::admin::{AdminError, Administrator, Entity, Perform};
use cairn_runtime::{Clock, boxed};
use cairn_s3::S3ErrorCode;
use cairn_s3::lifecycle::{Action, Lifecycle, LifecycleConfiguration, Step};
use cairn_types::record::{Record, record};
use cairn_types::{BucketId, ConfigVersion, ObjectKey, UnixMillis};
use flate2::Compression;
use flate2::read::{GzDecoder, GzEncoder};
use serde::{Deserialize, Serialize};

use crate::aftermath::Aftermath;
use crate::limits::{COLLECTED_KEYS_MAX, PAGES_PER_PREVIEW_CALL, PREVIEWED_KEYS_MAX, PREVIEWED_RULES_BYTES_MAX, TURN};
use crate::pages::Pages;
use crate::progress::Stage;
use crate::ruled_bucket::RuledBucket;
use crate::turn::Loaded;

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PreviewLifecycle {
    /// `NAME` or `NAMESPACE:NAME`.
    pub bucket: String,
    /// Rules to try instead of the bucket's own: XML or awscli's JSON, compressed with gzip, in Base64.
    pub rules: Option<String>,
    /// The time for which actions are counted, in milliseconds since 1970. The default is now.
    pub at: Option<u64>,
    /// The `next` of the previous answer.
    pub after: Option<String>,
}

#[derive(Serialize, Deserialize)]
pub struct LifecyclePreview {
    /// The time for which actions were counted, in milliseconds since 1970.
    pub at: u64,
    /// Number of versions, delete markers and uploads that were read.
    pub examined: u64,
    /// All rules, in the order of the document.
    pub rules: Vec<PreviewedRule>,
    /// Set if the bucket has more to read.
    pub next: Option<String>,
}

#[derive(Serialize, Deserialize)]
pub struct PreviewedRule {
    pub id: String,
    /// By action: `remove`, `hide` (behind a delete marker), `abort`, `move to CLASS`, or `held`.
    pub actions: BTreeMap<String, PreviewedAction>,
}

#[derive(Serialize, Deserialize, Default)]
pub struct PreviewedAction {
    pub count: u64,
    /// Size of the versions, or of the uploaded parts.
    pub bytes: u64,
    pub first_keys: Vec<String>,
}

record! {
    /// The place at which the next call goes on.
    pub struct Continuation without unknown {
        1 => pub bucket: BucketId,
        2 => pub config_version: ConfigVersion,
        3 => pub stage: Stage,
        4 => pub null_marker: Option<NullMarker>,
    }
}

record! {
    /// The last null marker that a rule would write. It replaces its key's null version, which may be on a later page.
    pub struct NullMarker without unknown {
        1 => pub key: ObjectKey,
        /// An index into the rules.
        2 => pub rule: u32,
    }
}

impl Perform for PreviewLifecycle {
    type Answer = LifecyclePreview;

    fn about(&self) -> String {
        Entity::Bucket(self.bucket.escape_debug().to_string()).to_string()
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<LifecyclePreview, AdminError> {
        by.require_format(LIFECYCLE_FORMAT, "lifecycle rules").await?;
        let (namespace, name) = self.bucket.split_once(':').unwrap_or(("", &self.bucket));
        let query = FindBucket { namespace: namespace.to_owned(), name: name.to_owned(), ..FindBucket::default() };
        let loaded = Loaded::find(&by.model, query).await.map_err(|error| self.error_of(error))?;
        let given = self.rules.as_deref().map(unpack_rules).transpose().map_err(AdminError::Refused)?;
        let rules = given.as_ref().map_or_else(|| own_rules(&loaded), Ok)?;
        let mut preview = self.read(&by.model, &loaded, rules, None).await?;
        for action in preview.rules.iter_mut().flat_map(|rule| rule.actions.values_mut()) {
            action.first_keys.truncate(PREVIEWED_KEYS_MAX);
        }
        Ok(preview)
    }
}

impl PreviewLifecycle {
    /// Checks the text of a file, and returns it as a value for `rules`. Without compression, 1,000 rules would be too
    /// long for a request.
    pub fn pack_rules(text: &str) -> Result<String, String> {
        parse_rules(text)?;
        let mut packed = Vec::new();
        let mut encoder = GzEncoder::new(text.as_bytes(), Compression::default());
        encoder.read_to_end(&mut packed).map_err(|error| error.to_string())?;
        Ok(BASE64_STANDARD.encode(packed))
    }

    /// Makes one call's preview of `rules` for a caller that has checked the rights itself. The field `rules` is unused.
    ///
    /// `rules` are a part of the document `whole`. A version counts as removed if they hide it and any rule then removes
    /// it, or the other way round.
    #[boxed]
    pub async fn of_rules(
        &self,
        model: &Model,
        bucket: BucketId,
        rules: &Lifecycle,
        whole: &Lifecycle,
    ) -> Result<LifecyclePreview, AdminError> {
        let query = FindBucket { bucket, ..FindBucket::default() };
        let loaded = Loaded::find(model, query).await.map_err(|error| self.error_of(error))?;
        self.read(model, &loaded, rules, Some(whole)).await
    }

    async fn read(
        &self,
        model: &Model,
        loaded: &Loaded,
        rules: &Lifecycle,
        whole: Option<&Lifecycle>,
    ) -> Result<LifecyclePreview, AdminError> {
        let mut place = self.continuation(loaded)?;
        let clock = &model.context().clock;
        let ruled = RuledBucket::new(model, loaded, Some(rules));
        let mut preview = LifecyclePreview::new(rules, self.at.map_or_else(|| clock.wall(), UnixMillis));
        let aftermath = whole.map(|whole| Aftermath {
            tried: &ruled,
            whole: RuledBucket::new(model, loaded, Some(whole)),
            now: clock.wall(),
        });
        preview.read(&ruled, aftermath.as_ref(), &mut place, clock).await.map_err(|error| self.error_of(error))?;
        preview.next = (place.stage != Stage::Done).then(|| BASE64_STANDARD.encode(place.encode()));
        Ok(preview)
    }

    fn continuation(&self, loaded: &Loaded) -> Result<Continuation, AdminError> {
        let (bucket, config_version) = (loaded.bucket.id, loaded.bucket.config_version);
        let Some(after) = &self.after else {
            let stage = Stage::Uploads(ListPosition::Start);
            return Ok(Continuation { bucket, config_version, stage, null_marker: None });
        };
        match BASE64_STANDARD.decode(after).ok().and_then(|bytes| Continuation::decode(bytes).ok()) {
            Some(place) if (place.bucket, place.config_version) == (bucket, config_version) => Ok(place),
            Some(_) => Err(AdminError::Changed(Entity::Bucket(self.bucket.clone()))),
            None => Err(AdminError::Refused("`after` must be the `next` of an earlier answer".to_owned())),
        }
    }

    fn error_of(&self, error: MetadataError) -> AdminError {
        let bucket = Entity::Bucket(self.bucket.clone());
        match error {
            MetadataError::Refused(Refusal::NoSuchBucket | Refusal::BucketSealed(_)) => AdminError::NotFound(bucket),
            MetadataError::Refused(Refusal::StaleConfiguration(_)) => AdminError::Changed(bucket),
            other => other.into(),
        }
    }
}

fn own_rules(loaded: &Loaded) -> Result<&Lifecycle, AdminError> {
    let rules = loaded.bucket.lifecycle().map_err(|error| AdminError::Refused(error.to_string()))?;
    let missing = || format!("bucket '{}' has no lifecycle rules: name a file with --rules", loaded.name);
    rules.ok_or_else(|| AdminError::Refused(missing()))
}

fn unpack_rules(packed: &str) -> Result<Lifecycle, String> {
    let bytes = BASE64_STANDARD.decode(packed).map_err(|error| format!("the rules are not Base64: {error}"))?;
    let mut text = String::new();
    match GzDecoder::new(&bytes[..]).take(PREVIEWED_RULES_BYTES_MAX + 1).read_to_string(&mut text) {
        Ok(length) if length as u64 <= PREVIEWED_RULES_BYTES_MAX => Ok(Lifecycle::new(&parse_rules(&text)?)),
        Ok(_) => Err(format!("the rules are longer than {PREVIEWED_RULES_BYTES_MAX} bytes")),
        Err(error) => Err(format!("the rules are not text in gzip: {error}")),
    }
}

fn parse_rules(text: &str) -> Result<LifecycleConfiguration, String> {
    let parsed = match text.trim().as_bytes() {
        xml @ [b'<', ..] => LifecycleConfiguration::parse(xml),
        json @ [b'{', ..] => LifecycleConfiguration::parse_json(json).map_err(|mut error| {
            // JSON passes the parser of XML, whose message speaks of XML and its elements.
            let fault =
                error.message.replace(S3ErrorCode::MalformedXML.message(), "the JSON does not have awscli's form");
            error.message = fault.replace("the element <", "the field <").into();
            error
        }),
        _ => return Err(r#"the rules must be XML, or JSON of the form {"Rules": [...]}"#.to_owned()),
    };
    parsed.map_err(|error| format!("the rules are not valid: {}", error.message))
}

impl LifecyclePreview {
    fn new(rules: &Lifecycle, at: UnixMillis) -> Self {
        let rules = rules.rule_ids().iter().map(|id| PreviewedRule { id: id.clone(), actions: BTreeMap::new() });
        Self { at: at.0, examined: 0, rules: rules.collect(), next: None }
    }

    /// Adds the answer to the next call.
    pub fn extend(&mut self, later: Self) {
        self.examined += later.examined;
        self.next = later.next;
        for (rule, later) in self.rules.iter_mut().zip(later.rules) {
            for (name, later) in later.actions {
                let action = rule.actions.entry(name).or_default();
                action.add(&later);
                action.first_keys.truncate(PREVIEWED_KEYS_MAX);
            }
        }
    }

    /// Counts the actions in the pages from `place` on, and advances `place` for the next call.
    async fn read(
        &mut self,
        ruled: &RuledBucket<'_>,
        aftermath: Option<&Aftermath<'_>>,
        place: &mut Continuation,
        clock: &Clock,
    ) -> Result<(), MetadataError> {
        let (uploads, versions, end) = (ruled.upload_pages(), ruled.version_pages(&[]), clock.now() + TURN);
        for _ in 0..PAGES_PER_PREVIEW_CALL {
            place.stage = match place.stage.clone() {
                Stage::Done | Stage::Manifests => Stage::Done,
                Stage::Uploads(after) => self.read_uploads(ruled, &uploads, after).await?,
                Stage::Versions(from) => {
                    self.read_versions(ruled, aftermath, &versions, &from, &mut place.null_marker).await?
                }
            };
            if place.stage == Stage::Done || clock.now() >= end {
                break;
            }
        }
        Ok(())
    }

    async fn read_uploads(
        &mut self,
        ruled: &RuledBucket<'_>,
        pages: &Pages<'_>,
        after: ListPosition,
    ) -> Result<Stage, MetadataError> {
        let page = pages.uploads(after).await?;
        self.examined += page.entries.len() as u64;
        for upload in &page.entries {
            if let Some(step) = ruled.abort_of(upload).filter(|step| step.at.0 <= self.at) {
                let bytes = pages.upload(upload).await?.map_or(0, |row| row.part_bytes);
                self.count(step, "abort".to_owned(), &upload.key, bytes);
            }
        }
        Ok(page.next.map_or(Stage::Versions(VersionCursor::start()), Stage::Uploads))
    }

    async fn read_versions(
        &mut self,
        ruled: &RuledBucket<'_>,
        aftermath: Option<&Aftermath<'_>>,
        pages: &Pages<'_>,
        from: &VersionCursor,
        null_marker: &mut Option<NullMarker>,
    ) -> Result<Stage, MetadataError> {
        let page = pages.versions(from).await?;
        self.examined += page.entries.len() as u64;
        let now = UnixMillis(self.at);
        let mut verdicts = Vec::new();
        let mut losses = Vec::new();
        for versions in page.entries.chunk_by(|one, next| one.key == next.key) {
            match ruled.due_key(versions, now).await? {
                Some(key) => verdicts.extend(versions.iter().map(|version| key.verdict(ruled, version))),
                None => verdicts.extend(versions.iter().map(|version| ruled.verdict(version, now))),
            }
            match aftermath {
                Some(aftermath) => losses.extend(aftermath.losses(versions, now).await?),
                None => losses.resize(verdicts.len(), None),
            }
        }
        for ((version, verdict), mut loss) in page.entries.iter().zip(verdicts).zip(losses) {
            let (key, size) = (&version.key, version.row.shown_size());
            if let Some(step) = verdict.held {
                self.count(step, "held".to_owned(), key, size);
            }
            // The marker may come from the caller's `after`, so its rule may not exist.
            let replacement = null_marker
                .as_ref()
                .filter(|marker| version.row.null && marker.key == *key && (marker.rule as usize) < self.rules.len())
                .map(|marker| Step { action: Action::Remove, at: UnixMillis(self.at), rule: marker.rule as usize });
            let removal = verdict.due.filter(|step| step.action == Action::Remove);
            let is_versioned = ruled.ruled_view.view.versioning_of(&[key]) == VersioningMode::Enabled;
            let survives = ruled.survives_expiry(version);
            for step in removal.or(replacement).or(verdict.due).into_iter().chain(verdict.then) {
                // Unless versioning is enabled, a delete marker replaces the null version, even an older one.
                if step.action == Action::Expire && survives && !is_versioned {
                    *null_marker = Some(NullMarker { key: key.clone(), rule: step.rule as u32 });
                }
                let action = match step.action {
                    Action::Transition(class) => format!("move to {}", class.as_str()),
                    Action::Expire if survives && loss.is_none() => "hide".to_owned(),
                    Action::Expire | Action::Remove | Action::RemoveAll | Action::Abort => {
                        loss = None;
                        "remove".to_owned()
                    }
                };
                self.count(step, action, key, size);
            }
            if let Some(step) = loss {
                self.count(step, "remove".to_owned(), key, size);
            }
        }
        Ok(if page.next.is_end() { Stage::Done } else { Stage::Versions(page.next) })
    }

    fn count(&mut self, step: Step, action: String, key: &ObjectKey, bytes: u64) {
        let action = self.rules[step.rule].actions.entry(action).or_default();
        action.count += 1;
        action.bytes += bytes;
        action.show_key(key.as_str());
    }
}

impl PreviewedAction {
    /// Adds the figures and the first keys of `other`.
    pub fn add(&mut self, other: &Self) {
        self.count += other.count;
        self.bytes += other.bytes;
        other.first_keys.iter().for_each(|key| self.show_key(key));
    }

    fn show_key(&mut self, key: &str) {
        if self.first_keys.len() < COLLECTED_KEYS_MAX && self.first_keys.last().is_none_or(|last| last != key) {
            self.first_keys.push(key.to_owned());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::PreviewLifecycle;

    #[test]
    fn wrong_json_is_explained_without_the_words_of_xml() {
        let with = |fields: &str| format!(r#"{{"Rules": [{{"Status": "Enabled", {fields}}}]}}"#);
        for (text, words) in [
            (with(r#""Expire": {"Days": 7}"#), &["the JSON does not have awscli's form", "the field <Expire>"][..]),
            (with(r#""Prefix": null, "Expiration": {"Days": 7}"#), &["the field <Prefix> has an invalid value"]),
            ("{".to_owned(), &["not valid JSON"]),
        ] {
            let message = PreviewLifecycle::pack_rules(&text).unwrap_err();
            assert!(words.iter().all(|part| message.contains(part)), "{message}");
            assert!(!message.contains("XML") && !message.contains("element"), "{message}");
        }
        let of_xml = PreviewLifecycle::pack_rules("<LifecycleConfiguration><Ruel/></LifecycleConfiguration>");
        assert!(of_xml.unwrap_err().contains("the element <Ruel>"));
    }
}
