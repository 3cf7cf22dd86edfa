//! Storage classes.

use crate::record::record_enum;

record_enum! {
    pub enum StorageClass {
        /// `STANDARD`.
        1 => Standard,
        /// `REDUCED_REDUNDANCY`.
        2 => ReducedRedundancy,
        /// `STANDARD_IA`.
        3 => StandardIa,
        /// `ONEZONE_IA`.
        4 => OneZoneIa,
        /// `INTELLIGENT_TIERING`.
        5 => IntelligentTiering,
        /// `GLACIER`.
        6 => Glacier,
        /// `DEEP_ARCHIVE`.
        7 => DeepArchive,
        /// `GLACIER_IR`.
        8 => GlacierIr,
        /// `EXPRESS_ONEZONE`.
        9 => ExpressOneZone,
        /// `OUTPOSTS`.
        10 => Outposts,
        /// `SNOW`.
        11 => Snow,
    }
}

impl StorageClass {
    /// The classes that a request may choose: those of S3's general purpose buckets. The other classes exist only for
    /// other types of bucket, so Cairn never stores them.
    pub const ACCEPTED: [Self; 8] = [
        Self::Standard,
        Self::ReducedRedundancy,
        Self::StandardIa,
        Self::OneZoneIa,
        Self::IntelligentTiering,
        Self::Glacier,
        Self::GlacierIr,
        Self::DeepArchive,
    ];

    /// Returns the name used in headers and XML.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Standard => "STANDARD",
            Self::ReducedRedundancy => "REDUCED_REDUNDANCY",
            Self::StandardIa => "STANDARD_IA",
            Self::OneZoneIa => "ONEZONE_IA",
            Self::IntelligentTiering => "INTELLIGENT_TIERING",
            Self::Glacier => "GLACIER",
            Self::GlacierIr => "GLACIER_IR",
            Self::DeepArchive => "DEEP_ARCHIVE",
            Self::ExpressOneZone => "EXPRESS_ONEZONE",
            Self::Outposts => "OUTPOSTS",
            Self::Snow => "SNOW",
        }
    }

    /// Finds a class among [`Self::ACCEPTED`] by its name.
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ACCEPTED.into_iter().find(|known| known.as_str() == name)
    }
}
