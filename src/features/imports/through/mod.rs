//! Shows a bucket to its clients as if everything had arrived from its source (`docs/reference/during-migration.md`).
//!
//! A gateway keeps one [`ReadThrough`], and makes an [`Overlay`] for each attempt of a request. A key is *claimed* once
//! a client has written or deleted it here. This bucket is the truth for a claimed key, and the source for all others.
//!
//! # Invariants
//! An outage never looks like a missing key or a short listing. Every call asks the shard before the source, so an
//! outdated configuration of the bucket is noticed first. A suspended migration never asks its source: its copies count
//! as current, and every other unclaimed key is unknown.

mod body;
mod change;
mod erase;
mod flights;
mod hiding;
mod left_out;
mod listing;
mod locate;
mod merge;
mod mirror;
mod origin;
mod parts;
mod read;
mod removals;
mod versions;

use std::collections::BTreeMap;
use std::num::NonZeroU64;
use std::sync::Arc;

use cairn_catalog::query::{BodyRange, LookupTarget};
use cairn_catalog::rows::MigrationId;
use cairn_model::Model;
use cairn_model::buckets::{Bucket, Migration, Phase};
use cairn_objects::limits::CATALOG_CALL_MAX;
use cairn_objects::{ObjectError, Objects, OpenVersion, ReadRequest};
use cairn_runtime::{Clock, Instant};
use cairn_sources::{Mirrors, OpenSource, Rates, Source, SourceAddress, SourceError};
use cairn_types::{BucketId, ObjectKey};
use parking_lot::Mutex;

pub use self::change::IfMissing;
use self::flights::Flights;
use self::hiding::Watch;
pub use self::locate::Attributes;
pub use self::mirror::Copies;
pub(crate) use self::mirror::MIRRORED;
use self::mirror::Mirroring;
pub use self::read::{Lookup, Purpose};
use self::removals::Removals;
pub use self::versions::VersionView;
use crate::limits::{FAILURE_LOG_PAUSE, LOOKS_MAX, OPEN_SOURCES_MAX};
use crate::progress::{Control, Coverage, Covered, Places};
use crate::{ImportError, Importer};

const SUSPENDED: &str = "the migration is suspended: run `cairn migrate resume` or `cairn migrate cancel`";

#[derive(Clone, Debug, thiserror::Error)]
pub enum ThroughError {
    /// The answer that the bucket would give if everything had arrived, or a failure of this cluster.
    #[error(transparent)]
    Object(#[from] ObjectError),
    #[error("{0}")]
    Unavailable(String),
    /// The request needs a copy that is not complete yet.
    #[error("the object is still arriving")]
    Arriving,
    /// The request needs a version that cannot be read or copied.
    #[error("{0}")]
    SetAside(String),
    #[error("the object keeps changing at the source")]
    Changed,
    /// The request must pass over a copy that cannot be hidden yet, for example because the source may have been emptied.
    #[error("a copy has lost its original, and waits for a pass, for the operator or for the end of an upgrade")]
    RemovalHeld,
    #[error("{0}")]
    MirrorFailed(String),
    /// The mirror rule leaves it to the client to follow the origin to this location.
    #[error("the origin redirects")]
    MirrorRedirects(String),
}

impl From<ImportError> for ThroughError {
    fn from(error: ImportError) -> Self {
        match error {
            ImportError::SourceOutage(why)
            | ImportError::Outage(why)
            | ImportError::TryAgain(why)
            | ImportError::BadListing(why) => Self::Unavailable(why),
            ImportError::Changed => Self::Changed,
            ImportError::SetAside(why) => Self::SetAside(why),
            ImportError::Stale(refusal) => Self::Object(ObjectError::Bucket(refusal)),
        }
    }
}

impl From<SourceError> for ThroughError {
    fn from(error: SourceError) -> Self {
        ImportError::from(error).into()
    }
}

/// The sender of a request.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Asker {
    Client,
    /// A cluster that reads its own source. Such a request is never passed on, so that no circle of buckets loops.
    Cairn,
}

