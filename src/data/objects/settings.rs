//! Settings of the data path that an operator may change.

use cairn_catalog::limits::INLINE_BYTES_MAX;
use cairn_erasure::limits::{BLOB_BYTES_DEFAULT, BLOB_BYTES_MAX};

use crate::limits::{
    BLOB_BYTES_SCARCE, INLINE_BYTES_DEFAULT, READAHEAD_BYTES_DEFAULT, STAGE_BYTES_DEFAULT, STAGE_BYTES_MIN,
    STRETCH_BYTES,
};

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Settings {
    inline_bytes: u64,
    blob_bytes: u64,
    stage_bytes: u64,
    readahead_bytes: u64,
}

/// Settings that do not fit together.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum SettingsError {
    /// A body as large as the inline limit would not fit into a command.
    #[error("the inline limit is {0} bytes; it must be at most {INLINE_BYTES_MAX}")]
    Inline(u64),
    /// The blob size is out of range.
    #[error("the blob size is {0} bytes; it must be between {BLOB_BYTES_SCARCE} and {BLOB_BYTES_MAX}")]
    Blob(u64),
    /// The memory budget does not hold two small blobs with their parity.
    #[error("{0} bytes of memory for incoming bodies are too few: at least {STAGE_BYTES_MIN} are needed")]
    Stage(u64),
}

impl Settings {
    /// Checks and returns settings, all in bytes: the largest inline body (one that is stored with the metadata), the
    /// blob size, the memory for incoming bodies, the memory for reading ahead.
    pub fn new(
        inline_bytes: u64,
        blob_bytes: u64,
        stage_bytes: u64,
        readahead_bytes: u64,
    ) -> Result<Self, SettingsError> {
        if inline_bytes > INLINE_BYTES_MAX as u64 {
            return Err(SettingsError::Inline(inline_bytes));
        }
        if !(BLOB_BYTES_SCARCE..=BLOB_BYTES_MAX).contains(&blob_bytes) {
            return Err(SettingsError::Blob(blob_bytes));
        }
        if stage_bytes < STAGE_BYTES_MIN {
            return Err(SettingsError::Stage(stage_bytes));
        }
        Ok(Self { inline_bytes, blob_bytes, stage_bytes, readahead_bytes })
    }

    /// Returns small limits for tests, so that small bodies exercise the same code paths as large ones.
    pub fn small_for_tests(inline_bytes: u64, blob_bytes: u64, stage_bytes: u64) -> Self {
        Self { inline_bytes, blob_bytes, stage_bytes, readahead_bytes: 4 * STRETCH_BYTES }
    }

    /// Returns the length of the longest inline body in bytes.
    pub fn inline_bytes(&self) -> u64 {
        self.inline_bytes
    }

    /// Returns the usual length of a blob in bytes. Blobs are shorter while memory is scarce.
    pub fn blob_bytes(&self) -> u64 {
        self.blob_bytes
    }

    /// Returns the memory budget for incoming bodies, in bytes.
    pub(crate) fn stage_bytes(&self) -> u64 {
        self.stage_bytes
    }

    /// Returns the memory budget for reading ahead, in bytes.
    pub(crate) fn readahead_bytes(&self) -> u64 {
        self.readahead_bytes
    }
}

impl Default for Settings {
    fn default() -> Self {
        Self {
            inline_bytes: INLINE_BYTES_DEFAULT,
            blob_bytes: BLOB_BYTES_DEFAULT,
            stage_bytes: STAGE_BYTES_DEFAULT,
            readahead_bytes: READAHEAD_BYTES_DEFAULT,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{Settings, SettingsError};

    #[test]
    fn settings_that_do_not_fit_are_refused() {
        let (inline, blob, stage) = (16 << 10, 16 << 20, 384 << 20);
        assert!(Settings::new(inline, blob, stage, 0).is_ok());
        assert_eq!(Settings::new(2 << 20, blob, stage, 0), Err(SettingsError::Inline(2 << 20)));
        assert_eq!(Settings::new(inline, 1, stage, 0), Err(SettingsError::Blob(1)));
        assert_eq!(Settings::new(inline, 65 << 20, stage, 0), Err(SettingsError::Blob(65 << 20)));
        assert_eq!(Settings::new(inline, blob, 1 << 20, 0), Err(SettingsError::Stage(1 << 20)));
    }
}
