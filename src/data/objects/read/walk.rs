//! Splits a range of a body into windows of 1 or 2 MiB, which are fetched one by one. The version's *manifest* says
//! which blobs hold the bytes. It is read from the shard in sections, called *stretches*.

use std::collections::VecDeque;
use std::future::Future;
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use cairn_catalog::command::KeyScope;
use cairn_catalog::query::{BodyRange, BodyStretch, LookupTarget, LookupVersion};
use cairn_catalog::reply::Refusal;
use cairn_catalog::rows::{BlobPlace, TierObject};
use cairn_erasure::BlobLayout;
use cairn_metadata::MetadataError;
use cairn_runtime::select::{Either, select};
use cairn_runtime::{Context, OnExit, trace};
use cairn_types::{Label, ObjectKey, RunId, UploadId};
use parking_lot::Mutex;
use tokio::sync::oneshot;

use super::tier::{TierFailure, TierRange, TierStream};
use crate::error::StreamError;
use crate::limits::{NARROW_WINDOW_BYTES, WIDE_WINDOW_BYTES, WINDOW_BYTES, WINDOW_STRIPES_MAX};
use crate::objects::Core;

/// A piece of a body that is fetched in one step.
pub(super) enum Window {
    /// Bytes that are here already: from the metadata, or from a tier.
    Inline(Bytes),
    Blob(BlobWindow),
}

/// Consecutive bytes of one blob.
pub(super) struct BlobWindow {
    /// The run of the blob.
    pub(super) run: RunId,
    /// The object key under which the run is stored. Set only if this key differs from the version's key, which happens
    /// after a rename.
    pub(super) label: Option<ObjectKey>,
    pub(super) place: BlobPlace,
    pub(super) layout: BlobLayout,
    /// Byte range within the blob.
    pub(super) range: Range<u64>,
    /// Offset of the first byte in the body.
    pub(super) offset: u64,
}

/// The size of windows, which depends on the memory that a read has got.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Width {
    /// Up to [`NARROW_WINDOW_BYTES`].
    Narrow,
    /// Up to [`WINDOW_BYTES`].
    Normal,
    /// Up to [`WIDE_WINDOW_BYTES`].
    Wide,
}

/// Goes through a range of one version's body, window by window.
pub(super) struct Walk {
    version: Arc<VersionReader>,
    stretches: VecDeque<BodyStretch>,
    position: u64,
    end: u64,
    width: Width,
    /// Encryption salt for the most recent window from `next`.
    salt: Bytes,
    /// The open request to a tier. Its next byte is the one at `position`.
    tier: Option<TierStream>,
}

/// Reads further sections of one version's manifest.
pub(super) struct VersionReader {
    core: Arc<Core>,
    scope: Mutex<KeyScope>,
    /// Names exactly the version or part that the read began with. If the same part number is uploaded again, the new
    /// part does not match.
    target: LookupTarget,
    /// Set for an appendable version: the upload id of its parts. An append replaces the version, but keeps the parts.
    growing: Option<UploadId>,
    is_background: bool,
}

impl Walk {
    pub(super) fn new(
        core: Arc<Core>,
        scope: KeyScope,
        target: LookupTarget,
        growing: Option<UploadId>,
        stretches: Vec<BodyStretch>,
        range: Range<u64>,
        is_background: bool,
    ) -> Self {
        Self::of(
            Arc::new(VersionReader { core, scope: Mutex::new(scope), target, growing, is_background }),
            stretches,
            range,
        )
    }

    pub(super) fn of(version: Arc<VersionReader>, stretches: Vec<BodyStretch>, range: Range<u64>) -> Self {
        Self {
            version,
            stretches: stretches.into(),
            position: range.start,
            end: range.end,
            width: Width::Normal,
            salt: Bytes::new(),
            tier: None,
        }
    }

    /// Returns the number of bytes in the windows that are still to come.
    pub(super) fn remaining(&self) -> u64 {
        self.end.saturating_sub(self.position)
    }

