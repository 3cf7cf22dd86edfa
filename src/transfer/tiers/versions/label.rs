//! The sealed label with which an object on a tier says which version it is.

use bytes::Bytes;
use cairn_catalog::rows::VersionRow;
use cairn_types::record::record;
use cairn_types::s3::{ETag, StorageClass};
use cairn_types::{BucketId, ObjectKey, RunId, UploadId, VersionOrder};

record! {
    /// Describes a version as it was at its move. Tags are never reused.
    pub struct VersionLabel {
        1 => pub bucket: BucketId,
        2 => pub key: ObjectKey,
        3 => pub order: VersionOrder,
        /// The class that the move gave to the version.
        4 => pub class: StorageClass,
        5 => pub etag: ETag,
        /// Names the part rows, which have the salts of encrypted parts.
        6 => pub upload: Option<UploadId>,
        /// The run that had the bytes of a body without parts.
        7 => pub run: Option<RunId>,
        /// The key for which the bytes were written. It differs from `key` after a rename.
        8 => pub home: ObjectKey,
        9 => pub encryption_id: Bytes,
        /// The fingerprint of the body before each append, with 16 bytes each. Needs format 3.
        10 => pub beginnings: Bytes,
    }
}

impl VersionLabel {
    pub(super) fn of(bucket: BucketId, key: &ObjectKey, version: &VersionRow, class: StorageClass) -> Self {
        Self {
            bucket,
            key: key.clone(),
            order: version.order,
            class,
            etag: version.facts.etag.clone(),
            upload: version.body.upload().map(|place| place.upload),
            run: version.body.runs().first().map(|place| place.run),
            home: version.body.home(key).clone(),
            encryption_id: version.meta.encryption.as_ref().map(|row| row.encryption_id.clone()).unwrap_or_default(),
            ..Self::default()
        }
    }

    /// Returns whether the object has the stored bytes of `version`. A rename or a copy onto itself gives the same
    /// bytes another order. The id of their run or upload identifies them then.
    pub(super) fn describes(&self, key: &ObjectKey, version: &VersionRow) -> bool {
        let other = Self::of(self.bucket, key, version, self.class);
        let is_same_version = self.key == other.key && self.order == other.order;
        let is_same_body = self.upload.is_some() || (self.run.is_some() && self.run == other.run);
        (is_same_version || is_same_body)
            && self.upload == other.upload
            && self.etag == other.etag
            && self.encryption_id == other.encryption_id
    }
}
