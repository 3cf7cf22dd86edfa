//! Shows a static manifest in a replica or a restored bucket with the names of that bucket. Clients delete the segments
//! that a manifest names, so the stored names would make them delete those of the original.

use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use cairn_catalog::rows::{BodyFacts, LargeBody};
use cairn_objects::{ForeignBody, StreamError};
use cairn_runtime::boxed;
use cairn_runtime::permits::BytePermit;
use cairn_s3::S3Error;
use cairn_s3::checksum::Md5Digest;
use cairn_s3::large_object::write_stored;
use cairn_types::s3::ETag;
use futures::future::{self, BoxFuture};
use futures::stream::BoxStream;
use futures::{FutureExt, StreamExt};

use super::joined::{copied_pieces, read_list};
use super::{Admitted, AuthorisedBucket, WhenFound};

struct Rewritten {
    json: Bytes,
    permit: Arc<Option<BytePermit>>,
}

impl AuthorisedBucket<WhenFound> {
    /// Takes an unlocked version whose manifest was not followed. Changes only a static manifest from another bucket.
    #[boxed]
    pub(crate) async fn with_present_names(&self, admitted: Admitted) -> Result<Admitted, S3Error> {
        let Some(LargeBody::Static(row)) = admitted.version().large() else { return Ok(admitted) };
        if row.written_in.as_ref().is_none_or(|name| name == self.name()) {
            return Ok(admitted);
        }
        let finder = self.segment_finder();
        let json = write_stored(&read_list(&finder, admitted.found.clone()).await?.segments);
        let size = json.len() as u64;
        let facts = BodyFacts { size, etag: ETag::new(Md5Digest::of(&json).to_hex()), ..BodyFacts::default() };
        let body = Rewritten { json, permit: Arc::new(finder.hold(size)?) };
        Ok(Admitted { found: admitted.found.with_body(facts, Arc::new(body)), is_rewritten: true, ..admitted })
    }
}

impl Admitted {
    /// Returns the ETag of the bytes of a static manifest that was not followed.
    pub(crate) fn etag_of_manifest(&self) -> Option<&ETag> {
        let Some(LargeBody::Static(row)) = self.version().large() else { return None };
        Some(if self.is_rewritten { &self.version().facts.etag } else { &row.own_etag })
    }
}

impl ForeignBody for Rewritten {
    fn read(&self, range: Range<u64>) -> BoxStream<'static, Result<Bytes, StreamError>> {
        copied_pieces(&self.json, range, Arc::clone(&self.permit)).map(Ok).boxed()
    }

    fn parts_count(&self) -> Option<u32> {
        None
    }

    fn find_part(&self, _: u16) -> BoxFuture<'_, Result<Range<u64>, StreamError>> {
        future::ok(0..self.json.len() as u64).boxed()
    }
}
