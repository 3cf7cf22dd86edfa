//! Receives the bytes of an object or part, verifies them, and stores them durably.

use std::pin::Pin;
use std::sync::{Arc, OnceLock};
use std::task::{Context as PollContext, Poll, ready};

use bytes::Bytes;
use cairn_catalog::rows::ChecksumOrigin;
use cairn_http_server::http1::RequestBody;
use cairn_objects::{BodySeal, StageTarget, Staged, VerifiedChecksum};
use cairn_s3::checksum::{BodyChecksum, ContentMd5};
use cairn_s3::payload::{BodyProof, PayloadDecoder, PayloadPlan, PayloadSummary};
use cairn_s3::{S3Error, S3ErrorCode};
use cairn_types::s3::{ChecksumAlgorithm, StorageClass};
use cairn_types::{BucketId, ObjectKey};
use futures::Stream;
use futures::stream::BoxStream;
use http::HeaderMap;
use http::header::{CONTENT_LENGTH, TRANSFER_ENCODING};

use super::errors::CallFailure;
use super::exchange::Exchange;
use super::form_file::FormFile;

/// The body of an authorised upload, not read yet.
pub(crate) struct Payload<'b>(Source<'b>);

enum Source<'b> {
    Body {
        body: &'b mut RequestBody,
        headers: &'b HeaderMap,
        proof: BodyProof,
    },
    /// The file in a posted form.
    File(FormFile<'b>),
    /// Bytes that the gateway has made, such as a processed picture.
    Made(Bytes),
}

/// The checksums that a body must match, and the algorithm of an additional checksum to compute.
#[derive(Clone, Copy)]
pub(crate) struct BodyChecks {
    pub(crate) content_md5: Option<ContentMd5>,
    pub(crate) checksum: Option<BodyChecksum>,
    /// The checksum algorithm that the object or upload requires. If the client sends no checksum with this algorithm,
    /// the gateway computes one.
    pub(crate) required_algorithm: Option<ChecksumAlgorithm>,
}

/// A complete body that is stored durably and matches its checksums. It is not visible to readers yet.
pub(crate) struct StagedBody {
    pub(crate) staged: Staged,
    /// The checksum that the client sent, verified.
    pub(crate) checksum: Option<VerifiedChecksum>,
}

impl<'b> Payload<'b> {
    pub(super) fn new(body: &'b mut RequestBody, headers: &'b HeaderMap, proof: BodyProof) -> Self {
        Self(Source::Body { body, headers, proof })
    }

    pub(crate) fn of_form(file: FormFile<'b>) -> Self {
        Self(Source::File(file))
    }

    pub(crate) fn of_bytes(bytes: Bytes) -> Self {
        Self(Source::Made(bytes))
    }

    pub(crate) fn is_from_client(&self) -> bool {
        !matches!(self.0, Source::Made(_))
    }

    /// Returns the number of bytes that the request announces, if that number is valid.
    pub(crate) fn length(&self) -> Option<u64> {
        match &self.0 {
            Source::Body { headers, proof, .. } => PayloadPlan::len_of(proof, headers).ok()?,
            Source::File(_) => None,
            Source::Made(bytes) => Some(bytes.len() as u64),
        }
    }

    /// Returns the decoded bytes as a stream. Trust the bytes only after the stream has ended: its last item is an
    /// error if the body does not match its signature or `checksum`. Polling again after the end is safe.
    pub(crate) fn into_stream(
        self,
        checksum: Option<BodyChecksum>,
    ) -> Result<BoxStream<'b, Result<Bytes, S3Error>>, S3Error> {
        let (raw, plan) = self.0.begin(checksum)?;
        Ok(Box::pin(Decoded::new(raw, plan, Arc::default())))
    }

    /// Reads the body to its end and stores it durably, without making it visible to readers. A body with a wrong
    /// checksum or signature can never be published.
    ///
    /// # Errors
    /// `MissingContentLength` if the request has neither `Content-Length` nor `Transfer-Encoding`. Also any error from
    /// reading or verifying the body.
    pub(crate) async fn stage(
        self,
        exchange: &Exchange,
        bucket: BucketId,
        key: &ObjectKey,
        class: StorageClass,
        seal: Option<BodySeal>,
        checks: BodyChecks,
    ) -> Result<StagedBody, S3Error> {
        let (raw, plan) = self.0.begin(checks.checksum)?;
        let sent_algorithm = checks.checksum.map(|checksum| checksum.algorithm());
        let algorithm_to_compute = checks.required_algorithm.filter(|required| sent_algorithm != Some(*required));
        let target = StageTarget {
            account: exchange.caller.account_id(),
            bucket,
            key: key.clone(),
            class,
            length: plan.len(),
            checksum: algorithm_to_compute,
            seal,
        };
        let summary = Arc::new(OnceLock::new());
        let stream = Decoded::new(raw, plan, Arc::clone(&summary));
        let staged = exchange.gateway.objects().stage(target, stream).await.map_err(CallFailure::from)?;
        if let Some(content_md5) = checks.content_md5 {
            content_md5.verify(&staged.measured().md5())?;
        }
        let summary: &PayloadSummary = summary.get().ok_or(S3ErrorCode::IncompleteBody)?;
        let verified = summary.checksum.map(|value| VerifiedChecksum { value, origin: ChecksumOrigin::Sent });
        Ok(StagedBody { staged, checksum: verified })
    }
}

