//! The fragment index, which says where each fragment is in the segments. Its key-value engine runs without a
//! write-ahead log, so a crash can lose the newest rows. Recovery restores them from the segments.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use bytes::Bytes;
use cairn_journal::{FileId, RecordPlace};
use cairn_runtime::kv::{self, CachedRead, Kv, KvRead, KvWrite};
use cairn_types::record::Record;
use cairn_types::{DiskId, FragmentId};
use parking_lot::Mutex;

use crate::batch::{Batch, Change, FragmentState, PreparedBatch, meta_write};
use crate::keys;
use crate::rows::{FragmentRow, INDEX_VERSION, MetaRow, StoredPlace, Tables, TombstoneRow, decode};

/// Index of one disk. Recovery updates it at startup; after that, only the applier task changes it.
pub(crate) struct Index {
    disk: DiskId,
    kv: Arc<dyn Kv>,
    tables: Mutex<Tables>,
    /// Whether damage was found in the index. The index is then marked to be rebuilt at the next start.
    is_condemned: AtomicBool,
}

impl Index {
    /// Opens an existing index and loads its in-memory tables. Returns `None` if the engine holds no index, or if the
    /// index has a different disk id or format version.
    pub(crate) async fn load(disk: DiskId, kv: Arc<dyn Kv>) -> io::Result<Option<Self>> {
        let index = Self { disk, kv, tables: Mutex::default(), is_condemned: AtomicBool::default() };
        let tables = index.read(move |view| load_tables(view, disk)).await?;
        Ok(tables.map(|tables| Self { tables: Mutex::new(tables), ..index }))
    }

    /// Deletes everything in the engine and creates an empty index.
    pub(crate) async fn create(disk: DiskId, kv: Arc<dyn Kv>) -> io::Result<Self> {
        let all = Bytes::new()..Bytes::from_static(&[0xff]);
        kv.write(vec![KvWrite::DeleteRange(all), meta_write(disk, 0)]).await?;
        Ok(Self { disk, kv, tables: Mutex::default(), is_condemned: AtomicBool::default() })
    }

    /// Calls `look` with the in-memory tables.
    pub(crate) fn tables<T>(&self, look: impl FnOnce(&Tables) -> T) -> T {
        look(&self.tables.lock())
    }

    pub(crate) fn disk(&self) -> DiskId {
        self.disk
    }

    pub(crate) fn kv(&self) -> &dyn Kv {
        self.kv.as_ref()
    }

    /// Runs `work` on a snapshot of the index. If the read finds damage, the index is marked to be rebuilt at the next
    /// start.
    pub(crate) async fn read<T: Send + 'static>(
        &self,
        work: impl FnOnce(&dyn KvRead) -> io::Result<T> + Send + 'static,
    ) -> io::Result<T> {
        let read = kv::read(self.kv(), work).await.and_then(|found| found);
        if let Err(error) = &read {
            self.note_damage(error).await;
        }
        read
    }

    async fn note_damage(&self, error: &io::Error) {
        if error.kind() != io::ErrorKind::InvalidData || self.is_condemned.swap(true, Ordering::Relaxed) {
            return;
        }
        tracing::error!(
            disk = %self.disk, %error,
            "the index of the disk is damaged: restart the process to rebuild it from the segments"
        );
        if let Err(error) = self.kv.condemn().await {
            tracing::warn!(disk = %self.disk, %error, "cannot mark the index as damaged");
        }
    }

    /// Returns the row of a fragment, or `None` if the disk does not have it.
    pub(crate) async fn fragment(&self, id: FragmentId) -> io::Result<Option<FragmentRow>> {
        match self.cached_row(&keys::fragment_row(id))? {
            Some(row) => Ok(row),
            None => self.row(keys::fragment_row(id)).await,
        }
    }

    /// Returns the row of a fragment's tombstone (the record that deletes the fragment). The row is kept while a
    /// segment might still hold the deleted fragment.
    pub(crate) async fn tombstone(&self, id: FragmentId) -> io::Result<Option<TombstoneRow>> {
        self.row(keys::tombstone_row(id)).await
    }

    async fn row<R: Record + Send + 'static>(&self, key: Bytes) -> io::Result<Option<R>> {
        self.read(move |view| view.get(&key)?.map(decode).transpose()).await
    }

    /// Returns the rows of several fragments, in the order given.
    pub(crate) async fn fragments(&self, ids: &[FragmentId]) -> io::Result<Vec<Option<FragmentRow>>> {
        let mut rows = Vec::with_capacity(ids.len());
        for id in ids {
            rows.push(self.fragment(*id).await?);
        }
        Ok(rows)
    }

    /// Returns the locations of all live (still needed) records in `segment`. Scans the whole index, so use it
    /// only when a sequential read of the segment has failed.
    pub(crate) async fn places_in(&self, segment: FileId) -> io::Result<Vec<RecordPlace>> {
        let read = self.read(move |view| {
            let mut places = read_places(view, keys::FRAGMENTS, segment, |row: FragmentRow| row.place)?;
            places.extend(read_places(view, keys::TOMBSTONES, segment, |row: TombstoneRow| row.place)?);
            Ok(places)
        });
        let mut places = read.await?;
        places.extend(
            Some(self.tables(|tables| tables.bounds.place.place())).filter(|place| place.position.file == segment),
        );
        Ok(places)
    }

    /// Applies `changes` in one batch. Returns the fragments that were moved or deleted. Their cached record headers
    /// (`LeadCache`) are now outdated.
    pub(crate) async fn apply(&self, changes: Vec<Change>) -> io::Result<Vec<FragmentId>> {
        let prepared = self.prepare(changes).await?;
        self.write(&prepared).await?;
        Ok(self.finish(prepared))
    }

    /// Computes the writes for `changes` without writing them.
    pub(crate) async fn prepare(&self, changes: Vec<Change>) -> io::Result<PreparedBatch> {
        let ids: BTreeSet<FragmentId> = changes.iter().flat_map(Change::ids).collect();
        let states = self.states(ids).await?;
        let tables = self.tables.lock();
        let mut batch = Batch::new(self.disk, &tables, states);
        changes.into_iter().for_each(|change| batch.apply(change));
        Ok(batch.finish())
    }

    /// Writes a prepared batch. After an error the caller may retry it, but must not write another batch in between.
    pub(crate) async fn write(&self, prepared: &PreparedBatch) -> io::Result<()> {
        let written = match self.kv.try_write(&prepared.writes) {
            Ok(false) => self.kv.write(prepared.writes.clone()).await,
            written => written.map(drop),
        };
        if let Err(error) = &written {
            self.note_damage(error).await;
        }
        written
    }

    /// Updates the in-memory tables after [`Index::write`]. Returns the fragments whose entries in the `LeadCache` are
    /// now outdated.
    pub(crate) fn finish(&self, written: PreparedBatch) -> Vec<FragmentId> {
        written.tables.apply(&mut self.tables.lock());
        written.stale
    }

    /// Returns the rows of all `ids`: from the engine's cache where possible, the rest in one read.
    async fn states(&self, ids: BTreeSet<FragmentId>) -> io::Result<BTreeMap<FragmentId, FragmentState>> {
        let mut states = BTreeMap::new();
        let mut missing = Vec::new();
        for id in ids {
            match self.cached_state(id)? {
                Some(state) => {
                    states.insert(id, state);
                }
                None => missing.push(id),
            }
        }
        if !missing.is_empty() {
            states.extend(self.read(move |view| read_states(view, &missing)).await?);
        }
        Ok(states)
    }

    fn cached_state(&self, id: FragmentId) -> io::Result<Option<FragmentState>> {
        let Some(live) = self.cached_row(&keys::fragment_row(id))? else { return Ok(None) };
        let Some(dead) = self.cached_row(&keys::tombstone_row(id))? else { return Ok(None) };
        Ok(Some(FragmentState { live, dead }))
    }

    /// Looks a row up in the engine's cache. The outer `None` means a cache miss. `Some(None)` means that the row does
    /// not exist. A row that cannot be decoded also counts as a cache miss. The caller then reads the row from disk,
    /// and that read reports the damage.
    fn cached_row<R: Record>(&self, key: &[u8]) -> io::Result<Option<Option<R>>> {
        Ok(match self.kv.get_cached(key)? {
            CachedRead::Found(value) => decode(value).ok().map(Some),
            CachedRead::Missing => Some(None),
            CachedRead::NotCached => None,
        })
    }
}

