//! The connection of one route to its remote, and the state that the routes to one remote share in a process.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use cairn_catalog::rows::{ReaderId, VersioningMode};
use cairn_metadata::{NoPermit, OutsidePermit, Partner};
use cairn_remotes::{Call, CallError, ListingStyle, ObjectName, RemoteBucket, Retry, Writing, is_plain_key};
use cairn_runtime::permits::ByteBudget;
use cairn_runtime::{Instant, boxed};
use cairn_types::{BucketId, ClusterId, ObjectKey, UnixMillis};
use http::Response;
use parking_lot::Mutex;
use tokio::sync::Semaphore;

use super::brake::{Brake, BrakeLocks};
use super::nesting::{Nesting, is_below};
use super::plan::Entry;
use super::setup::{has_locks, has_versioning, require_other_bucket};
use super::source_pin::pin_of;
use super::{remote_of, unless_missing};
use crate::limits::{BATCH_MEMORY_BYTES, REMOTE_FACT_AGE_MAX, REMOTE_KEYS_AT_ONCE};
use crate::ship::Shipper;
use crate::site::{SiteError, reason};

/// The two kinds of work. Each has its own places and memory, so that a backfill never delays new writes.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Queue {
    /// Leaves large bodies and long histories to `Aside`.
    Feed,
    Aside,
}

#[derive(Default)]
pub(crate) struct RemoteStates(Mutex<BTreeMap<ClusterId, Arc<RemoteState>>>);

#[derive(Default)]
struct RemoteState {
    feed: Capacity,
    aside: Capacity,
    brake: Arc<BrakeLocks>,
    busy_keys: Mutex<BTreeSet<RoutedKey>>,
    /// Each fact, with the time until which it is believed.
    facts: Mutex<BTreeMap<Fact, Instant>>,
}

type RoutedKey = (BucketId, ReaderId, ObjectKey);

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Fact {
    /// The server refuses conditions in requests of this operation.
    LacksConditions(Writing),
    /// At this endpoint, the destination of the route is not its source.
    IsOtherBucket(BucketId, ReaderId, String),
}

pub(super) struct Capacity {
    pub(super) keys: Semaphore,
    pub(super) memory: ByteBudget,
}

impl Default for Capacity {
    fn default() -> Self {
        Self { keys: Semaphore::new(REMOTE_KEYS_AT_ONCE), memory: ByteBudget::new(BATCH_MEMORY_BYTES) }
    }
}

/// The right to change one key at the remote.
pub(super) struct KeyClaim<'a>(&'a RemoteState, RoutedKey);

impl Drop for KeyClaim<'_> {
    fn drop(&mut self) {
        self.0.busy_keys.lock().remove(&self.1);
    }
}

/// A route to a remote, for one batch or one step of a comparison.
pub(crate) struct Outbound {
    pub(super) shipper: Shipper,
    pub(super) queue: Queue,
    /// Whether each version travels. Otherwise only the present state of a key does.
    pub(super) keeps_history: bool,
    pub(super) has_locks: bool,
    /// Requests go through [`Self::remote`], which obeys the limits.
    pub(super) bucket: RemoteBucket,
    tidies_keys: bool,
    pub(super) nesting: Nesting,
    /// The names that are known to be no objects. At most the folders of the keys of one batch or step.
    pub(super) folders: Mutex<BTreeSet<String>>,
    pub(super) brake: Brake,
    state: Arc<RemoteState>,
    /// A comparison reads the remote also without a permit.
    permit: Result<OutsidePermit, NoPermit>,
}

/// A request that replaces or deletes the current object of a key.
pub(super) struct Replacement<'a> {
    pub(super) operation: Writing,
    pub(super) key: &'a str,
    /// The newest entry that the key had when it was read.
    pub(super) expected: Option<&'a Entry>,
    /// Length of the body.
    pub(super) bytes: u64,
}

impl Outbound {
    #[boxed]
    pub(crate) async fn open(shipper: &Shipper, queue: Queue) -> Result<Self, SiteError> {
        let Shipper { replication, source, route, .. } = shipper;
        let remote = replication.remotes.get(remote_of(&route.destination).unwrap_or_default()).await?;
        let state = Arc::clone(replication.remote_states.0.lock().entry(route.destination.cluster).or_default());
        let pin = route.write_back.as_ref().and_then(|back| pin_of(&source.documents, back.migration));
        let mut outbound = Self {
            shipper: shipper.clone(),
            queue,
            keeps_history: false,
            has_locks: false,
            bucket: remote.bucket(&route.destination.name)?.with_loop_mark().pinned_to(pin.as_ref()),
            tidies_keys: remote.row.listing == ListingStyle::Folders,
            nesting: Nesting::Free,
            folders: Mutex::default(),
            brake: Brake::new(Arc::clone(&state.brake)),
            state,
            permit: replication.metadata().permit_outside(&Partner::Remote, replication.deadline()).await,
        };
        let is_other = Fact::IsOtherBucket(source.view.id, route.reader, remote.row.endpoint.clone());
        if !outbound.knows(&is_other) {
            require_other_bucket(outbound.remote(0).await, source).await?;
            outbound.learn(is_other);
        }
        outbound.keeps_history =
            source.view.versioning != VersioningMode::Off && has_versioning(outbound.remote(0).await).await?;
        if source.view.versioning == VersioningMode::Enabled && !outbound.keeps_history && route.write_back.is_none() {
            let message = "turn versioning on at the remote, or repeat `cairn admin replication enable`";
            return Err(SiteError::refused(reason::DST_BUCKET_UNVERSIONED, message));
        }
        outbound.has_locks = source.view.object_lock && has_locks(outbound.remote(0).await).await?;
        if outbound.tidies_keys {
            outbound.nesting = Nesting::Destroys;
        } else if outbound.bucket.is_minio().await.map_err(|error| SiteError::unavailable(&error))? {
            outbound.nesting = Nesting::Hides;
        }
        Ok(outbound)
    }

