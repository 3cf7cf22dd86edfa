//! The table of settings that let others, or a background job, read or write. A setting needs the rights that it gives
//! away: otherwise a user who is denied reading could replicate the bucket, and read the replicas.
//!
//! A right is demanded for an effect. So an ACL counts only with the grants that it adds.
//! `docs/reference/rights-of-settings.md` shows the table to users.

mod acl;
mod author;

pub use acl::AclEdit;
pub use author::{Author, MissingRight, Reach};

use crate::Action;

macro_rules! settings {
    ($($(#[$doc:meta])* $name:ident,)+) => {
        /// One effect of a setting. A replication rule, for example, has several.
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
        pub enum Setting {
            $($(#[$doc])* $name,)+
        }

        impl Setting {
            pub const ALL: &[Self] = &[$(Self::$name,)+];
        }
    };
}

settings! {
    /// Any grant to others in the ACL of a new object.
    AclOfNewObject,
    /// A grant on an object with which others can read it, or can give themselves that right.
    ObjectReaders,
    /// OSS's `public-read-write` on an object.
    ObjectWriters,
    /// `READ` or `WRITE_ACP` on a bucket.
    BucketListers,
    /// `WRITE` or `WRITE_ACP` on a bucket, in either dialect.
    BucketWriters,
    /// A public ACL of OSS on a bucket, which opens the objects.
    OpenObjects,
    /// A replication rule, at its source.
    ReplicationSource,
    /// A replication rule that selects objects with KMS keys. The replicas can get another key.
    ReplicationOfKmsObjects,
    /// A replication rule, at its destination.
    Replicas,
    ReplicatedMarkers,
    ReplicatedRemovals,
    /// A replication rule that sends changes of replicas back. Their ACLs can open the originals for writing.
    ReplicatedChanges,
    /// The symlinks that a replication rule brings. Each can point to any key of the destination.
    ReplicatedSymlinks,
    MirrorRule,
    /// The pages of a website.
    Website,
    /// An inventory, or the log of a bucket. Both name keys.
    KeyReport,
    /// The files of an inventory or a log, in their target bucket.
    Delivery,
    /// A rule for events, or a watch. Events name keys and show metadata.
    Events,
    /// A lifecycle rule that expires current versions.
    Expiry,
    NoncurrentExpiry,
    /// A symlink, at its target. An application might copy the link or sign a URL for it.
    Symlink,
    /// The manifest of a dynamic large object, at the prefix of its segments. The reason is that of a symlink.
    DynamicManifest,
    /// A style, at each of its watermarks.
    Style,
    /// A link of the console. It acts as its author, so each use checks these rights.
    ShareLink,
}

/// One row of the table.
#[derive(Clone, Copy, Debug)]
pub struct RequiredRights {
    /// The setting's name in a refusal.
    pub name: &'static str,
    /// The actions that the author must be allowed on all keys that the setting reaches.
    pub needs: &'static [Action],
    /// The same for all keys of the bucket.
    needs_on_bucket: &'static [Action],
    /// A `Deny` of one of these actions, on any key that the setting reaches, forbids the setting.
    pub forbidden_by: &'static [Action],
    common_denies: CommonDenies,
    /// A bucket's policy that allows one of these actions lets another account make the setting.
    granted_as: &'static [Action],
}

/// Says whether a `Deny` in the bucket's policy forbids the setting, if that `Deny` applies to every caller alike.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum CommonDenies {
    Count,
    /// The setting cannot get around such a `Deny`: the grantee of an ACL is denied too.
    StayInForce,
}

impl Setting {
    pub const fn rights(self) -> RequiredRights {
        use Action::{
            DeleteObject, DeleteObjectVersion, GetObject, GetObjectVersion, GetObjectVersionForReplication, KmsDecrypt,
            ListBucket, ListBucketVersions, ListenBucketNotification, PutBucketAcl, PutBucketLogging,
            PutBucketNotification, PutBucketPolicy, PutInventoryConfiguration, PutLifecycleConfiguration, PutObject,
            PutObjectAcl, PutObjectVersionAcl, ReplicateDelete, ReplicateObject,
        };
        const READING: &[Action] = &[GetObject, GetObjectVersion];
        const LISTING: &[Action] = &[ListBucket, ListBucketVersions];
        const WRITING: &[Action] = &[PutObject, DeleteObject];
        let acl = RequiredRights::of("This ACL").under_bucket_policy();
        // Lifecycle ignores a `Deny` for everybody, as on AWS.
        let lifecycle = RequiredRights::of("An expiration").under_bucket_policy().granted(&[PutLifecycleConfiguration]);
        let rule = RequiredRights::of("A replication rule");
        match self {
            Self::AclOfNewObject => acl.needing(&[PutObjectAcl]),
            Self::ObjectReaders => acl.forbidden(READING).granted(&[PutObjectAcl, PutObjectVersionAcl]),
            Self::ObjectWriters => acl.needing(WRITING),
            Self::BucketListers => acl.forbidden(LISTING).granted(&[PutBucketAcl]),
            Self::BucketWriters => acl.forbidden(WRITING).granted(&[PutBucketAcl]),
            Self::OpenObjects => acl.forbidden(&[PutBucketPolicy, PutObjectAcl, GetObject, GetObjectVersion]),
            Self::ReplicationSource => rule.needing(&[GetObject]).forbidden(&[
                GetObjectVersion,
                GetObjectVersionForReplication,
                ListBucket,
                ListBucketVersions,
            ]),
            Self::ReplicationOfKmsObjects => rule.forbidden(&[KmsDecrypt]),
            Self::Replicas => {
                rule.needing_on_bucket(&[ReplicateObject]).forbidden(&[PutObject]).granted(&[ReplicateObject])
            }
            Self::ReplicatedMarkers => {
                rule.needing_on_bucket(&[ReplicateDelete]).forbidden(&[DeleteObject]).granted(&[ReplicateDelete])
            }
            Self::ReplicatedRemovals => rule.needing_on_bucket(&[ReplicateDelete]).forbidden(&[DeleteObjectVersion]),
            Self::ReplicatedChanges => rule.under_bucket_policy().forbidden(&[DeleteObject]),
            Self::ReplicatedSymlinks => {
                RequiredRights::of("A replicated symlink").under_bucket_policy().forbidden(&[GetObject])
            }
            Self::MirrorRule => RequiredRights::of("A mirror rule").needing_on_bucket(&[PutObject]),
            // Every visitor is anonymous, and gets only the objects that are public anyway.
            Self::Website => RequiredRights::of("A website"),
            Self::KeyReport => RequiredRights::of("An inventory or a log")
                .forbidden(LISTING)
                .granted(&[PutInventoryConfiguration, PutBucketLogging]),
            Self::Delivery => RequiredRights::of("An inventory or a log").under_bucket_policy().forbidden(&[PutObject]),
            Self::Events => RequiredRights::of("An event rule or a watch")
                .forbidden(&[ListBucket, GetObject])
                .granted(&[PutBucketNotification, ListenBucketNotification]),
            Self::Expiry => lifecycle.forbidden(&[DeleteObject]),
            Self::NoncurrentExpiry => lifecycle.forbidden(&[DeleteObjectVersion]),
            Self::Symlink => RequiredRights::of("A symlink").needing(&[GetObject]),
            Self::DynamicManifest => RequiredRights::of("A dynamic large object").needing(&[GetObject, ListBucket]),
            Self::Style => RequiredRights::of("A style with a watermark").needing(&[GetObject]),
            Self::ShareLink => {
                RequiredRights::of("A share link").needing(&[GetObject]).forbidden(&[GetObjectVersion, KmsDecrypt])
            }
        }
    }
}

impl RequiredRights {
    /// Lists the actions that the setting gives away.
    pub fn actions(self) -> impl Iterator<Item = Action> {
        [self.needs, self.needs_on_bucket, self.forbidden_by].into_iter().flatten().copied()
    }

    const fn of(name: &'static str) -> Self {
        let common_denies = CommonDenies::Count;
        Self { name, needs: &[], needs_on_bucket: &[], forbidden_by: &[], common_denies, granted_as: &[] }
    }

    const fn needing(self, needs: &'static [Action]) -> Self {
        Self { needs, ..self }
    }

    const fn needing_on_bucket(self, needs_on_bucket: &'static [Action]) -> Self {
        Self { needs_on_bucket, ..self }
    }

    const fn forbidden(self, forbidden_by: &'static [Action]) -> Self {
        Self { forbidden_by, ..self }
    }

    const fn under_bucket_policy(self) -> Self {
        Self { common_denies: CommonDenies::StayInForce, ..self }
    }

    const fn granted(self, granted_as: &'static [Action]) -> Self {
        Self { granted_as, ..self }
    }
}
