//! Runs the copies that requests start. A *flight* is one copy in a task of its own, which all its requests share.
//!
//! A request asks the source itself before it joins a flight, and the flight's name includes the version that the
//! request has found. So no request gets an older version from a flight that began before it.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use cairn_catalog::query::{BodyRange, LookupTarget};
use cairn_runtime::select::{Either, select};
use cairn_runtime::{Context, Instant, OnExit, boxed, watch};
use cairn_types::{BucketId, ConfigVersion, ObjectKey, UnixMillis, VersionOrder};
use futures::FutureExt;
use futures::future::BoxFuture;
use parking_lot::Mutex;

use super::locate::Uncopied;
use super::{Copies, Overlay, ThroughError, Urgency};
use crate::limits::{
    AWAITED_FLIGHTS_MAX, BACKGROUND_FLIGHTS_MAX, FAILED_FLIGHT_PAUSE, FAILED_FLIGHTS_MAX, MIRROR_FLIGHTS_MAX,
};
use crate::{Importer, Wanted, is_copy_of};

/// The versions that a flight copies.
#[derive(Clone)]
pub(super) enum Cargo {
    Version(Uncopied),
    /// All versions of the key, of which this one is the newest that is missing.
    History(Uncopied),
    FromOrigin(ObjectKey),
}

impl Cargo {
    pub(super) fn key(&self) -> &ObjectKey {
        match self {
            Self::Version(uncopied) | Self::History(uncopied) => &uncopied.key,
            Self::FromOrigin(key) => key,
        }
    }
}

/// For [`Cargo::Version`], holds the position of the copy, unless another version has won.
type Outcome = Result<Option<VersionOrder>, ThroughError>;

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Name {
    bucket: BucketId,
    config_version: ConfigVersion,
    key: ObjectKey,
    is_mirrored: bool,
    /// The id, ETag and time of a single version.
    version: Option<(String, String, Option<UnixMillis>)>,
}

type Flight = watch::Receiver<Option<Outcome>>;

pub(super) struct Flights {
    context: Context,
    board: Arc<Mutex<Board>>,
}

#[derive(Default)]
struct Board {
    awaited: BTreeMap<Name, Flight>,
    background: BTreeMap<Name, Flight>,
    /// Without this, each range of an object that cannot be stored would download the whole object.
    failed: BTreeMap<Name, Instant>,
}

impl Board {
    fn running(&mut self, urgency: Urgency) -> &mut BTreeMap<Name, Flight> {
        if urgency == Urgency::Awaited { &mut self.awaited } else { &mut self.background }
    }

    fn admits(&self, name: &Name, urgency: Urgency, now: Instant) -> bool {
        match urgency {
            Urgency::Awaited if name.is_mirrored => self.awaited.len() < MIRROR_FLIGHTS_MAX,
            // The reader has already tried to start this copy.
            Urgency::Background if name.is_mirrored => false,
            Urgency::Awaited => self.awaited.len() < AWAITED_FLIGHTS_MAX,
            Urgency::Background => {
                self.background.len() < BACKGROUND_FLIGHTS_MAX
                    && !self.awaited.contains_key(name)
                    && self.failed.get(name).is_none_or(|failed| now >= *failed + FAILED_FLIGHT_PAUSE)
            }
        }
    }
}

/// Takes a flight off the board, however its task ends.
struct Place {
    board: Arc<Mutex<Board>>,
    name: Name,
    urgency: Urgency,
}

impl Place {
    fn note_failure(&self, now: Instant) {
        let failed = &mut self.board.lock().failed;
        if failed.len() >= FAILED_FLIGHTS_MAX {
            failed.clear();
        }
        failed.insert(self.name.clone(), now);
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        self.board.lock().running(self.urgency).remove(&self.name);
    }
}

impl Flights {
    pub(super) fn new(context: Context) -> Self {
        Self { context, board: Arc::default() }
    }

