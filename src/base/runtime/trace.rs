//! Traces: one tree of timed steps (spans) for a request, across tasks and processes.
//!
//! While a traced future is polled, a thread-local variable holds the current span. A new task belongs to a trace only
//! if its future is wrapped by [`inherit`]. This matters for a task that serves many requests, such as a pooled
//! connection. One request spawns that task, but the task must stay out of this request's trace.
//!
//! # Invariants
//! Outside of a trace, a [`Span`] allocates nothing and reads neither the clock nor randomness. Ending a span never
//! waits: if the queue of ended spans is full, the span is counted as lost.

use std::cell::Cell;
use std::fmt;
use std::num::NonZeroU64;
use std::pin::Pin;
use std::sync::OnceLock;
use std::task::{Context as PollContext, Poll, ready};

use metrics::Counter;
use tokio::sync::mpsc;

use crate::{Clock, Context, Entropy, Instant};

/// The HTTP header that names the caller's span (W3C Trace Context).
pub const TRACEPARENT: &str = "traceparent";

static TRACER: OnceLock<Tracer> = OnceLock::new();

thread_local! {
    static CURRENT: Cell<Option<SpanId>> = const { Cell::new(None) };
}

struct Tracer {
    clock: Clock,
    entropy: Entropy,
    ratio: f64,
    ended: mpsc::Sender<Box<SpanData>>,
    lost: Counter,
}

/// Turns tracing on for this process. A request without a `traceparent` is traced with probability `ratio`. Each span
/// is sent to `ended` when it ends.
pub fn enable(context: &Context, ratio: f64, ended: mpsc::Sender<Box<SpanData>>) {
    let lost = metrics::counter!("cairn_trace_lost_spans_total");
    TRACER.get_or_init(|| Tracer {
        clock: context.clock.clone(),
        entropy: context.entropy.clone(),
        ratio,
        ended,
        lost,
    });
}

/// Names a span and its trace. Displays as the value of a `traceparent` header.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct SpanId {
    pub trace: [u8; 16],
    pub span: NonZeroU64,
}

impl fmt::Display for SpanId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "00-{:032x}-{:016x}-01", u128::from_be_bytes(self.trace), self.span)
    }
}

/// The content of a valid `traceparent` header.
#[derive(PartialEq, Eq, Debug)]
enum Parent {
    /// The caller traces this request.
    Sampled(SpanId),
    NotSampled,
}

impl Parent {
    fn parse(header: &str) -> Option<Self> {
        let mut fields = header.split('-');
        let mut number = |digits: usize| {
            let is_hex = |field: &&str| field.bytes().all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f'));
            u128::from_str_radix(fields.next().filter(|field| field.len() == digits).filter(is_hex)?, 16).ok()
        };
        let (version, trace, span, flags) = (number(2)?, number(32)?, number(16)?, number(2)?);
        // Version ff and a trace id of 0 are invalid. Only versions after 00 are allowed to have more than four fields.
        if version == 0xff || trace == 0 || (version == 0 && fields.next().is_some()) {
            return None;
        }
        let id = SpanId { trace: trace.to_be_bytes(), span: NonZeroU64::new(span as u64)? };
        Some(if flags & 1 == 1 { Self::Sampled(id) } else { Self::NotSampled })
    }
}

/// The kind of a span, with the numbers that OpenTelemetry uses.
#[derive(Clone, Copy, Debug)]
pub enum SpanKind {
    Internal = 1,
    Server = 2,
    Client = 3,
}

#[derive(Debug)]
pub enum Attribute {
    Text(String),
    Number(u64),
}

#[derive(Debug)]
pub struct SpanData {
    pub id: SpanId,
    pub parent: Option<NonZeroU64>,
    pub name: String,
    pub kind: SpanKind,
    pub began: Instant,
    pub ended: Instant,
    pub attributes: Vec<(&'static str, Attribute)>,
    pub has_failed: bool,
}

/// A step of a request. It ends when it is dropped. `Span::default()` belongs to no trace and records nothing.
#[derive(Default)]
pub struct Span(Option<Box<SpanData>>);

impl Span {
    /// Begins the span of a client's request. A valid `traceparent` decides whether the request is traced. Without one,
    /// the request is traced with the probability that was passed to `enable`.
    pub fn request<'a>(name: &str, traceparent: impl FnOnce() -> Option<&'a str>) -> Self {
        let Some(tracer) = TRACER.get() else { return Self(None) };
        match traceparent().and_then(Parent::parse) {
            Some(Parent::Sampled(parent)) => Self::begin(name, SpanKind::Server, Some(parent)),
            None if (tracer.entropy.u64() as f64) < tracer.ratio * u64::MAX as f64 => {
                Self::begin(name, SpanKind::Server, None)
            }
            Some(Parent::NotSampled) | None => Self(None),
        }
    }

