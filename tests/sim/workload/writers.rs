//! The clients of a run with an operator. They write each key once, so a ledger of the acknowledged objects is all the
//! history that the checks need.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cairn_runtime::sim::{Random, log};
use cairn_runtime::{Context, Instant, OnExit, TaskHandle};
use futures::StreamExt;
use futures::channel::oneshot;
use futures::stream::BoxStream;
use parking_lot::Mutex;

use super::BUCKET;
use crate::client::{Answer, NoAnswer, S3Client};
use crate::cluster::SimCluster;

/// The steady writer deletes an object whenever the ledger has more than this many. That keeps a run cheap.
const OBJECTS_MAX: usize = 16;

/// Average pause between two objects of the steady writer.
const WRITE_INTERVAL: Duration = Duration::from_secs(2);

/// Lengths of the steady writer's objects. The shortest is too long to be stored in the metadata.
const SHORT_LEN_MIN: usize = 5_000;
const SHORT_LEN_MAX: usize = 20_000;

/// A slow upload sends a little more than one blob at once, so that the gateway stages this blob. Then it sends just
/// enough for the gateway to keep waiting, for up to five minutes.
const SLOW_FIRST_LEN: usize = 270_000;
const SLOW_PIECE_LEN: usize = 4_200;
const SLOW_PIECE_INTERVAL: Duration = Duration::from_secs(20);
const SLOW_LEN: usize = SLOW_FIRST_LEN + 15 * SLOW_PIECE_LEN;

/// The objects whose PUT was acknowledged, and which no client has tried to delete. Clones share them.
#[derive(Clone, Default)]
pub(crate) struct Ledger(Arc<Mutex<BTreeMap<String, Entry>>>);

#[derive(Clone)]
struct Entry {
    body: Bytes,
    acknowledged: Instant,
}

impl Ledger {
    pub(crate) fn lengths(&self) -> BTreeMap<String, u64> {
        self.0.lock().iter().map(|(key, entry)| (key.clone(), entry.body.len() as u64)).collect()
    }

    /// Gives up the objects that were acknowledged after `time`, as a recovery from an old member does.
    pub(crate) fn forget_after(&self, time: Instant) {
        self.0.lock().retain(|_, entry| entry.acknowledged <= time);
    }

    /// Enters an object if `answer` acknowledges it, and returns whether it does.
    fn note(&self, key: String, body: Bytes, answer: &Result<Answer, NoAnswer>) -> bool {
        log(format!("PUT {key}: {:?}", answer.as_ref().map(Answer::status)));
        let is_acknowledged = answer.as_ref().is_ok_and(Answer::is_success);
        if is_acknowledged {
            self.0.lock().insert(key, Entry { body, acknowledged: Context::current().clock.now() });
        }
        is_acknowledged
    }
}

pub(crate) struct Writers {
    s3: Arc<S3Client>,
    ledger: Ledger,
    random: Mutex<Random>,
}

/// An upload that is under way.
pub(crate) struct SlowUpload {
    hurry: oneshot::Sender<()>,
    task: TaskHandle<()>,
}

impl SlowUpload {
    /// Sends the rest of the body, and waits for the answer.
    pub(crate) async fn finish(self) {
        drop(self.hurry);
        self.task.await.expect("clients do not stop early");
    }
}

impl Writers {
    /// Creates the bucket.
    pub(crate) async fn new(cluster: &SimCluster) -> Self {
        let s3 = Arc::new(S3Client::new(cluster.endpoints()));
        let created = s3.create_bucket(0, BUCKET).await.expect("healthy clusters answer");
        assert_eq!(created.status(), 200, "{:?}", created.code());
        Self { s3, ledger: Ledger::default(), random: Mutex::new(cluster.world.random()) }
    }

    pub(crate) fn ledger(&self) -> Ledger {
        self.ledger.clone()
    }

    /// Writes and deletes short objects until the future is dropped.
    pub(crate) async fn write_steadily(&self) {
        loop {
            self.put_one().await;
            let keys: Vec<String> = self.ledger.lengths().into_keys().collect();
            if keys.len() > OBJECTS_MAX {
                let chosen = self.random.lock().index(keys.len());
                self.delete(&keys[chosen]).await;
            }
            Context::current().clock.sleep_about(WRITE_INTERVAL).await;
        }
    }

    /// Puts a short object, and returns whether it was acknowledged.
    pub(crate) async fn put_one(&self) -> bool {
        let len = SHORT_LEN_MIN + self.random.lock().index(SHORT_LEN_MAX - SHORT_LEN_MIN);
        let (key, body) = self.draw("short", len);
        let answer = self.s3.put(0, BUCKET, &key, body.clone()).await;
        self.ledger.note(key, body, &answer)
    }

    /// Deletes an object, and returns whether that was acknowledged.
    pub(crate) async fn delete(&self, key: &str) -> bool {
        self.ledger.0.lock().remove(key);
        self.s3.delete(0, BUCKET, key).await.is_ok_and(|answer| answer.is_success())
    }

    /// Begins an upload that lasts for `duration`, unless it is told to finish earlier.
    pub(crate) fn begin_slow_upload(&self, duration: Duration) -> SlowUpload {
        let (key, body) = self.draw("slow", SLOW_LEN);
        let (s3, ledger, context) = (Arc::clone(&self.s3), self.ledger(), Context::current());
        let (hurry, hurried) = oneshot::channel();
        let pieces = trickle(body.clone(), context.clock.now() + duration, hurried);
        let upload = async move {
            log(format!("PUT {key} begins"));
            let answer = s3.put_slowly(BUCKET, &key, body.clone(), pieces).await;
            ledger.note(key, body, &answer);
        };
        SlowUpload { hurry, task: context.tasks.spawn("slow upload", OnExit::Ignore, upload) }
    }

    /// Checks that each object of the ledger can be read, and has its bytes.
    pub(crate) async fn every_object_reads(&self) -> Result<(), String> {
        let entries = self.ledger.0.lock().clone();
        for (key, entry) in entries {
            match self.s3.get(0, BUCKET, &key).await {
                Ok(read) if read.status() == 200 && read.body == entry.body => {}
                read => return Err(format!("{key:?} is not read back: {:?}", read.map(|read| read.status()))),
            }
        }
        Ok(())
    }

    fn draw(&self, kind: &str, len: usize) -> (String, Bytes) {
        let (mut random, mut body) = (self.random.lock(), vec![0; len]);
        random.fill(&mut body);
        (format!("{kind}-{:016x}", random.u64()), body.into())
    }
}

/// Yields `body` slowly. The whole rest follows at `end`, or when the sender of `hurried` is dropped.
fn trickle(mut body: Bytes, end: Instant, hurried: oneshot::Receiver<()>) -> BoxStream<'static, Bytes> {
    let (first, clock) = (body.split_to(SLOW_FIRST_LEN), Context::current().clock);
    let rest = futures::stream::unfold((body, hurried), move |(mut rest, mut hurried)| {
        let clock = clock.clone();
        async move {
            if rest.is_empty() {
                return None;
            }
            let is_hurried = clock.until(end.min(clock.now() + SLOW_PIECE_INTERVAL), &mut hurried).await.is_ok();
            let len = if is_hurried || clock.now() >= end { rest.len() } else { SLOW_PIECE_LEN };
            Some((rest.split_to(len), (rest, hurried)))
        }
    });
    futures::stream::iter([first]).chain(rest).boxed()
}
