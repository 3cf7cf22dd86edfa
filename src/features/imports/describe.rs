//! Translates the source's description of a version into the metadata of its copy.

use cairn_catalog::format::LARGE_OBJECTS_FORMAT;
use cairn_catalog::rows::{ObjectLock, ObjectMeta};
use cairn_model::buckets::unreadable_default;
use cairn_model::encryption::{ChosenEncryption, KeyOwners, NewEncryption, choose};
use cairn_objects::ArrivalError;
use cairn_policy::Acl;
use cairn_policy::limits::ACL_GRANTS_MAX;
use cairn_remotes::{Provenance, printable};
use cairn_runtime::boxed;
use cairn_s3::acl::{AccessControlPolicy, RequestedGrantee};
use cairn_s3::encryption::{DefaultEncryption, RequestedEncryption};
use cairn_s3::limits::OSS_USER_METADATA_BYTES_MAX;
use cairn_s3::tagging::{TagHolder, TagSet};
use cairn_sources::{Entry, ObjectHead, RemoteEncryption, SourceError};
use cairn_types::record::Record;
use cairn_types::s3::{Grant, StorageClass};
use cairn_types::{AccountId, CanonicalId};
use futures::future::join;

use crate::error::ImportError;
use crate::importer::Importer;

/// Says when the tags of a version are worth a request.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Tags {
    IfCounted,
    /// Also finds the tags of a store that sends no `x-amz-tagging-count`.
    Always,
}

#[derive(Clone, PartialEq, Debug)]
pub struct Description {
    /// Has no encryption. The tags are sorted.
    pub meta: ObjectMeta,
    /// Set if the version is an unchanged backup of a version in a Cairn.
    pub provenance: Option<Provenance>,
    /// The names of the source's tags that `meta` lacks, because Cairn refuses them.
    pub refused_tags: Vec<String>,
}

pub struct TranslatedAcl {
    /// `None` if only the owner has rights.
    pub acl: Option<Acl>,
    /// The number of grants to other accounts. Their ids mean nothing here.
    pub dropped: usize,
}

/// Gives the grants of the source's owner to `owner`, and keeps the grants to groups.
pub fn translate_acl(policy: &AccessControlPolicy, owner: &CanonicalId) -> TranslatedAcl {
    let kept = policy.grants.iter().filter_map(|grant| match &grant.grantee {
        RequestedGrantee::Group(group) => Some(Grant::to_group(*group, grant.permission)),
        RequestedGrantee::Canonical(id) if id.is_empty() || *id == policy.owner => {
            Some(Grant::to_account(owner, grant.permission))
        }
        RequestedGrantee::Canonical(_) | RequestedGrantee::Email(_) => None,
    });
    let acl = Acl { grants: kept.take(ACL_GRANTS_MAX).collect(), ..Acl::default() };
    TranslatedAcl { dropped: policy.grants.len() - acl.grants.len(), acl: acl.grants_others(owner).then_some(acl) }
}

/// Returns the class that is nearest to a class of S3, OSS, Google or COS.
pub fn class_of(name: &str) -> Option<StorageClass> {
    match name.to_ascii_uppercase().trim_start_matches("MAZ_") {
        "" | "REGIONAL" | "MULTI_REGIONAL" => Some(StorageClass::Standard),
        "IA" | "NEARLINE" => Some(StorageClass::StandardIa),
        "COLDLINE" => Some(StorageClass::GlacierIr),
        "ARCHIVE" => Some(StorageClass::Glacier),
        "COLDARCHIVE" | "DEEPCOLDARCHIVE" => Some(StorageClass::DeepArchive),
        other => StorageClass::from_name(other),
    }
}

impl Importer {
    /// Returns the metadata that the copy of a version must have. The bucket's default retention does not apply.
    #[boxed]
    pub async fn describe(&self, entry: &Entry, head: &ObjectHead, tags: Tags) -> Result<Description, ImportError> {
        let mut user = head.user.clone();
        if self.is_s3() {
            Provenance::take(&mut user);
        }
        let size: usize = user.iter().map(|(name, value)| name.len() + value.len()).sum();
        if size > OSS_USER_METADATA_BYTES_MAX {
            let reason = format!("the user metadata has {size} bytes, and the limit is {OSS_USER_METADATA_BYTES_MAX}");
            return Err(ImportError::SetAside(reason));
        }
        let settings = &self.bucket().settings;
        let provenance = self.provenance_of(entry, head);
        let large = provenance.as_ref().and_then(|original| original.large.clone());
        // A backup can lock its copy of a manifest. Here that lock would not protect the segments.
        let lock = Some(self.lock_to_copy(entry, self.lock_of(entry, head).await?))
            .filter(|lock| *lock != ObjectLock::default() && large.is_none());
        if lock.is_some() && !settings.object_lock {
            return Err(ArrivalError::ObjectLockOff.into());
        }
        let class = match self.migration().restore {
            // The class at a backup says nothing about the original's, and could be an archive.
            Some(_) => settings.default_class.as_str(),
            None if head.class.is_empty() => &entry.class,
            None => &head.class,
        };
        let link = provenance.as_ref().filter(|original| head.size == Some(0) && original.large.is_none());
        if large.is_some() && !self.has_reached(LARGE_OBJECTS_FORMAT).await? {
            return Err(ImportError::SetAside("it is a large object, which needs a finished upgrade".to_owned()));
        }
        let needs_tags = tags == Tags::Always || head.tag_count > 0;
        let pairs = if needs_tags { self.tags_of(entry, head).await? } else { Vec::new() };
        let refused_tags = pairs.iter().filter(|pair| is_refused_tag(pair)).map(|(name, _)| name.clone()).collect();
        let meta = ObjectMeta {
            symlink_target: link.and_then(|original| original.symlink_target.clone()),
            large,
            owner: self.bucket().access.owner.clone(),
            class: class_of(class).filter(|_| self.is_s3() || !class.is_empty()).unwrap_or(settings.default_class),
            headers: head.headers.clone(),
            user,
            lock,
            tags: kept_tags(pairs)?,
            acl: if self.migration().acls { self.acl_of(entry).await?.map(|acl| acl.encode()) } else { None },
            ..ObjectMeta::default()
        };
        Ok(Description { meta, provenance, refused_tags })
    }

