//! The body of an answer, read piece by piece or up to a limit.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cairn_runtime::boxed;
use cairn_types::Address;
use http_body_util::BodyExt;
use hyper::body::{Body, Incoming};

use crate::client::Reuse;
use crate::connection::Connection;
use crate::error::HttpError;
use crate::pool::Pool;

/// The unread part of an answer. It occupies its connection until it is dropped, and may outlive its client.
pub struct AnswerBody {
    pub(crate) incoming: Incoming,
    /// `None` only during the drop.
    pub(crate) connection: Option<Connection>,
    pub(crate) pool: Arc<Pool>,
    pub(crate) reuse: Reuse,
    pub(crate) stall: Duration,
}

impl AnswerBody {
    /// Returns the next piece, or `None` at the end. Fails if the body is cut short. Stop reading after a failure.
    #[boxed]
    pub async fn next_piece(&mut self) -> Result<Option<Bytes>, HttpError> {
        let failure = match self.pool.clock.within(self.stall, self.incoming.frame()).await.map(Option::transpose) {
            // A frame without data holds the trailers, which end the body.
            Ok(Ok(frame)) => return Ok(frame.and_then(|frame| frame.into_data().ok())),
            Ok(Err(error)) => HttpError::Broken(error),
            Err(elapsed) => HttpError::Stalled(elapsed),
        };
        self.close_afterwards();
        self.pool.clear();
        Err(failure)
    }

    /// Reads the rest of the body. Fails as soon as more than `bytes_max` bytes have arrived.
    #[boxed]
    pub async fn read_to_end(&mut self, bytes_max: usize) -> Result<Vec<u8>, HttpError> {
        let mut all = Vec::new();
        while let Some(piece) = self.next_piece().await? {
            if piece.len() > bytes_max - all.len() {
                self.close_afterwards();
                return Err(HttpError::TooLarge { bytes_max });
            }
            all.extend_from_slice(&piece);
        }
        Ok(all)
    }

    /// Returns the number of unread bytes, if the server has announced a length.
    pub fn announced_bytes(&self) -> Option<u64> {
        self.incoming.size_hint().exact()
    }

    /// Returns the address that has answered.
    pub fn address(&self) -> &Address {
        &self.connection.as_ref().expect("the connection is there until the drop").address
    }

    /// Closes the connection when this body is dropped, instead of reusing it.
    pub fn close_afterwards(&mut self) {
        self.reuse = Reuse::Never;
    }
}

impl Drop for AnswerBody {
    /// Keeps the connection even if the body was not read to its end. In that case hyper closes the connection, and the
    /// pool skips it.
    fn drop(&mut self) {
        if let (Some(connection), Reuse::UntilShutdown) = (self.connection.take(), self.reuse) {
            self.pool.put(connection);
        }
    }
}