fn read_states(view: &dyn KvRead, ids: &[FragmentId]) -> io::Result<Vec<(FragmentId, FragmentState)>> {
    let read = |id: &FragmentId| {
        let live = view.get(&keys::fragment_row(*id))?.map(decode).transpose()?;
        let dead = view.get(&keys::tombstone_row(*id))?.map(decode).transpose()?;
        Ok((*id, FragmentState { live, dead }))
    };
    ids.iter().map(read).collect()
}

/// Reads and decodes all rows of one table.
fn read_table<K, R: Record>(view: &dyn KvRead, table: u8, key: impl Fn(&[u8]) -> Option<K>) -> io::Result<Vec<(K, R)>> {
    let (start, end) = (keys::table_start(table), keys::table_end(table));
    let rows = view.scan(&start[..]..&end[..]).map(|row| {
        let (name, value) = row?;
        let name = key(&name).ok_or_else(|| io::Error::from(io::ErrorKind::InvalidData))?;
        Ok((name, decode(value)?))
    });
    rows.collect()
}

/// Scans one table and returns the record locations that are in `segment`.
fn read_places<R: Record>(
    view: &dyn KvRead,
    table: u8,
    segment: FileId,
    place: fn(R) -> StoredPlace,
) -> io::Result<Vec<RecordPlace>> {
    let (start, end) = (keys::table_start(table), keys::table_end(table));
    let places = view.scan(&start[..]..&end[..]).map(|row| Ok(place(decode(row?.1)?).place()));
    places.filter(|found| found.as_ref().map_or(true, |place| place.position.file == segment)).collect()
}

fn load_tables(view: &dyn KvRead, disk: DiskId) -> io::Result<Option<Tables>> {
    let meta: MetaRow = match view.get(keys::META)? {
        Some(value) => decode(value)?,
        None => return Ok(None),
    };
    if meta.version != INDEX_VERSION || meta.disk != disk {
        return Ok(None);
    }
    Ok(Some(Tables {
        segments: read_table(view, keys::SEGMENTS, keys::segment_of_row)?.into_iter().collect(),
        groups: read_table(view, keys::GROUPS, keys::group_of_row)?.into_iter().collect(),
        bounds: view.get(keys::BOUNDS)?.map(decode).transpose()?.unwrap_or_default(),
        scrub: view.get(keys::SCRUB)?.map(decode).transpose()?.unwrap_or_default(),
        sequence_gone: meta.sequence_max,
    }))
}