    /// Waits until the remote's limits allow a request that moves `bytes`, then returns the client.
    pub(super) async fn remote(&self, bytes: u64) -> &RemoteBucket {
        self.shipper.throttle.admit(bytes).await;
        &self.bucket
    }

    pub(super) fn permit(&self) -> Result<&OutsidePermit, SiteError> {
        self.permit.as_ref().map_err(|missing| missing.clone().into())
    }

    pub(super) fn capacity(&self) -> &Capacity {
        match self.queue {
            Queue::Feed => &self.state.feed,
            Queue::Aside => &self.state.aside,
        }
    }

    /// Returns `None` if another task of this process works on the key, or on a key that excludes it.
    pub(super) fn claim(&self, key: &ObjectKey) -> Option<KeyClaim<'_>> {
        let routed = (self.shipper.source.view.id, self.shipper.route.reader, key.clone());
        let clashes = |(bucket, reader, other): &RoutedKey| {
            (*bucket, *reader) == (routed.0, routed.1) && (is_below(key, other) || is_below(other, key))
        };
        let mut busy = self.state.busy_keys.lock();
        let is_free = (self.nesting == Nesting::Free || !busy.iter().any(clashes)) && busy.insert(routed.clone());
        is_free.then(|| KeyClaim(&self.state, routed))
    }

    pub(super) fn now(&self) -> UnixMillis {
        self.shipper.replication.context.clock.wall()
    }

    /// Converts a time of the remote to our clock.
    pub(super) fn own_time(&self, time: UnixMillis) -> UnixMillis {
        UnixMillis(time.0.saturating_add_signed(self.bucket.clock_offset_millis().saturating_neg()))
    }

    /// Returns whether the remote stores this key as a folder, which has no user metadata.
    pub(super) fn is_folder(&self, key: &ObjectKey) -> bool {
        self.tidies_keys && key.as_str().ends_with('/')
    }

    /// Returns the name that a key has at the remote; `None` for a key outside of a migration's prefix.
    pub(super) fn mapped(&self, key: &str) -> Option<String> {
        let Some(back) = &self.shipper.route.write_back else { return Some(key.to_owned()) };
        Some(format!("{}{}", back.remote_prefix, key.strip_prefix(&back.local_prefix)?))
    }

    /// Does the same, and refuses a name such as `/a` or `../a`, with which a request could reach another object.
    pub(super) fn remote_key(&self, key: &ObjectKey) -> Result<String, SiteError> {
        let is_literal = |name: &String| {
            let has_dots = name.split(['/', '\\']).any(|segment| matches!(segment, "." | ".."));
            is_plain_key(name) || !(self.tidies_keys || has_dots || name.is_empty() || name.starts_with('/'))
        };
        let refusal =
            || SiteError::refused(reason::DST_KEY_NOT_SUPPORTED, "the remote could read this key as another one");
        self.mapped(key.as_str()).filter(is_literal).ok_or_else(refusal)
    }

    /// Sends a request on the condition that the key is unchanged, if the server has conditions. `complete` adds the
    /// headers and the body. An unanswered request is not repeated, because it may have created a version.
    pub(super) async fn replace<'a>(
        &self,
        permit: &OutsidePermit,
        Replacement { operation, key, expected, bytes }: Replacement<'a>,
        complete: &(dyn Fn(Call<'a>) -> Call<'a> + Sync),
    ) -> Result<Response<String>, CallError> {
        let call = || complete(Call::change(permit, operation, key));
        let (once, lacks_conditions) = (self.bucket.clone().with_retry(Retry::Never), Fact::LacksConditions(operation));
        let conditional = match expected {
            _ if self.knows(&lacks_conditions) => None,
            None => Some(call().header("if-none-match", "*")),
            // Servers disagree on conditions above a delete marker.
            Some(entry) if entry.head.etag.is_empty() => None,
            Some(entry) => Some(call().header("if-match", format!("\"{}\"", entry.head.etag))),
        };
        self.remote(bytes).await;
        let Some(conditional) = conditional else { return once.send(&call()).await };
        let is_unknown = match once.send(&conditional).await {
            // Some servers fail a condition that holds.
            Err(error) if error.has_status(412) && self.is_unchanged(key, expected).await? => false,
            Err(error) if error.is_not_implemented() || error.has_code("InvalidArgument") => true,
            result => return result,
        };
        self.remote(bytes).await;
        let answer = once.send(&call()).await?;
        if is_unknown {
            self.learn(lacks_conditions);
        }
        Ok(answer)
    }

    async fn is_unchanged(&self, key: &str, expected: Option<&Entry>) -> Result<bool, CallError> {
        let present = unless_missing(self.remote(0).await.head(ObjectName::latest(key)).await)?;
        Ok(present.as_ref().map(|head| &head.etag) == expected.map(|entry| &entry.head.etag))
    }

    fn knows(&self, fact: &Fact) -> bool {
        self.state.facts.lock().get(fact).is_some_and(|until| self.shipper.replication.context.clock.now() < *until)
    }

    fn learn(&self, fact: Fact) {
        let (now, mut facts) = (self.shipper.replication.context.clock.now(), self.state.facts.lock());
        facts.retain(|_, until| now < *until);
        facts.insert(fact, now + REMOTE_FACT_AGE_MAX);
    }
}
