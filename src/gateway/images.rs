//! The threads, the queue and the memory for pictures.
//!
//! # Invariants
//! A request waits for memory only while it holds none, and for a thread only once it has all of its memory. So two
//! requests never wait for each other. Work keeps its thread and its memory until it ends, even if its client has left.

use std::sync::{Arc, Weak};

use bytes::Bytes;
use cairn_images::{Font, ImageError, Plan};
use cairn_runtime::files::blocking;
use cairn_runtime::{Clock, gauges};
use cairn_s3::{S3Error, S3ErrorCode};
use cairn_types::MIB;
use parking_lot::Mutex;
use tokio::sync::Semaphore;

use crate::limits::{ANSWER_WAIT_MAX, IMAGE_REQUESTS_MAX, IMAGE_WORK_MAX};
use crate::request::{AnswerMemory, AnswerRoom, Recipient};

/// `docs/reference/settings.md` explains each value.
#[derive(Clone, Debug)]
pub struct ImageSettings {
    pub threads: usize,
    pub memory_bytes: u64,
    pub font: Option<Font>,
}

pub(crate) struct Images {
    settings: ImageSettings,
    clock: Clock,
    memory: AnswerMemory,
    threads: Arc<Semaphore>,
    /// The caller of each request that waits or runs.
    callers: Arc<Mutex<Vec<Caller>>>,
}

#[derive(Clone)]
struct Caller {
    recipient: Recipient,
    /// One permit for each thread, shared by the recipient's requests. Only their holders queue for a thread, so other
    /// callers never wait behind the whole backlog.
    turns: Arc<Semaphore>,
}

/// A request's place in the queue, which is released when this value is dropped.
pub(crate) struct QueuePlace<'a> {
    images: &'a Images,
    caller: Caller,
}

impl Images {
    pub(crate) fn new(clock: &Clock, settings: ImageSettings) -> Self {
        let count = settings.threads.min(IMAGE_REQUESTS_MAX);
        let (threads, callers) = (Arc::new(Semaphore::new(count)), Arc::new(Mutex::new(Vec::new())));
        gauges::limit("image_threads", count as u64, &threads, move |free| (count - free.available_permits()) as u64);
        gauges::limit("image_requests", IMAGE_REQUESTS_MAX as u64, &callers, |callers| callers.lock().len() as u64);
        let memory = AnswerMemory::of_images(clock, settings.memory_bytes);
        Self { settings, clock: clock.clone(), memory, threads, callers }
    }

    pub(crate) fn font(&self) -> Option<&Font> {
        self.settings.font.as_ref()
    }

    /// Answers `SlowDown` if the queue is full, or if `recipient` holds half of it.
    pub(crate) fn enqueue(&self, recipient: Recipient) -> Result<QueuePlace<'_>, S3Error> {
        let mut callers = self.callers.lock();
        let own = callers.iter().filter(|other| other.recipient == recipient).count();
        if callers.len() >= IMAGE_REQUESTS_MAX || own >= IMAGE_REQUESTS_MAX / 2 {
            return Err(busy());
        }
        let known = callers.iter().find(|other| other.recipient == recipient).cloned();
        let turns = self.settings.threads.min(IMAGE_REQUESTS_MAX);
        let caller = known.unwrap_or_else(|| Caller { recipient, turns: Arc::new(Semaphore::new(turns)) });
        callers.push(caller.clone());
        Ok(QueuePlace { images: self, caller })
    }

    /// Refuses a picture that would not fit even on an idle server.
    pub(crate) fn require_fit(&self, bytes: u64) -> Result<(), S3Error> {
        if bytes <= self.settings.memory_bytes {
            return Ok(());
        }
        let (needed, all) = (bytes.div_ceil(MIB), self.settings.memory_bytes / MIB);
        let message = format!("The picture needs {needed} MiB of memory, but the server's image-memory is {all} MiB.");
        Err(S3Error::with_message(S3ErrorCode::BadRequest, message))
    }
}

impl QueuePlace<'_> {
    pub(crate) async fn reserve(&self, bytes: u64) -> Result<AnswerRoom, S3Error> {
        self.images.require_fit(bytes)?;
        self.images.memory.reserve(self.caller.recipient, bytes).await.map_err(|_| busy())
    }

    /// Returns the result, and the part of `room` that it needs.
    ///
    /// # Cancel safety
    /// If the call is dropped, the work stops after its current step.
    pub(crate) async fn run(self, plan: Plan, mut room: AnswerRoom) -> Result<(Bytes, AnswerRoom), S3Error> {
        let clock = &self.images.clock;
        let permits = async {
            let turn = Arc::clone(&self.caller.turns).acquire_owned().await?;
            Arc::clone(&self.images.threads).acquire_owned().await.map(|thread| (thread, turn))
        };
        let thread = clock.within(ANSWER_WAIT_MAX, permits).await;
        let thread = thread.map_err(|_| busy())?.expect("the semaphores are never closed");
        let (waiter, began) = (Arc::new(()), clock.now());
        let watched = Arc::downgrade(&waiter);
        let work = blocking(async move {
            let _thread = thread;
            let file = plan.run(&|| Weak::strong_count(&watched) == 0)?;
            room.shrink_to(file.len() as u64);
            Ok((Bytes::from(file), room))
        });
        let outcome = clock.within(IMAGE_WORK_MAX, work).await.unwrap_or(Ok(Err(ImageError::Stopped)));
        metrics::histogram!("cairn_image_seconds").record((clock.now() - began).as_secs_f64());
        outcome.map_err(|_| S3ErrorCode::InternalError)?.map_err(image_refusal)
    }
}

impl Drop for QueuePlace<'_> {
    fn drop(&mut self) {
        let mut callers = self.images.callers.lock();
        let index = callers
            .iter()
            .position(|caller| caller.recipient == self.caller.recipient)
            .expect("a place stays in the queue");
        callers.swap_remove(index);
    }
}

pub(crate) fn image_refusal(error: ImageError) -> S3Error {
    let code = match error {
        ImageError::Recipe(_) => S3ErrorCode::InvalidArgument,
        // SDKs would repeat a 503, and the work would take as long again.
        ImageError::Picture(_) | ImageError::Incomplete | ImageError::Stopped => S3ErrorCode::BadRequest,
        ImageError::NoFont => S3ErrorCode::NotImplemented,
    };
    S3Error::with_message(code, error.to_string())
}

fn busy() -> S3Error {
    S3Error::with_message(S3ErrorCode::SlowDown, "Too many pictures are waiting. Try again later.")
}
