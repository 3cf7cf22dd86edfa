//! Reads the body of a posted form: first its fields, then its file.

use std::task::{Context as PollContext, Poll, ready};

use bytes::Bytes;
use cairn_http_server::http1::RequestBody;
use cairn_s3::form::{FormBoundary, FormDecoder, FormFields, PostPolicy};
use cairn_s3::limits::FORM_FIELDS_BYTES_MAX;
use cairn_s3::{S3Error, S3ErrorCode};

use super::document::DocumentRoom;

/// The file of a form as a stream of bytes. The last item is an error if the form is cut short, or if its policy does
/// not allow the length of the file.
pub(crate) struct FormFile<'b> {
    body: &'b mut RequestBody,
    /// `None` once the decoder has finished or failed.
    decoder: Option<FormDecoder>,
    policy: Option<PostPolicy>,
    /// Decoded pieces of the file, in reverse order so that `pop` returns the next piece.
    pieces: Vec<Bytes>,
}

impl<'b> FormFile<'b> {
    /// Reads the fields of a form. Bytes of the file that arrive together with the last field are kept for `poll_next`.
    /// Reserves the memory for the fields in `room`. If the form is malformed, `on_malformed` gets the fields before
    /// the fault.
    ///
    /// # Errors
    /// Any error from reading or parsing the form; `SlowDown` if the memory budget is used up.
    pub(crate) async fn begin(
        body: &'b mut RequestBody,
        boundary: &FormBoundary,
        room: &mut DocumentRoom,
        on_malformed: impl Fn(&FormFields),
    ) -> Result<(FormFields, Self), S3Error> {
        let mut decoder = FormDecoder::new(boundary);
        let mut pieces = Vec::new();
        loop {
            if let Some(fields) = decoder.fields() {
                let fields = fields.clone();
                pieces.reverse();
                return Ok((fields, Self { body, decoder: Some(decoder), policy: None, pieces }));
            }
            match body.next().await {
                Some(piece) => {
                    room.grow_to(body.bytes().min(FORM_FIELDS_BYTES_MAX as u64))?;
                    decoder.push(piece?, &mut pieces).inspect_err(|_| on_malformed(decoder.fields_so_far()))?;
                }
                None => {
                    on_malformed(decoder.fields_so_far());
                    // The body ended before the file began. The decoder may know a more exact error.
                    decoder.finish()?;
                    return Err(S3ErrorCode::MalformedPOSTRequest.into());
                }
            }
        }
    }

    /// Notes that the sender is authenticated, so that waiting for the file does not count as an idle connection.
    pub(crate) fn note_authenticated(&mut self) {
        self.body.note_authenticated();
    }

    pub(crate) fn body(&mut self) -> &mut RequestBody {
        self.body
    }

    /// Makes the stream fail if the file has a length that the policy does not allow.
    pub(crate) fn with_length_limit(mut self, policy: Option<PostPolicy>) -> Self {
        self.policy = policy;
        self
    }

    /// Returns the next bytes of the file. Anything after the file is read and discarded.
    pub(crate) fn poll_next(&mut self, context: &mut PollContext<'_>) -> Poll<Option<Result<Bytes, S3Error>>> {
        loop {
            if let Some(piece) = self.pieces.pop() {
                return Poll::Ready(Some(Ok(piece)));
            }
            if self.decoder.is_none() {
                return Poll::Ready(None);
            }
            let next = ready!(self.body.poll_next(context));
            if let Err(error) = self.decode(next) {
                self.decoder = None;
                self.pieces.clear();
                return Poll::Ready(Some(Err(error)));
            }
            self.pieces.reverse();
        }
    }

    /// Decodes the next bytes of the body, or its end if `next` is `None`. Checks the file's length so far.
    fn decode(&mut self, next: Option<Result<Bytes, S3Error>>) -> Result<(), S3Error> {
        let is_complete = next.is_none();
        let file_bytes = match next {
            Some(bytes) => {
                let decoder = self.decoder.as_mut().expect("`poll_next` saw a decoder");
                decoder.push(bytes?, &mut self.pieces)?;
                decoder.file_bytes()
            }
            None => self.decoder.take().expect("`poll_next` saw a decoder").finish()?,
        };
        if let Some(policy) = &self.policy {
            policy.check_length(file_bytes, is_complete)?;
        }
        Ok(())
    }
}