impl<'b> Source<'b> {
    /// Returns the stream of bytes and the plan for decoding it. The decoder only verifies checksums that the client
    /// sent; `cairn-objects` computes the others while it stores the bytes.
    fn begin(self, sent: Option<BodyChecksum>) -> Result<(RawBytes<'b>, PayloadPlan), S3Error> {
        match self {
            Self::Body { body, headers, proof } => {
                if !headers.contains_key(CONTENT_LENGTH) && !headers.contains_key(TRANSFER_ENCODING) {
                    return Err(S3ErrorCode::MissingContentLength.into());
                }
                Ok((RawBytes::Body(body), PayloadPlan::new(proof, headers, sent, None)?))
            }
            // The request's headers describe the whole form, not the file, so ignore them. The file's length is known
            // only once it has been read.
            Self::File(file) => {
                let plan = PayloadPlan::new(BodyProof::None, &HeaderMap::new(), sent, None)?;
                Ok((RawBytes::File(Box::new(file)), plan))
            }
            Self::Made(bytes) => {
                let headers = HeaderMap::from_iter([(CONTENT_LENGTH, bytes.len().into())]);
                Ok((RawBytes::Made(Some(bytes)), PayloadPlan::new(BodyProof::None, &headers, sent, None)?))
            }
        }
    }
}

/// The bytes of a payload as they arrive, before they are decoded.
enum RawBytes<'b> {
    Body(&'b mut RequestBody),
    File(Box<FormFile<'b>>),
    Made(Option<Bytes>),
}

impl RawBytes<'_> {
    fn poll_next(&mut self, context: &mut PollContext<'_>) -> Poll<Option<Result<Bytes, S3Error>>> {
        match self {
            Self::Body(body) => body.poll_next(context),
            Self::File(file) => file.poll_next(context),
            Self::Made(bytes) => Poll::Ready(bytes.take().map(Ok)),
        }
    }
}

/// A stream of the decoded bytes of a payload. Its last item is an error if the payload does not match its checksum or
/// signature.
struct Decoded<'b> {
    raw: RawBytes<'b>,
    /// `None` once the decoder has finished or failed.
    decoder: Option<PayloadDecoder>,
    /// Decoded pieces of the payload, in reverse order so that `pop` returns the next piece.
    pieces: Vec<Bytes>,
    summary: Arc<OnceLock<PayloadSummary>>,
}

impl<'b> Decoded<'b> {
    fn new(raw: RawBytes<'b>, plan: PayloadPlan, summary: Arc<OnceLock<PayloadSummary>>) -> Self {
        Self { raw, decoder: Some(PayloadDecoder::new(plan)), pieces: Vec::new(), summary }
    }

    fn fail(&mut self, error: S3Error) -> Poll<Option<Result<Bytes, S3Error>>> {
        self.decoder = None;
        self.pieces.clear();
        Poll::Ready(Some(Err(error)))
    }
}

impl Stream for Decoded<'_> {
    type Item = Result<Bytes, S3Error>;

    fn poll_next(mut self: Pin<&mut Self>, context: &mut PollContext<'_>) -> Poll<Option<Self::Item>> {
        let this = &mut *self;
        loop {
            if let Some(piece) = this.pieces.pop() {
                return Poll::Ready(Some(Ok(piece)));
            }
            let Some(decoder) = &mut this.decoder else { return Poll::Ready(None) };
            match ready!(this.raw.poll_next(context)) {
                Some(Ok(bytes)) => match decoder.push(bytes, &mut this.pieces) {
                    Ok(()) => this.pieces.reverse(),
                    Err(error) => return this.fail(error),
                },
                Some(Err(error)) => return this.fail(error),
                None => {
                    let Some(decoder) = this.decoder.take() else { return Poll::Ready(None) };
                    match decoder.finish() {
                        Ok(summary) => this.summary.set(summary).expect("a decoder finishes once"),
                        Err(error) => return this.fail(error),
                    }
                }
            }
        }
    }
}
