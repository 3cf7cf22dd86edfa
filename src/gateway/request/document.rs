//! Reads documents (small XML or JSON bodies) into memory, within a budget.
//!
//! # Invariants
//! The label X2 names the invariant that the rule supports. See `docs/internals/invariants.md`.
//!
//! X2: memory is reserved as bytes arrive, not in advance for the length that the client announces. Anonymous and
//! authenticated callers have separate budgets.

use bytes::{Bytes, BytesMut};
use cairn_http_server::http1::RequestBody;
use cairn_runtime::permits::{ByteBudget, BytePermit};
use cairn_s3::operation::document_too_large;
use cairn_s3::payload::{BodyProof, PayloadDecoder, PayloadPlan};
use cairn_s3::{S3Error, S3ErrorCode};
use http::HeaderMap;
use http::header::CONTENT_LENGTH;

use super::exchange::Caller;
use crate::gateway::Gateway;
use crate::limits::{DOCUMENT_STEP_BYTES, DOCUMENT_WAIT_MAX};

/// The kind of sender, as far as it is known before the document is read. It selects the memory budget.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Sender {
    Authenticated,
    Anonymous,
    /// The document is a form that must be read before its sender can be authenticated.
    NotYetKnown,
}

impl From<&Caller> for Sender {
    fn from(caller: &Caller) -> Self {
        match caller {
            Caller::Authenticated(_) => Self::Authenticated,
            Caller::Anonymous => Self::Anonymous,
        }
    }
}

/// The memory budgets for documents, one for each kind of sender.
pub(crate) struct DocumentMemory {
    authenticated: ByteBudget,
    anonymous: ByteBudget,
    form: ByteBudget,
}

impl DocumentMemory {
    /// Divides `bytes` among the three kinds of sender. Anonymous callers get only a ninth, because they send few
    /// documents: mainly `DeleteObjects` in public buckets. Two ninths are left for `AnswerMemory`.
    pub(crate) fn new(bytes: u64) -> Self {
        let ninth = bytes / 9;
        Self {
            authenticated: ByteBudget::new(4 * ninth).shown_as("document_bytes"),
            anonymous: ByteBudget::new(ninth).shown_as("anonymous_document_bytes"),
            form: ByteBudget::new(2 * ninth).shown_as("form_bytes"),
        }
    }

    pub(crate) fn room_for(&self, sender: Sender) -> DocumentRoom {
        let share = match sender {
            Sender::Authenticated => &self.authenticated,
            Sender::Anonymous => &self.anonymous,
            Sender::NotYetKnown => &self.form,
        };
        DocumentRoom { share: share.clone(), bytes: 0, permits: Vec::new() }
    }
}

/// The memory reserved for one document; returned on drop.
pub(crate) struct DocumentRoom {
    share: ByteBudget,
    bytes: u64,
    permits: Vec<BytePermit>,
}

impl DocumentRoom {
    /// Grows the reservation to at least `bytes` in total. It grows by doubling, like the buffer that holds the
    /// document.
    ///
    /// # Errors
    /// `SlowDown` if the budget is used up.
    pub(crate) fn grow_to(&mut self, bytes: u64) -> Result<(), S3Error> {
        while self.bytes < bytes {
            let step = self.bytes.max(DOCUMENT_STEP_BYTES);
            self.permits.push(self.share.try_take(step).ok_or(S3ErrorCode::SlowDown)?);
            self.bytes += step;
        }
        Ok(())
    }
}

pub(crate) struct Document {
    bytes: Bytes,
    _room: DocumentRoom,
}

impl Document {
    pub(crate) fn bytes(&self) -> &[u8] {
        &self.bytes
    }

    /// Returns the bytes without a copy. They count against the memory for documents only while `self` exists.
    pub(crate) fn shared(&self) -> Bytes {
        self.bytes.clone()
    }
}

/// When a document is verified.
#[allow(clippy::large_enum_variant, reason = "the large variant is the common one, and a box would cost an allocation")]
pub(crate) enum DocumentCheck {
    /// While it is read, against the proof in the request's head.
    Now(BodyProof),
    /// Afterwards, together with the request's signature.
    WithSignature,
}

