//! Streams the bytes of a body to the client. They are fetched in *windows* of 1 or 2 MiB.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use bytes::Bytes;
use cairn_metadata::OpenRead;
use cairn_runtime::permits::{ByteBudget, BytePermit};
use futures::future::{self, FutureExt};
use futures::stream::{self, BoxStream, StreamExt, TryStreamExt};
use futures::{Stream, TryFutureExt};

use super::cached::LocalDisks;
use super::decryptor::{Decryptor, Piece};
use super::fetch::fetch;
use super::walk::{VersionReader, Walk, Width, Window, run_in_task};
use crate::error::StreamError;
use crate::limits::{NARROW_WINDOW_BYTES, WIDE_WINDOW_BYTES, WINDOW_BYTES, WINDOWS_AHEAD};
use crate::objects::Core;

/// The bytes of a range of one version. Each piece is at most one cell (64 KiB) long and is not copied. The stream ends
/// after its first error.
pub struct BodyStream {
    pieces: BoxStream<'static, Result<Bytes, StreamError>>,
    _open: Option<Arc<OpenRead>>,
    _memory: Option<BytePermit>,
}

impl BodyStream {
    /// Creates a stream that returns only `error`.
    pub(super) fn failed(error: StreamError) -> Self {
        Self { pieces: stream::iter([Err(error)]).boxed(), _open: None, _memory: None }
    }

    /// Passes on the bytes of another store, in pieces of any length.
    pub(super) fn foreign(pieces: BoxStream<'static, Result<Bytes, StreamError>>) -> Self {
        Self { pieces, _open: None, _memory: None }
    }

    /// Waits for the first piece. A copy does this before it reserves memory, because a tier can hang.
    pub(crate) async fn begun(mut self) -> Self {
        let Some(first) = self.next().await else { return Self { pieces: stream::empty().boxed(), ..self } };
        Self { pieces: stream::iter([first]).chain(self.pieces).boxed(), ..self }
    }

    /// Creates a stream of the stored bytes that `walk` covers, decrypted if `decryptor` is given. `open` keeps the
    /// garbage collector from deleting the bytes.
    pub(super) fn new(core: Arc<Core>, walk: Walk, decryptor: Option<Decryptor>, open: Option<Arc<OpenRead>>) -> Self {
        let length = walk.remaining();
        // A new stream reads ahead only while more than half of the memory for reads is free. The other half is kept
        // for further clients, which get one window each. If there is no memory even for one window, the stream uses
        // small windows, which are not counted in the budget.
        let reads_ahead = length > WINDOW_BYTES && core.read_budget.free_bytes() > core.settings.readahead_bytes() / 2;
        // A read from a tier takes nothing from the budget, so that a tier that hangs slows no other read.
        let budget = (!walk.begins_on_tier()).then_some(&core.read_budget);
        let (width, memory) = reserve(budget, length, reads_ahead);
        let ahead = if width == Width::Wide { WINDOWS_AHEAD } else { 1 };
        let walk = walk.with_width(width);
        let version = walk.version();
        let windows = stream::try_unfold(walk, |mut walk| async move {
            let window = walk.next().await?;
            Ok::<_, StreamError>(window.map(|window| ((window, walk.salt()), walk)))
        });
        let fetched = windows.map_ok(move |(window, salt)| {
            begin(&version, window, width).map_ok(move |steps| {
                let pieces = steps.map_ok(|pieces| stream::iter(pieces.into_iter().map(Ok))).try_flatten();
                pieces.map_ok(move |bytes| Piece { salt: salt.clone(), bytes })
            })
        });
        let stored = fetched.try_buffered(ahead).try_flatten();
        let pieces = match decryptor {
            None => stored.map_ok(|piece| piece.bytes).boxed(),
            Some(mut decryptor) => {
                let opened = stored.map(move |piece| piece.and_then(|piece| decryptor.push(&piece)));
                opened.map_ok(|plain| stream::iter(plain.into_iter().map(Ok))).try_flatten().boxed()
            }
        };
        Self { pieces, _open: open, _memory: memory }
    }
}

/// The pieces of one window, a few at a time.
type Steps = BoxStream<'static, Result<Vec<Bytes>, StreamError>>;

/// Begins to fetch a window, unless it can be read from the page cache when the client gets to it.
fn begin(
    version: &Arc<VersionReader>,
    window: Window,
    width: Width,
) -> impl Future<Output = Result<Steps, StreamError>> + use<> {
    let whole = |pieces| stream::iter([Ok(pieces)]).boxed();
    let window = match window {
        Window::Inline(bytes) => return future::ok(whole(vec![bytes])).left_future(),
        Window::Blob(window) => window,
    };
    let core = version.core();
    let version = Arc::clone(version);
    // Only wide windows are fetched ahead. For the others, a miss costs no time, so a look in advance would not pay.
    match LocalDisks::of(core, &window).filter(|disks| width != Width::Wide || disks.seem_cached()) {
        Some(disks) => future::ok(disks.read(version, window)).left_future(),
        None => run_in_task(&core.context, async move { fetch(&version, window).await }).map_ok(whole).right_future(),
    }
}

/// Returns the widest windows for which a read of `length` bytes gets memory, and that memory.
fn reserve(budget: Option<&ByteBudget>, length: u64, reads_ahead: bool) -> (Width, Option<BytePermit>) {
    let take = |bytes: u64| budget?.try_take(length.min(bytes));
    if length <= NARROW_WINDOW_BYTES {
        (Width::Normal, None)
    } else if reads_ahead && let Some(memory) = take(WINDOWS_AHEAD as u64 * WIDE_WINDOW_BYTES) {
        (Width::Wide, Some(memory))
    } else if let Some(memory) = take(WINDOW_BYTES) {
        (Width::Normal, Some(memory))
    } else {
        (Width::Narrow, None)
    }
}

impl Stream for BodyStream {
    type Item = Result<Bytes, StreamError>;

    fn poll_next(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        let next = self.pieces.poll_next_unpin(context);
        if let Poll::Ready(Some(Err(_))) = next {
            // End the stream. Later windows might already have been read, but returning them would leave a gap in the
            // body.
            self.pieces = stream::empty().boxed();
        }
        next
    }
}

#[cfg(test)]
mod tests {
    use cairn_types::MIB;

    use super::{ByteBudget, Width, reserve};

    #[test]
    fn a_read_gets_the_widest_windows_that_fit() {
        let budget = ByteBudget::new(6 * MIB);
        let reads = [(); 4].map(|()| reserve(Some(&budget), 8 * MIB, true));
        assert_eq!(reads.map(|(width, _)| width), [Width::Wide, Width::Normal, Width::Normal, Width::Narrow]);
    }
}