    /// Begins the span of a call from another process, if the caller traces the call.
    pub fn incoming_call<'a>(name: &str, traceparent: impl FnOnce() -> Option<&'a str>) -> Self {
        match TRACER.get().and_then(|_| Parent::parse(traceparent()?)) {
            Some(Parent::Sampled(parent)) => Self::begin(name, SpanKind::Server, Some(parent)),
            Some(Parent::NotSampled) | None => Self(None),
        }
    }

    /// Begins the span of a call to another process, below the current span.
    #[inline]
    pub fn outgoing_call(name: &str) -> Self {
        current().map_or_else(Self::default, |parent| Self::begin(name, SpanKind::Client, Some(parent)))
    }

    /// Begins the span of work in this process, below the current span.
    #[inline]
    pub fn step(name: &str) -> Self {
        current().map_or_else(Self::default, |parent| Self::begin(name, SpanKind::Internal, Some(parent)))
    }

    fn begin(name: &str, kind: SpanKind, parent: Option<SpanId>) -> Self {
        let Some(Tracer { clock, entropy, .. }) = TRACER.get() else { return Self(None) };
        let id = SpanId {
            trace: parent.map_or_else(|| entropy.bytes(), |parent| parent.trace),
            span: NonZeroU64::MIN.saturating_add(entropy.u64()),
        };
        let (parent, began) = (parent.map(|parent| parent.span), clock.now());
        let (name, attributes) = (name.to_owned(), Vec::new());
        Self(Some(Box::new(SpanData { id, parent, name, kind, began, ended: began, attributes, has_failed: false })))
    }

    /// Returns `None` outside of a trace.
    #[inline]
    pub fn id(&self) -> Option<SpanId> {
        self.0.as_ref().map(|data| data.id)
    }

    pub fn with_text(self, name: &'static str, value: impl fmt::Display) -> Self {
        self.with(name, || Attribute::Text(value.to_string()))
    }

    pub fn with_number(self, name: &'static str, value: impl Into<u64>) -> Self {
        self.with(name, || Attribute::Number(value.into()))
    }

    fn with(mut self, name: &'static str, value: impl FnOnce() -> Attribute) -> Self {
        if let Some(data) = &mut self.0 {
            data.attributes.push((name, value()));
        }
        self
    }

    pub fn mark_failed(&mut self) {
        if let Some(data) = &mut self.0 {
            data.has_failed = true;
        }
    }

    /// Runs `future` within this span, then ends the span. An error marks the span as failed.
    pub fn run<F>(self, future: F) -> Spanned<F> {
        Spanned { span: self, future }
    }
}

impl Drop for Span {
    #[inline]
    fn drop(&mut self) {
        if let Some(mut data) = self.0.take()
            && let Some(tracer) = TRACER.get()
        {
            data.ended = tracer.clock.now();
            if tracer.ended.try_send(data).is_err() {
                tracer.lost.increment(1);
            }
        }
    }
}

/// Returns the current span, or `None` outside of a trace.
#[inline]
pub fn current() -> Option<SpanId> {
    CURRENT.get()
}

/// Calls `work` with `span` as the current span.
#[inline]
pub fn enter<T>(span: Option<SpanId>, work: impl FnOnce() -> T) -> T {
    /// Restores the outer span, also after a panic.
    struct Outer(Option<SpanId>);

    impl Drop for Outer {
        fn drop(&mut self) {
            CURRENT.set(self.0);
        }
    }

    let _outer = span.map(|span| Outer(CURRENT.replace(Some(span))));
    work()
}

/// Makes `span` the current span whenever `future` is polled.
pub fn within<F>(span: Option<SpanId>, future: F) -> Within<F> {
    Within { span, future }
}

/// Keeps `future` in the current trace when another task runs it.
pub fn inherit<F>(future: F) -> Within<F> {
    within(current(), future)
}

pin_project_lite::pin_project! {
    /// The future of [`within`].
    pub struct Within<F> {
        span: Option<SpanId>,
        #[pin]
        future: F,
    }
}

impl<F: Future> Future for Within<F> {
    type Output = F::Output;

    fn poll(self: Pin<&mut Self>, poll: &mut PollContext<'_>) -> Poll<F::Output> {
        let this = self.project();
        enter(*this.span, || this.future.poll(poll))
    }
}

pin_project_lite::pin_project! {
    /// The future of [`Span::run`].
    pub struct Spanned<F> {
        span: Span,
        #[pin]
        future: F,
    }
}

impl<T, E, F: Future<Output = Result<T, E>>> Future for Spanned<F> {
    type Output = F::Output;

    fn poll(self: Pin<&mut Self>, poll: &mut PollContext<'_>) -> Poll<F::Output> {
        let this = self.project();
        let result = ready!(enter(this.span.id(), || this.future.poll(poll)));
        if result.is_err() {
            this.span.mark_failed();
        }
        Poll::Ready(result)
    }
}

#[cfg(test)]
mod tests {
    use std::panic::catch_unwind;

    use futures::FutureExt;

    use super::{Parent, SpanId, current, enter, inherit};

    const HEADER: &str = "00-0af7651916cd43dd8448eb211c80319c-00f067aa0ba902b7-01";

    fn span() -> SpanId {
        let Some(Parent::Sampled(span)) = Parent::parse(HEADER) else { panic!("the header is valid") };
        span
    }

    #[test]
    fn only_a_valid_traceparent_is_accepted() {
        assert_eq!(span().to_string(), HEADER);
        assert_eq!(Parent::parse(&HEADER.replace("-01", "-02")), Some(Parent::NotSampled));
        assert_eq!(Parent::parse(&format!("01{}-more", &HEADER[2..])), Some(Parent::Sampled(span())));
        for bad in [
            String::new(),
            HEADER.to_uppercase(),
            format!("{HEADER}-more"),
            format!("ff{}", &HEADER[2..]),
            HEADER.replace("-0af", "-+af"),
            HEADER.replace(&HEADER[3..35], &"0".repeat(32)),
            HEADER.replace(&HEADER[36..52], &"0".repeat(16)),
        ] {
            assert_eq!(Parent::parse(&bad), None, "{bad}");
        }
    }

    #[test]
    fn a_span_follows_its_future_and_never_stays_on_the_thread() {
        let inherited = enter(Some(span()), || inherit(async { current() }));
        assert_eq!(inherited.now_or_never(), Some(Some(span())));
        assert!(catch_unwind(|| enter(Some(span()), || panic!("inside"))).is_err());
        assert_eq!(current(), None);
    }
}