    pub(super) fn begins_on_tier(&self) -> bool {
        self.stretches.front().is_some_and(|stretch| stretch.tier.is_some())
    }

    pub(super) fn with_width(self, width: Width) -> Self {
        Self { width, ..self }
    }

    /// Returns the reader of the version's manifest.
    pub(super) fn version(&self) -> Arc<VersionReader> {
        Arc::clone(&self.version)
    }

    /// Returns the next window, or `None` at the end of the range.
    pub(super) async fn next(&mut self) -> Result<Option<Window>, StreamError> {
        if self.position >= self.end {
            return Ok(None);
        }
        let window = loop {
            self.find_stretch().await?;
            let stretch = self.stretches.front().ok_or(StreamError::Manifest)?;
            self.salt = stretch.encryption_salt.clone();
            let Some(object) = stretch.tier.clone() else {
                self.tier = None;
                break window_of(stretch, self.position..self.end, self.width)?;
            };
            let left = stretch.tier_offset + (self.position - stretch.offset)..stretch.tier_offset + stretch.length;
            if let Some(bytes) = Box::pin(self.read_tier(&object, left)).await? {
                break Window::Inline(bytes);
            }
        };
        self.position += window.len();
        Ok(Some(window))
    }

    /// Makes the stretch that contains the current position the first one.
    async fn find_stretch(&mut self) -> Result<(), StreamError> {
        self.skip_passed();
        if self.stretches.is_empty() {
            let (version, position) = (Arc::clone(&self.version), self.position);
            let asked = async move { version.stretches_from(position).await };
            self.stretches = run_in_task(&self.version.core.context, asked).await?.into();
            self.skip_passed();
        }
        Ok(())
    }

    /// Returns the first bytes of `left`, which is the rest of the current stretch in a tier's object. Returns `None` if
    /// the read failed, and the bytes have another place by now.
    async fn read_tier(&mut self, object: &TierObject, left: Range<u64>) -> Result<Option<Bytes>, StreamError> {
        let stream = match self.tier.take() {
            Some(stream) => stream,
            None => self.version.open_tier(object, left.start..left.start + self.remaining())?,
        };
        let failure = match self.tier.insert(stream).take(left.end - left.start).await {
            Ok(bytes) => return Ok(Some(bytes)),
            Err(failure) => failure,
        };
        self.tier = None;
        self.stretches.clear();
        self.find_stretch().await?;
        let has_moved = self.stretches.front().is_some_and(|stretch| stretch.tier.as_deref() != Some(object));
        if has_moved { Ok(None) } else { Err(StreamError::Tier(failure)) }
    }

    /// Returns the encryption salt for the window that `next` returned last. Each part has a salt of its own. A window
    /// never spans two parts.
    pub(super) fn salt(&self) -> Bytes {
        self.salt.clone()
    }

    /// Drops sections from the front of the manifest until the first one contains the current position.
    fn skip_passed(&mut self) {
        let holds = |stretch: &BodyStretch| {
            stretch.offset <= self.position && self.position < stretch.offset.saturating_add(stretch.length)
        };
        while self.stretches.front().is_some_and(|stretch| !holds(stretch)) {
            self.stretches.pop_front();
        }
    }
}

impl Window {
    fn len(&self) -> u64 {
        match self {
            Self::Inline(bytes) => bytes.len() as u64,
            Self::Blob(window) => window.len(),
        }
    }
}

impl BlobWindow {
    pub(super) fn len(&self) -> u64 {
        self.range.end - self.range.start
    }
}