/// The sources of one gateway, and its copies in progress.
pub struct ReadThrough {
    model: Model,
    links: Mutex<BTreeMap<BucketId, Arc<Link>>>,
    flights: Flights,
    coverage: Coverage,
    mirrors: Mirrors,
}

/// The way to the source of one bucket.
struct Link {
    migration: MigrationId,
    address: SourceAddress,
    source: Result<OpenSource, SourceError>,
    /// When the source failed, if it has not answered since.
    failed: Mutex<Option<Instant>>,
    logged: Mutex<Option<Instant>>,
    removals: Mutex<Removals>,
    watch: Mutex<Watch>,
}

/// A bucket with one configuration, laid over its source or origin. All calls are safe to cancel.
#[derive(Clone)]
pub struct Overlay {
    shared: Arc<ReadThrough>,
    bucket: Arc<Bucket>,
    migration: Arc<Migration>,
    link: Arc<Link>,
    asker: Asker,
    /// Takes the place of the link's source.
    mirror: Option<Mirroring>,
}

impl ReadThrough {
    pub fn new(model: Model) -> Arc<Self> {
        let flights = Flights::new(model.context().clone());
        let mirrors = Mirrors::new(model.sources());
        Arc::new(Self { model, mirrors, links: Mutex::default(), flights, coverage: Coverage::default() })
    }

    /// Returns `None` if the request sees only the bucket's own objects.
    pub fn overlay(self: &Arc<Self>, bucket: &Arc<Bucket>, asker: Asker) -> Option<Box<Overlay>> {
        let upstream = bucket.upstream.as_ref()?;
        let migration = match (&upstream.migration, &upstream.origin) {
            // A live bucket must not depend on its backup, or show versions that the restore leaves out.
            (Some(migration), _) if migration.restore.is_some() => return None,
            (Some(migration), _) if migration.is_active() => Arc::clone(migration),
            // An unreadable document counts as a source for all keys. No remote has its empty name, so it is down.
            _ if upstream.fault.is_some() => {
                Arc::new(Migration { source: SourceAddress::s3("", ""), ..Migration::default() })
            }
            (_, Some(origin)) if asker == Asker::Client => Arc::new(origin.as_migration()),
            _ => return None,
        };
        let link = self.link(bucket.id, &migration);
        Some(Box::new(Overlay {
            shared: Arc::clone(self),
            bucket: Arc::clone(bucket),
            migration,
            link,
            asker,
            mirror: None,
        }))
    }

    fn link(&self, bucket: BucketId, migration: &Migration) -> Arc<Link> {
        let mut links = self.links.lock();
        if let Some(link) =
            links.get(&bucket).filter(|link| link.migration == migration.id && link.address == migration.source)
        {
            return Arc::clone(link);
        }
        if links.len() >= OPEN_SOURCES_MAX {
            links.pop_first();
        }
        let (address, source) = (migration.source.clone(), self.model.sources().open(&migration.source));
        let link = Arc::new(Link {
            migration: migration.id,
            address,
            source,
            failed: Mutex::default(),
            logged: Mutex::default(),
            removals: Mutex::default(),
            watch: Mutex::default(),
        });
        links.insert(bucket, Arc::clone(&link));
        link
    }
}

/// Says whether a client waits for a copy. A copy in the background obeys the migration's limits.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Urgency {
    Awaited,
    Background,
}

impl Overlay {
    /// An origin serves only [`Self::open`].
    pub fn is_origin(&self) -> bool {
        matches!(self.migration.source, SourceAddress::Web(_))
    }

    /// Returns whether requests ask the migration's source. With a folder, Azure or a list, clients see only the copies
    /// that have arrived and are not hidden.
    pub fn reads_source(&self) -> bool {
        self.migration.source.is_s3()
    }

    /// Returns whether the source's objects can have ACLs here.
    pub fn has_acls(&self) -> bool {
        self.migration.acls
    }

    fn objects(&self) -> &Objects {
        self.shared.model.objects()
    }

    fn clock(&self) -> &Clock {
        &self.shared.model.context().clock
    }

