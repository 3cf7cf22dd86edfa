//! The bodies of answers, in the form that hyper sends.

use std::pin::Pin;
use std::task::{Context as PollContext, Poll};

use bytes::Bytes;
use futures::Stream;
use http_body::{Body, Frame, SizeHint};

/// The rest of a body cannot be read. The status was already sent, so the only way to tell the client is to close the
/// connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("the rest of the body cannot be read")]
pub struct BodyCut;

pub(crate) type Pieces = Pin<Box<dyn Stream<Item = Result<Bytes, BodyCut>> + Send>>;

/// The body of an answer.
pub enum ResponseBody {
    Empty,
    /// Bytes that are sent together with the head in one write.
    Whole(Bytes),
    /// A body of known length that is read while it is sent.
    Stream {
        /// The first bytes, read before the head was sent.
        first: Option<Bytes>,
        rest: Pieces,
        left: u64,
    },
    /// A body of unknown length.
    Unbounded(Pieces),
}

impl ResponseBody {
    /// Hides the type of another body, which has no trailers.
    pub fn of(mut body: impl Body<Data = Bytes> + Send + Unpin + 'static) -> Self {
        let length = body.size_hint().exact();
        let rest = Box::pin(futures::stream::poll_fn(move |context| {
            let frame = std::task::ready!(Pin::new(&mut body).poll_frame(context));
            Poll::Ready(frame.map(|frame| frame.ok().and_then(|frame| frame.into_data().ok()).ok_or(BodyCut)))
        }));
        match length {
            Some(0) => Self::Empty,
            Some(left) => Self::Stream { first: None, rest, left },
            None => Self::Unbounded(rest),
        }
    }
}

impl Body for ResponseBody {
    type Data = Bytes;
    type Error = BodyCut;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut PollContext<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, BodyCut>>> {
        match &mut *self {
            Self::Empty => Poll::Ready(None),
            Self::Whole(bytes) => {
                let bytes = std::mem::take(bytes);
                *self = Self::Empty;
                Poll::Ready(Some(Ok(Frame::data(bytes))))
            }
            Self::Stream { first, rest, left } => {
                let piece = match first.take() {
                    Some(bytes) => Poll::Ready(Some(Ok(bytes))),
                    None if *left == 0 => Poll::Ready(None),
                    None => rest.as_mut().poll_next(context),
                };
                piece.map(|piece| match piece {
                    Some(Ok(bytes)) if bytes.len() as u64 <= *left => {
                        *left -= bytes.len() as u64;
                        Some(Ok(Frame::data(bytes)))
                    }
                    None if *left == 0 => None,
                    // More or fewer bytes than announced would corrupt the answer.
                    Some(_) | None => Some(Err(BodyCut)),
                })
            }
            Self::Unbounded(pieces) => {
                pieces.as_mut().poll_next(context).map(|piece| piece.map(|piece| piece.map(Frame::data)))
            }
        }
    }

    #[inline]
    fn is_end_stream(&self) -> bool {
        match self {
            Self::Empty => true,
            Self::Whole(bytes) => bytes.is_empty(),
            Self::Stream { left, .. } => *left == 0,
            Self::Unbounded(_) => false,
        }
    }

    #[inline]
    fn size_hint(&self) -> SizeHint {
        match self {
            Self::Empty => SizeHint::with_exact(0),
            Self::Whole(bytes) => SizeHint::with_exact(bytes.len() as u64),
            Self::Stream { left, .. } => SizeHint::with_exact(*left),
            Self::Unbounded(_) => SizeHint::default(),
        }
    }
}

/// A body that owns a guard value, so that the guard is dropped only when the body has been sent or abandoned.
pub struct Guarded<B, G> {
    body: B,
    _guard: G,
}

impl<B, G> Guarded<B, G> {
    pub fn new(body: B, guard: G) -> Self {
        Self { body, _guard: guard }
    }
}

impl<B: Body<Data = Bytes, Error = BodyCut> + Unpin, G: Unpin> Body for Guarded<B, G> {
    type Data = Bytes;
    type Error = BodyCut;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut PollContext<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, BodyCut>>> {
        Pin::new(&mut self.body).poll_frame(context)
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

/// One of two kinds of body.
pub enum EitherBody<L, R> {
    Left(L),
    Right(R),
}

impl<L, R> Body for EitherBody<L, R>
where
    L: Body<Data = Bytes, Error = BodyCut> + Unpin,
    R: Body<Data = Bytes, Error = BodyCut> + Unpin,
{
    type Data = Bytes;
    type Error = BodyCut;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut PollContext<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, BodyCut>>> {
        match &mut *self {
            Self::Left(body) => Pin::new(body).poll_frame(context),
            Self::Right(body) => Pin::new(body).poll_frame(context),
        }
    }

    fn is_end_stream(&self) -> bool {
        match self {
            Self::Left(body) => body.is_end_stream(),
            Self::Right(body) => body.is_end_stream(),
        }
    }

    fn size_hint(&self) -> SizeHint {
        match self {
            Self::Left(body) => body.size_hint(),
            Self::Right(body) => body.size_hint(),
        }
    }
}