    /// Joins the flight with this name, or starts it with `work`. Returns `None` if it may not start now.
    fn join(&self, name: Name, urgency: Urgency, work: BoxFuture<'static, Outcome>) -> Option<Flight> {
        let (mut board, context) = (self.board.lock(), self.context.clone());
        if let Some(flight) = board.running(urgency).get(&name) {
            return Some(flight.clone());
        }
        if !board.admits(&name, urgency, context.clock.now()) {
            return None;
        }
        let (landing, flight) = watch::channel(None);
        board.running(urgency).insert(name.clone(), flight.clone());
        drop(board);
        let place = Place { board: Arc::clone(&self.board), name, urgency };
        self.context.tasks.spawn("read-through copy", OnExit::Ignore, async move {
            let Either::Right(outcome) = select(context.tasks.shutdown_requested(), work).await else { return };
            if let Err(error) = &outcome {
                tracing::debug!(%error, key = ?place.name.key, "an object was not copied for a client");
                place.note_failure(context.clock.now());
            }
            drop(place);
            landing.send_replace(Some(outcome));
        });
        Some(flight)
    }
}

impl Overlay {
    /// Waits for a copy. It goes on after `wait_max`, and when the client leaves.
    pub(super) async fn fetch(&self, cargo: Cargo, wait_max: Duration) -> Outcome {
        let mut flight = self.join(cargo, Urgency::Awaited).ok_or(ThroughError::Arriving)?;
        let landed = async { flight.wait_for(Option::is_some).await.ok().and_then(|outcome| (*outcome).clone()) };
        self.clock().within(wait_max, landed).await.ok().flatten().unwrap_or(Err(ThroughError::Arriving))
    }

    /// Starts a copy if there is room. Otherwise a pass or a later read makes it.
    pub(super) fn fetch_in_background(&self, cargo: Cargo) {
        self.join(cargo, Urgency::Background);
    }

    fn join(&self, cargo: Cargo, urgency: Urgency) -> Option<Flight> {
        if self.mirror.as_ref().is_some_and(|mirror| mirror.copies == Copies::Forbidden) {
            return None;
        }
        let entry = if let Cargo::Version(uncopied) = &cargo { Some(uncopied.entry()) } else { None };
        let name = Name {
            bucket: self.bucket.id,
            config_version: self.bucket.config_version,
            key: cargo.key().clone(),
            is_mirrored: self.mirror.is_some(),
            version: entry.map(|entry| (entry.id().to_owned(), entry.etag.clone(), entry.modified)),
        };
        let overlay = self.clone();
        self.shared.flights.join(name, urgency, async move { overlay.fly(cargo, urgency).await }.boxed())
    }

    #[boxed]
    async fn fly(&self, cargo: Cargo, urgency: Urgency) -> Outcome {
        let importer = self.importer(urgency).await?;
        match &cargo {
            Cargo::Version(uncopied) => return copy_version(&importer, uncopied).await,
            Cargo::History(uncopied) => {
                if let Some(aside) = importer.copy(&uncopied.sides, Wanted::All).await?.set_aside.pop() {
                    return Err(ThroughError::SetAside(aside.reason));
                }
            }
            Cargo::FromOrigin(key) => {
                if self.stored(key, LookupTarget::Latest, &BodyRange::Nothing).await?.is_none() {
                    importer.copy_unlisted(key).await.map_err(|error| self.origin_failure(error))?;
                }
            }
        }
        Ok(None)
    }
}

async fn copy_version(importer: &Importer, uncopied: &Uncopied) -> Outcome {
    // An earlier flight can have ended since the request read the key.
    if let Some(order) = find_copy(importer, uncopied).await? {
        return Ok(Some(order));
    }
    let mut copied = importer.copy(&uncopied.sides, Wanted::Id(uncopied.entry().id())).await?;
    let obstacle =
        copied.set_aside.pop().map(|aside| aside.reason).or_else(|| copied.conflict.map(|why| why.to_string()));
    match (find_copy(importer, uncopied).await?, obstacle) {
        (None, Some(reason)) => Err(ThroughError::SetAside(reason)),
        (order, _) => Ok(order),
    }
}

async fn find_copy(importer: &Importer, uncopied: &Uncopied) -> Outcome {
    let rows = importer.read_local(&uncopied.key).await?.rows;
    let mut copies = rows.iter().filter(|row| row.migration() == Some(importer.migration().id));
    Ok(copies.find(|row| is_copy_of(row, uncopied.entry())).map(|row| row.order))
}
