//! Recognises the vendors whose habits the client must know. A proxy can replace the header `Server`.

use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering};

use cairn_runtime::boxed;
use cairn_types::UnixMillis;
use http::HeaderMap;
use parking_lot::Mutex;

use crate::bucket::RemoteBucket;
use crate::call::Call;
use crate::error::{CallError, Fault};
use crate::head::header_text;
use crate::limits::VERSIONING_AGE_MILLIS_MAX;
use crate::operation::{Reading, RemoteSetting};

/// The facts that the answers about one bucket have shown so far.
#[derive(Default)]
pub(crate) struct Vendor {
    is_minio: OnceLock<bool>,
    is_google: AtomicBool,
    /// The last result of [`RemoteBucket::has_versioning`], with its time.
    versioning: Mutex<Option<(UnixMillis, bool)>>,
}

impl Vendor {
    pub(crate) fn note(&self, headers: &HeaderMap) {
        if header_text(headers, "server") == Some("MinIO") {
            self.is_minio.get_or_init(|| true);
        }
        if headers.contains_key("x-guploader-uploadid") || headers.contains_key("x-goog-generation") {
            self.note_google();
        }
    }

    pub(crate) fn note_google(&self) {
        self.is_google.store(true, Ordering::Relaxed);
    }

    pub(crate) fn is_google(&self) -> bool {
        self.is_google.load(Ordering::Relaxed)
    }
}

impl RemoteBucket {
    /// Returns whether the server is MinIO. Takes at most one request, whose result is remembered.
    #[boxed]
    pub async fn is_minio(&self) -> Result<bool, CallError> {
        if let Some(known) = self.vendor().is_minio.get() {
            return Ok(*known);
        }
        // MinIO refuses this prefix with a code of its own, before it looks at the caller's rights.
        let call = Call::read(Reading::ListObjects, "").query("max-keys", "1").query("prefix", "cairn-probe/./");
        let found = match self.send(&call).await {
            Err(CallError::Refused(refusal)) if refusal.code.starts_with("XMinioInvalid") => true,
            Err(error) if error.fault() != Fault::Refused => return Err(error),
            Ok(_) | Err(_) => false,
        };
        Ok(*self.vendor().is_minio.get_or_init(|| found))
    }

    /// Returns whether versioning is enabled or suspended. Google gives every object a generation, so only this setting
    /// tells whether a live object is a version with an id, or a null version.
    #[boxed]
    pub(crate) async fn has_versioning(&self) -> Result<bool, CallError> {
        let (now, last) = (self.clock().wall(), *self.vendor().versioning.lock());
        if let Some((_, known)) = last.filter(|(read, _)| now.0.abs_diff(read.0) < VERSIONING_AGE_MILLIS_MAX) {
            return Ok(known);
        }
        let call = Call::read(Reading::Setting(RemoteSetting::Versioning), "");
        let found = match self.element(&call).await {
            Err(error) if error.fault() == Fault::Refused => last.is_some_and(|(_, known)| known),
            document => document?.value("Status").is_some(),
        };
        *self.vendor().versioning.lock() = Some((now, found));
        Ok(found)
    }
}