    fn source(&self, urgency: Urgency) -> Result<Arc<dyn Source>, SourceError> {
        if self.asker == Asker::Cairn {
            return Err(SourceError::Unavailable("the request of another Cairn is not passed on".to_owned()));
        }
        if self.migration.is_suspended() {
            return Err(SourceError::Unavailable(SUSPENDED.to_owned()));
        }
        let source = match &self.mirror {
            Some(mirror) => mirror.origin.source.clone(),
            None => self.link.source.clone()?,
        };
        if urgency == Urgency::Awaited {
            return Ok(source.for_clients());
        }
        let bytes_per_second = self.migration.bytes_per_second.and_then(NonZeroU64::new);
        let requests_per_second = self.migration.requests_per_second.and_then(NonZeroU64::new);
        source.set_limits(Rates { bytes_per_second, requests_per_second }, 1);
        Ok(source.background())
    }

    async fn importer(&self, urgency: Urgency) -> Result<Importer, ImportError> {
        Importer::new(&self.shared.model, Arc::clone(&self.bucket), Arc::clone(&self.migration), self.source(urgency)?)
            .await
    }

    /// Reads the stored progress of this migration.
    async fn control(&self) -> Result<Control, ObjectError> {
        let places = Places::read(&self.shared.model, self.bucket.id, self.clock().now() + CATALOG_CALL_MAX).await?;
        Ok(self.own_control(&places).unwrap_or_default())
    }

    fn own_control(&self, places: &Places) -> Option<Control> {
        let is_own =
            |stored: &Control| stored.migration == self.migration.id && stored.started == self.migration.started;
        places.control().filter(is_own)
    }

    /// Returns the keys that the last pass has covered, if that pass has begun.
    async fn covered(&self) -> Option<Arc<Covered>> {
        if self.migration.phase != Phase::Finishing {
            return None;
        }
        Some(
            self.shared
                .coverage
                .of(&self.shared.model, self.bucket.id, self.migration.id, self.bucket.config_version)
                .await,
        )
    }

    /// Returns the name of a key at the source; `None` if the key needs no source.
    async fn source_key(&self, key: &ObjectKey) -> Option<String> {
        let relative = key.as_bytes().strip_prefix(self.migration.prefix.as_bytes()).filter(|_| self.reads_source())?;
        let is_covered = self.covered().await.is_some_and(|covered| covered.key(relative));
        self.migration
            .source_key(key.as_str())
            .filter(|name| !is_covered && !name.is_empty() && !self.migration.excludes(key.as_bytes()))
    }

    /// Opens a version that is stored here.
    async fn stored(
        &self,
        key: &ObjectKey,
        target: LookupTarget,
        body: &BodyRange,
    ) -> Result<Option<Box<OpenVersion>>, ObjectError> {
        match self
            .objects()
            .open(&self.bucket.view(), ReadRequest { key: key.clone(), target, body: body.clone() })
            .await
        {
            Ok(found) => Ok(Some(Box::new(found))),
            Err(ObjectError::NoSuchKey | ObjectError::NoSuchVersion) => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Repeats `attempt` while it fails with `Changed`: the key has changed at the source, or a copy has just arrived.
    async fn until_steady<T, F>(&self, attempt: impl Fn() -> F) -> Result<T, ThroughError>
    where
        F: Future<Output = Result<T, ThroughError>>,
    {
        for _ in 0..LOOKS_MAX {
            match attempt().await {
                Err(ThroughError::Changed) => {}
                result => return result.inspect_err(|error| self.log_failure(error)),
            }
        }
        Err(ThroughError::Changed)
    }

    /// Tells the operator the cause, which the answer to the client leaves out because it can name the source.
    fn log_failure(&self, error: &ThroughError) {
        if matches!(error, ThroughError::Object(_) | ThroughError::Arriving | ThroughError::MirrorRedirects(_)) {
            return;
        }
        let (now, mut logged) = (self.clock().now(), self.link.logged.lock());
        if logged.is_none_or(|logged| now >= logged + FAILURE_LOG_PAUSE) {
            *logged = Some(now);
            tracing::warn!(%error, bucket = self.bucket.access.name.as_str(), "requests that need the source fail");
        }
    }
}
