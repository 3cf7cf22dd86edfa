//! Streams the bytes of a version from the source to a client.

use std::ops::Range;

use bytes::Bytes;
use cairn_objects::{ForeignBody, StreamError};
use cairn_sources::{Body, Entry, Extent, ObjectHead, SourceError};
use futures::future::BoxFuture;
use futures::stream::BoxStream;
use futures::{FutureExt, StreamExt, TryFutureExt, TryStreamExt};

use super::flights::Cargo;
use super::parts::Multipart;
use super::{Overlay, Urgency};
use crate::checked;

#[derive(Clone)]
pub(super) struct SourceBody {
    pub(super) overlay: Overlay,
    pub(super) entry: Entry,
    pub(super) head: ObjectHead,
    /// The copy that a read starts. A request that is denied, or that gets 304, reads nothing.
    pub(super) cargo: Cargo,
}

impl ForeignBody for SourceBody {
    fn read(&self, range: Range<u64>) -> BoxStream<'static, Result<Bytes, StreamError>> {
        self.clone().open(range).try_flatten_stream().map_err(failed).boxed()
    }

    fn parts_count(&self) -> Option<u32> {
        self.head.parts
    }

    fn find_part(&self, number: u16) -> BoxFuture<'_, Result<Range<u64>, StreamError>> {
        let found = async move {
            let opened = self.overlay.source(Urgency::Awaited)?.open(&self.entry, Extent::Part(number.into())).await?;
            let is_part = |range: &Range<u64>| self.head.parts == Some(1) || !self.is_whole(range);
            opened.range.filter(is_part).ok_or_else(|| {
                self.overlay.fetch_in_background(self.cargo.clone());
                SourceError::Refused("the source ignores partNumber".to_owned())
            })
        };
        found.map_err(failed).boxed()
    }
}

impl SourceBody {
    fn is_whole(&self, range: &Range<u64>) -> bool {
        range.start == 0 && Some(range.end) == self.entry.size
    }

    async fn open(self, range: Range<u64>) -> Result<Body, SourceError> {
        let source = self.overlay.source(Urgency::Awaited)?;
        self.overlay.fetch_in_background(self.cargo.clone());
        if let Some(multipart) = Multipart::of(&source, &self.entry, &self.head).filter(|_| self.is_whole(&range)) {
            return Ok(multipart.stream());
        }
        let extent = if self.is_whole(&range) { Extent::Whole } else { Extent::Range(range.clone()) };
        let opened = source.open(&self.entry, extent).await?;
        if opened.range.as_ref() != Some(&range) {
            return Err(SourceError::Changed);
        }
        Ok(if self.is_whole(&range) { checked(&self.entry, opened) } else { opened.body })
    }
}

fn failed(error: SourceError) -> StreamError {
    StreamError::Foreign(error.to_string())
}