/// Returns the first window of `range`. The range must begin in `stretch`.
pub(super) fn window_of(stretch: &BodyStretch, mut range: Range<u64>, width: Width) -> Result<Window, StreamError> {
    if width == Width::Narrow {
        range.end = range.end.min((range.start + 1).next_multiple_of(NARROW_WINDOW_BYTES));
    }
    if let Some(bytes) = &stretch.inline {
        let start = usize::try_from(range.start - stretch.offset).map_err(|_| StreamError::Manifest)?;
        let end = bytes.len().min(start.saturating_add((range.end - range.start) as usize));
        return if start < end { Ok(Window::Inline(bytes.slice(start..end))) } else { Err(StreamError::Manifest) };
    }
    let mut blob_start = stretch.offset;
    for place in &stretch.blobs {
        let blob_end = blob_start.saturating_add(place.length);
        if (blob_start..blob_end).contains(&range.start) {
            return blob_window(stretch, place, blob_start, range, width);
        }
        blob_start = blob_end;
    }
    Err(StreamError::Manifest)
}

fn blob_window(
    stretch: &BodyStretch,
    place: &BlobPlace,
    blob_start: u64,
    range: Range<u64>,
    width: Width,
) -> Result<Window, StreamError> {
    let layout = BlobLayout::new(place.geometry, place.length).map_err(|_| StreamError::Manifest)?;
    // Windows end at stripe boundaries, so that a long read asks for every cell only once.
    let stripe = layout.stripe_bytes();
    let bytes_max = if width == Width::Wide { WIDE_WINDOW_BYTES } else { WINDOW_BYTES };
    let step = stripe * (bytes_max / stripe).clamp(1, WINDOW_STRIPES_MAX);
    let start = range.start - blob_start;
    let end = (start / step + 1) * step;
    let end = end.min(place.length).min(range.end - blob_start);
    let (run, label) = (stretch.run, stretch.label.clone());
    let window = BlobWindow { run, label, place: place.clone(), layout, range: start..end, offset: range.start };
    Ok(Window::Blob(window))
}

impl VersionReader {
    pub(super) fn core(&self) -> &Arc<Core> {
        &self.core
    }

    fn open_tier(&self, object: &TierObject, range: Range<u64>) -> Result<TierStream, StreamError> {
        let Some(reader) = self.core.tiers.get() else {
            return Err(StreamError::Tier(TierFailure::unavailable("this process cannot reach tiers")));
        };
        let KeyScope { bucket, key, .. } = self.scope.lock().clone();
        let range = TierRange { object: object.clone(), range, bucket, key, is_background: self.is_background };
        Ok(TierStream::new(reader.as_ref(), range))
    }

    /// Returns the label of the window's run: the bucket, object key and run id under which the run's row is stored.
    pub(super) fn label(&self, window: &BlobWindow) -> Label {
        let scope = self.scope.lock();
        let key = window.label.as_ref().unwrap_or(&scope.key).clone();
        Label { bucket: scope.bucket, key, run: window.run }
    }

    /// Reads sections of the manifest, beginning with the one that contains byte `offset`. Fails if the version is
    /// gone, unless it has only grown. A read of a single part also fails if that part was uploaded again.
    pub(super) async fn stretches_from(&self, offset: u64) -> Result<Vec<BodyStretch>, StreamError> {
        let mut target = self.target.clone();
        loop {
            let scope = self.scope.lock().clone();
            let lookup = LookupVersion {
                scope: scope.clone(),
                target: target.clone(),
                body: BodyRange::From(offset),
                ..LookupVersion::default()
            };
            match self.core.ask(&scope, lookup).await {
                Ok(found) => {
                    let upload = found.version.body.upload().map(|place| place.upload);
                    let has_same_bytes = target == self.target || upload == self.growing;
                    return if has_same_bytes { Ok(found.stretches) } else { Err(StreamError::VersionGone) };
                }
                Err(MetadataError::Refused(Refusal::NoSuchVersion))
                    if self.growing.is_some() && target == self.target =>
                {
                    target = LookupTarget::Latest;
                }
                // The bucket's configuration has changed. A read is authorised only once, when it begins. So repeat the
                // query with the new configuration version, without checking access again.
                Err(MetadataError::Refused(Refusal::StaleConfiguration(current))) if current > scope.config_version => {
                    self.scope.lock().config_version = current;
                }
                Err(MetadataError::Refused(
                    Refusal::NoSuchKey
                    | Refusal::NoSuchVersion
                    | Refusal::NoSuchUpload
                    | Refusal::PartChanged(_)
                    | Refusal::BucketSealed(_),
                )) => {
                    return Err(StreamError::VersionGone);
                }
                Err(error) => return Err(StreamError::Metadata(error)),
            }
        }
    }
}

