//! Decides where a listing goes on. The server's marker counts only if it agrees with the page's last name.
//!
//! Ceph 16 encodes the keys of a list of versions, but not its marker. Decoded, the marker `10%3A00` becomes `10:00`,
//! which lies beyond all keys that begin with `10%3A`. The next page would skip them.

use bytes::Bytes;

use super::answer::{Answer, Marker};

/// MinIO appends the place in its cache to the last name.
const MINIO_SUFFIX: &[u8] = b"[minio_cache:";

impl Answer {
    /// Corrects the marker of a sorted page. `asked` has led to this page, and no name on it can lie below `floor`.
    pub(super) fn with_agreed_marker(mut self, asked: &Marker, floor: &[u8]) -> Self {
        let (key, id) = match &self.next {
            Some(Marker::Given { key, version_id: id } | Marker::Generation { key, generation: id }) => (key, id),
            Some(Marker::After(_) | Marker::Token(_)) | None => return self,
        };
        let readings: Vec<&Bytes> = [key].into_iter().chain(&self.undecoded_marker).collect();
        let agreed = match self.last_name() {
            None => (earliest(&readings, id, asked, floor).clone(), id.clone()),
            Some(last) => match readings.iter().find(|reading| self.agrees(reading, last)) {
                Some(reading) => (Bytes::clone(reading), id.clone()),
                None => (last.clone(), self.last_id_of(last)),
            },
        };
        if let Some(Marker::Given { key, version_id: id } | Marker::Generation { key, generation: id }) = &mut self.next
        {
            (*key, *id) = agreed;
        }
        self
    }

    /// A marker may also lie inside of a common prefix, because the page has no more to show there.
    fn agrees(&self, marker: &[u8], last: &Bytes) -> bool {
        let is_prefix = self.prefixes.last() == Some(last);
        marker
            .strip_prefix(&last[..])
            .is_some_and(|rest| rest.is_empty() || is_prefix || rest.starts_with(MINIO_SUFFIX))
    }

    /// Returns the id of the page's last version of `key`, or an empty text if the page shows no versions of it.
    fn last_id_of(&self, key: &Bytes) -> String {
        match self.entries.last().filter(|entry| entry.key == key).and_then(|entry| entry.version_id.as_deref()) {
            Some("") => "null".to_owned(),
            id => id.unwrap_or_default().to_owned(),
        }
    }
}

/// Chooses a reading of the marker of an empty page: the earliest that makes progress. That may repeat, but never skips.
fn earliest<'a>(readings: &[&'a Bytes], id: &str, asked: &Marker, floor: &[u8]) -> &'a Bytes {
    let advances = |reading: &&Bytes| match asked {
        Marker::Given { key, version_id: before } | Marker::Generation { key, generation: before } => {
            *reading > key || *reading == key && id != before
        }
        Marker::After(_) | Marker::Token(_) => true,
    };
    let ahead = readings.iter().copied().filter(|reading| &reading[..] >= floor).filter(advances);
    ahead.min().unwrap_or(readings[0])
}
