//! The body of a request, as an operation receives it.

use std::sync::Arc;
use std::sync::atomic::AtomicU64;

use cairn_http_server::http1::RequestBody;
use cairn_s3::operation::BodyKind;
use cairn_s3::payload::BodyProof;
use cairn_s3::{S3Error, S3ErrorCode};
use http::HeaderMap;

use super::document::{Document, DocumentCheck, DocumentPlan, Sender, read_document};
use super::exchange::Exchange;
use super::payload::Payload;

/// A request's body. A document (a small XML or JSON body) is in memory by the time an operation is served. A payload
/// (the bytes of an object) is still unread then.
pub(crate) struct Body<'b> {
    unread: &'b mut RequestBody,
    headers: &'b HeaderMap,
    /// The hash or the chunk signatures that the unread bytes must match.
    proof: BodyProof,
    document: Option<Document>,
}

impl<'b> Body<'b> {
    pub(crate) fn new(unread: &'b mut RequestBody, headers: &'b HeaderMap, proof: BodyProof) -> Self {
        Self { unread, headers, proof, document: None }
    }

    /// Prepares the body for an operation that takes a body of this `kind`. Refuses an encoding that the kind does not
    /// allow, and reads a document into memory.
    pub(crate) async fn prepare(&mut self, exchange: &Exchange, kind: BodyKind) -> Result<(), S3Error> {
        match kind {
            BodyKind::None => self.refuse_chunks(),
            BodyKind::Document { bytes_max } => {
                self.refuse_chunks()?;
                let check = DocumentCheck::Now(std::mem::replace(&mut self.proof, BodyProof::None));
                let plan = DocumentPlan { sender: Sender::from(&exchange.caller), check, bytes_max };
                self.document = Some(read_document(&exchange.gateway, self.unread, self.headers, plan).await?);
                Ok(())
            }
            BodyKind::Payload | BodyKind::Form => Ok(()),
        }
    }

    pub(crate) fn count_in(&mut self, counter: &Arc<AtomicU64>) {
        self.unread.count_in(counter);
    }

    /// Returns the document. It is empty for an operation that takes none.
    pub(crate) fn document(&self) -> &[u8] {
        self.document.as_ref().map_or(&[], Document::bytes)
    }

    /// Returns the unread bytes, for an operation that stores them.
    pub(crate) fn into_payload(self) -> Payload<'b> {
        Payload::new(self.unread, self.headers, self.proof)
    }

    /// Refuses the `aws-chunked` encoding, which only payloads may have.
    fn refuse_chunks(&self) -> Result<(), S3Error> {
        if !self.proof.is_chunked() {
            return Ok(());
        }
        let message = "This operation does not take a body in chunks";
        Err(S3Error::with_message(S3ErrorCode::InvalidRequest, message))
    }
}
