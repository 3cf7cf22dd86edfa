//! The part of a version that makes it the manifest of a large object.

use cairn_types::record::{record, record_choice};
use cairn_types::s3::ETag;
use cairn_types::{BucketName, ObjectKey};

record_choice! {
    /// Says which other objects, the segments, hold the bytes that clients read. Needs format 3.
    #[derive(Eq)]
    pub enum LargeBody {
        /// The version's body lists the segments, and its ETag is that of the joined object.
        1 => Static(StaticManifest),
        /// The segments are the objects under a prefix at the time of a read.
        2 => Dynamic(SegmentPrefix),
    }
}

record! {
    /// The facts about a static large object that are known without reading its manifest.
    #[derive(Eq)]
    pub struct StaticManifest {
        /// Size of the joined segments in bytes.
        1 => pub size: u64,
        /// ETag of the manifest's own bytes.
        2 => pub own_etag: ETag,
        /// Number of segments, including those of nested manifests.
        3 => pub segments: u32,
        /// Levels of manifests: 1 if no segment is a manifest.
        4 => pub depth: u32,
        /// The bucket to which a client wrote the manifest. In a segment, that name means the present bucket.
        5 => pub written_in: Option<BucketName>,
    }
}

record! {
    /// Where the segments of a dynamic large object are.
    #[derive(Eq)]
    pub struct SegmentPrefix {
        /// A bucket in the namespace of the manifest's bucket.
        1 => pub bucket: BucketName,
        2 => pub prefix: ObjectKey,
        /// Size of the joined segments in bytes when the manifest was written. A shorter object has lost segments.
        3 => pub size: u64,
        /// As in [`StaticManifest`].
        4 => pub written_in: Option<BucketName>,
    }
}

impl LargeBody {
    /// Returns the size of the joined segments when the manifest was written.
    pub fn joined_size(&self) -> u64 {
        match self {
            Self::Static(manifest) => manifest.size,
            Self::Dynamic(place) => place.size,
        }
    }
}

impl SegmentPrefix {
    /// Returns the place of the segments for a manifest that is now in the bucket `holder`.
    #[must_use]
    pub fn seen_from(&self, holder: &BucketName) -> Self {
        let bucket = if self.written_in.as_ref() == Some(&self.bucket) { holder } else { &self.bucket };
        Self { bucket: bucket.clone(), written_in: None, ..self.clone() }
    }
}