    /// Returns the provenance, unless somebody has written other bytes with the old metadata.
    pub(crate) fn provenance_of(&self, entry: &Entry, head: &ObjectHead) -> Option<Provenance> {
        Provenance::of_copy(&entry.key, head).filter(|_| self.is_s3())
    }

    /// Asks for each lock that `head` lacks. A HEAD hides a lock from a key without the right to read it, and a policy
    /// can deny that right for a single object.
    async fn lock_of(&self, entry: &Entry, head: &ObjectHead) -> Result<ObjectLock, SourceError> {
        let (source, can_lock) = (self.source(), self.is_s3() && self.bucket().settings.object_lock);
        let retention = async {
            if can_lock && head.retention.is_none() { source.retention(entry).await } else { Ok(head.retention) }
        };
        let legal_hold =
            async { if can_lock && !head.legal_hold { source.legal_hold(entry).await } else { Ok(head.legal_hold) } };
        let (retention, legal_hold) = join(retention, legal_hold).await;
        Ok(ObjectLock {
            retention: if_supported(retention)?,
            legal_hold: if_supported(legal_hold)?,
            ..ObjectLock::default()
        })
    }

    pub(crate) async fn tags_of(&self, entry: &Entry, head: &ObjectHead) -> Result<Vec<(String, String)>, ImportError> {
        let pairs = self.source().tags(entry).await;
        Ok(if head.tag_count == 0 { if_supported(pairs)? } else { pairs? })
    }

    async fn acl_of(&self, entry: &Entry) -> Result<Option<Acl>, ImportError> {
        let access = &self.bucket().access;
        let reason = match self.source().acl(entry).await?.and_then(|policy| translate_acl(&policy, &access.owner).acl)
        {
            Some(_) if !access.ownership.has_acls() => "the object has an ACL, but ACLs are off for this bucket",
            Some(acl) if acl.is_blocked_by(access.public_access_block) => {
                "the object has a public ACL, which this bucket blocks"
            }
            acl => return Ok(acl),
        };
        Err(ImportError::SetAside(reason.to_owned()))
    }

    /// Creates a data key as the bucket or the cluster demands. An encrypted object gets at least SSE-S3.
    #[boxed]
    pub(crate) async fn new_encryption(&self, head: &ObjectHead) -> Result<Option<NewEncryption>, ImportError> {
        let default =
            self.bucket().encryption.as_ref().map_err(unreadable_default).map_err(ImportError::of_encryption)?;
        let owner = self.key_owner().await?;
        let owners = KeyOwners { writer: owner, bucket: owner };
        let chosen = choose(&RequestedEncryption::default(), default, self.model().settings().encrypt_all, owners);
        let chosen = match chosen.map_err(ImportError::of_encryption)? {
            None if head.encryption == RemoteEncryption::None => return Ok(None),
            chosen => chosen.unwrap_or(ChosenEncryption::Managed),
        };
        self.model().vault().encrypt(&chosen, owner).await.map(Some).map_err(ImportError::of_encryption)
    }

    /// Returns the account that uses the bucket's KMS key, if the bucket has such a key.
    pub(crate) async fn key_owner(&self) -> Result<Option<AccountId>, ImportError> {
        let bucket = self.bucket();
        if !bucket.encryption.as_ref().is_ok_and(|rule| matches!(rule.default, Some(DefaultEncryption::Kms { .. }))) {
            return Ok(None);
        }
        self.model()
            .replication()
            .host
            .account_number(&bucket.access.owner)
            .await
            .map_err(|error| ImportError::outage(&error))
    }
}

/// Returns whether no client could set this tag in Cairn, such as one whose name begins with `aws:`.
pub fn is_refused_tag(pair: &(String, String)) -> bool {
    TagSet::new(TagHolder::Object, vec![pair.clone()]).is_err()
}

/// Leaves the refused tags out. Fails if the others are too many or repeat a name, as nothing says which to drop.
fn kept_tags(mut pairs: Vec<(String, String)>) -> Result<Vec<(String, String)>, ImportError> {
    pairs.retain(|pair| !is_refused_tag(pair));
    let tags = TagSet::new(TagHolder::Object, pairs).map(TagSet::into_pairs);
    tags.map_err(|error| ImportError::SetAside(format!("the tags are invalid: {}", printable(&error.message))))
}

/// Counts an attribute as unset if the store lacks the feature. A missing right is `Hidden`, and stays an error.
fn if_supported<T: Default>(answer: Result<T, SourceError>) -> Result<T, SourceError> {
    if matches!(answer, Err(SourceError::Refused(_))) { Ok(T::default()) } else { answer }
}