pub(crate) struct DocumentPlan {
    pub(crate) sender: Sender,
    pub(crate) check: DocumentCheck,
    pub(crate) bytes_max: usize,
}

/// Reads a whole document into memory.
///
/// # Errors
/// `MaxMessageLengthExceeded`; `SlowDown` if the memory budget is used up; `RequestTimeout` if the document takes too
/// long; an error if the body does not match the proof in `plan.check`.
pub(crate) async fn read_document(
    gateway: &Gateway,
    body: &mut RequestBody,
    headers: &HeaderMap,
    plan: DocumentPlan,
) -> Result<Document, S3Error> {
    let declared = headers.get(CONTENT_LENGTH).and_then(|value| value.to_str().ok()?.parse::<u64>().ok());
    if declared.is_some_and(|length| length > plan.bytes_max as u64) {
        return Err(document_too_large(plan.bytes_max));
    }
    let room = gateway.documents().room_for(plan.sender);
    let read = read_into(room, body, headers, plan);
    match gateway.context().clock.within(DOCUMENT_WAIT_MAX, read).await {
        Ok(document) => document,
        Err(_) => Err(S3ErrorCode::RequestTimeout.into()),
    }
}

async fn read_into(
    mut room: DocumentRoom,
    body: &mut RequestBody,
    headers: &HeaderMap,
    DocumentPlan { check, bytes_max, .. }: DocumentPlan,
) -> Result<Document, S3Error> {
    let mut decoder = match check {
        DocumentCheck::Now(proof) => Some(PayloadDecoder::new(PayloadPlan::new(proof, headers, None, None)?)),
        DocumentCheck::WithSignature => None,
    };
    let mut all = BytesMut::new();
    let mut pieces = Vec::new();
    while let Some(piece) = body.next().await {
        match &mut decoder {
            Some(decoder) => decoder.push(piece?, &mut pieces)?,
            None => pieces.push(piece?),
        }
        for piece in pieces.drain(..) {
            if all.len() + piece.len() > bytes_max {
                return Err(document_too_large(bytes_max));
            }
            room.grow_to((all.len() + piece.len()) as u64)?;
            all.extend_from_slice(&piece);
        }
    }
    if let Some(decoder) = decoder {
        decoder.finish()?;
    }
    Ok(Document { bytes: all.freeze(), _room: room })
}

#[cfg(test)]
mod tests {
    use cairn_s3::S3ErrorCode;
    use cairn_s3::limits::{COMPLETE_BODY_BYTES_MAX, DELETE_OBJECTS_BODY_BYTES_MAX};

    use super::{DocumentMemory, Sender};
    use crate::limits::DOCUMENT_MEMORY_MIN;

    #[test]
    fn a_document_reserves_little_memory_until_its_bytes_arrive() {
        let memory = DocumentMemory::new(DOCUMENT_MEMORY_MIN);
        let slow: Vec<_> = (0..1_000)
            .map(|_| {
                let mut room = memory.room_for(Sender::Authenticated);
                room.grow_to(1).expect("one byte came");
                room
            })
            .collect();
        assert_eq!(memory.room_for(Sender::Authenticated).grow_to(COMPLETE_BODY_BYTES_MAX as u64), Ok(()));
        drop(slow);
    }

    #[test]
    fn anonymous_callers_cannot_exhaust_the_memory_of_others() {
        let memory = DocumentMemory::new(DOCUMENT_MEMORY_MIN);
        let mut taken = Vec::new();
        let refused = loop {
            let mut room = memory.room_for(Sender::Anonymous);
            match room.grow_to(DELETE_OBJECTS_BODY_BYTES_MAX as u64) {
                Ok(()) => taken.push(room),
                Err(error) => break error.code,
            }
        };
        assert_eq!(refused, S3ErrorCode::SlowDown);
        for sender in [Sender::Authenticated, Sender::NotYetKnown] {
            assert_eq!(memory.room_for(sender).grow_to(COMPLETE_BODY_BYTES_MAX as u64), Ok(()), "{sender:?}");
        }
        taken.clear();
        assert_eq!(memory.room_for(Sender::Anonymous).grow_to(1), Ok(()), "dropped documents return their memory");
    }
}