/// Starts `work` in a task of its own and returns its result as a future. Calls to disks and to shards have deadlines.
/// Without a task, `work` would stall whenever the client stops reading, and miss these deadlines.
///
/// # Cancel safety
/// Dropping the future cancels the work.
pub(super) fn run_in_task<T, W>(context: &Context, work: W) -> impl Future<Output = Result<T, StreamError>> + use<T, W>
where
    T: Send + 'static,
    W: Future<Output = Result<T, StreamError>> + Send + 'static,
{
    let (mut sender, receiver) = oneshot::channel();
    let work = trace::inherit(work);
    context.tasks.spawn("read ahead", OnExit::Ignore, async move {
        if let Either::Right(result) = select(sender.closed(), work).await {
            // The receiver may have been dropped just now.
            let _ = sender.send(result);
        }
    });
    async move { receiver.await.unwrap_or(Err(StreamError::Stopped)) }
}

#[cfg(test)]
mod tests {
    use cairn_types::{BlobId, BlobSequence, Geometry, SessionId};

    use super::{
        BlobPlace, BodyStretch, Bytes, StreamError, WIDE_WINDOW_BYTES, WINDOW_BYTES, Width, Window, window_of,
    };

    fn stretch(lengths: &[u64]) -> BodyStretch {
        let place = |(sequence, length): (u64, &u64)| BlobPlace {
            blob: BlobId::new(SessionId(1), BlobSequence(sequence)),
            geometry: Geometry::new(4, 2).unwrap(),
            length: *length,
            ..BlobPlace::default()
        };
        BodyStretch {
            offset: 100,
            length: lengths.iter().sum(),
            blobs: (1..).zip(lengths).map(place).collect(),
            ..BodyStretch::default()
        }
    }

    #[test]
    fn windows_cover_a_range_without_gaps_and_stay_within_blobs() {
        let stretch = stretch(&[3 << 20, 1, 700_000]);
        let end = 100 + stretch.length;
        let mut position = 100;
        while position < end {
            let Window::Blob(window) = window_of(&stretch, position..end, Width::Normal).unwrap() else {
                panic!("a blob")
            };
            assert_eq!(window.offset, position);
            assert!(window.range.end <= window.place.length);
            assert!(window.range.end - window.range.start <= WINDOW_BYTES);
            position += window.range.end - window.range.start;
        }
        assert_eq!(position, end);
        assert!(matches!(window_of(&stretch, end..end + 1, Width::Normal), Err(StreamError::Manifest)));
    }

    #[test]
    fn a_wide_window_takes_at_most_1_mib_of_each_fragment() {
        for (data, expected) in [(1, WINDOW_BYTES), (2, WIDE_WINDOW_BYTES), (4, WIDE_WINDOW_BYTES)] {
            let mut stretch = stretch(&[3 << 20]);
            stretch.blobs[0].geometry = Geometry::new(data, 2).unwrap();
            assert_eq!(window_of(&stretch, 100..u64::MAX, Width::Wide).unwrap().len(), expected);
        }
    }

    #[test]
    fn a_window_of_inline_bytes_is_a_slice_of_them() {
        let inline = Some(Bytes::from_static(b"hello world"));
        let stretch = BodyStretch { offset: 5, length: 11, inline, ..BodyStretch::default() };
        let Window::Inline(bytes) = window_of(&stretch, 11..14, Width::Normal).unwrap() else { panic!("inline") };
        assert_eq!(bytes, "wor");
    }
}
