//! Recovers a journal when it is opened: finds the end of the newest file, truncates the file there and writes an end
//! marker (the *seal*).
//!
//! A file is a series of *flushes*, each written with one write and one sync. A crash can leave the last flush *torn*
//! (partly written). After a failed write or sync, a *fence file* records where the durable flushes end.
//!
//! # Crash
//! Every step may be interrupted and repeated. The newest file is synced before it is sealed, and the seal is a single
//! sector. If a crash undoes the truncation, the next recovery repeats it.
//!
//! If the device cannot read some bytes of a file, that file counts as damaged. The other files stay usable.

use std::io;
use std::sync::Arc;

use bytes::Bytes;
use cairn_runtime::disk::{Disk, ReadMode, SECTOR_BYTES, is_unreadable};

use crate::error::{Damage, OpenJournalError};
use crate::fence::{self, DurableEnd};
use crate::file_header::FileHeader;
use crate::files::{FileName, Files, OpenFile, Spare};
use crate::flush::FlushHeader;
use crate::limits::WALK_WINDOW_BYTES;
use crate::options::{JournalOptions, OnFence};
use crate::position::{FileId, Position};
use crate::read::flush_is_good;
use crate::walk::{FlushAt, Step, Walk};
use crate::window::OnUnreadable;

/// Findings of [`crate::Journal::open`].
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct JournalRecovered {
    /// Files with records, oldest first.
    pub files: Vec<FileId>,
    /// Damage in file headers and in the newest file. Damage elsewhere is found only by a replay or a scrub.
    pub damage: Vec<Damage>,
    /// Where recovery truncated the newest file; `None` if it had a seal already.
    pub cut: Option<Cut>,
    /// Whether the journal can only be read, because of an earlier failure.
    pub is_fenced: bool,
}

/// The point at which recovery truncated the newest file.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Cut {
    /// Nothing after this position was acknowledged.
    pub at: Position,
    /// Whether recovery found a torn (partly written) flush and cut it off. A flush whose header is torn cannot be
    /// recognized, so it does not count. Always `true` if the position came from the fence file.
    pub was_torn: bool,
}

/// The files in the folder, by their names.
#[derive(Default)]
struct Listing {
    journals: Vec<FileId>,
    spares: Vec<FileId>,
    has_fence: bool,
}

/// Opens all files and seals the newest. Returns the findings, the files, and the greatest file id in use.
pub(crate) async fn recover(
    disk: &dyn Disk,
    options: &JournalOptions,
) -> Result<(JournalRecovered, Files, FileId), OpenJournalError> {
    let listing = list(disk, &options.folder).await?;
    let files = Files::default();
    let mut recovered = JournalRecovered::default();
    let mut newest = None;
    for id in &listing.journals {
        newest = open_file(disk, options, *id, &files, &mut recovered).await?;
    }
    for id in &listing.spares {
        files.put_spare(find_spare(disk, options, *id).await.map_err(io_error("look at a spare file"))?);
    }
    recovered.files = files.all().iter().map(|file| file.id).collect();
    recovered.is_fenced = match options.on_fence {
        OnFence::Keep => listing.has_fence,
        OnFence::Lift => false,
        OnFence::Assume => true,
    };
    if let Some(file) = newest {
        let end = if listing.has_fence { fence::read(disk, &options.folder).await } else { None };
        let recovery = Recovery { file: &file, options, durable_end: end.filter(|end| end.position.file == file.id) };
        recovery.run(&mut recovered).await.map_err(io_error("seal the newest file"))?;
    }
    if listing.has_fence && !recovered.is_fenced {
        fence::lift(disk, &options.folder).await.map_err(io_error("remove the fence file"))?;
    }
    let last = listing.journals.iter().chain(&listing.spares).max().copied();
    Ok((recovered, files, last.unwrap_or_default()))
}

async fn list(disk: &dyn Disk, folder: &str) -> Result<Listing, OpenJournalError> {
    let mut listing = Listing::default();
    for name in disk.list(folder).await.map_err(io_error("list the files"))? {
        match FileName::parse(name.rsplit('/').next().unwrap_or_default()) {
            Some(FileName::Journal(id)) => listing.journals.push(id),
            Some(FileName::Spare(id)) => listing.spares.push(id),
            Some(FileName::Fence) => listing.has_fence = true,
            None => return Err(OpenJournalError::ForeignFile(name)),
        }
    }
    listing.journals.sort_unstable();
    Ok(listing)
}

async fn find_spare(disk: &dyn Disk, options: &JournalOptions, id: FileId) -> io::Result<Spare> {
    let file = disk.open(&FileName::Spare(id).in_folder(&options.folder)).await?;
    Ok(Spare { id, len: file.len().await? })
}

/// Opens a file and verifies its header. A file with a damaged header is reported and left unchanged.
async fn open_file(
    disk: &dyn Disk,
    options: &JournalOptions,
    id: FileId,
    files: &Files,
    recovered: &mut JournalRecovered,
) -> Result<Option<Arc<OpenFile>>, OpenJournalError> {
    let name = FileName::Journal(id).in_folder(&options.folder);
    let file = disk.open(&name).await.map_err(io_error("open a file"))?;
    let sector = match file.read_at(0, SECTOR_BYTES as usize, ReadMode::Cached).await {
        Err(error) if error.kind() == io::ErrorKind::UnexpectedEof || is_unreadable(&error) => Bytes::new(),
        read => read.map_err(io_error("read the header of a file"))?,
    };
    match FileHeader::decode(&sector).filter(|header| header.id == id) {
        Some(header) if header.purpose == options.purpose => {
            Ok(Some(files.add(OpenFile::sealed(id, header.salt, file))))
        }
        Some(header) => {
            recovered.damage.push(Damage::Purpose(id, header.purpose));
            Ok(None)
        }
        None => {
            recovered.damage.push(Damage::FileHeader(id));
            Ok(None)
        }
    }
}

/// The end of the newest file.
struct End {
    at: u64,
    /// The flush number that the seal gets.
    number: u64,
    was_torn: bool,
}

/// Finds the end of the newest file and seals the file there.
struct Recovery<'a> {
    file: &'a Arc<OpenFile>,
    options: &'a JournalOptions,
    /// The content of the fence file, if it names this file.
    durable_end: Option<DurableEnd>,
}

impl Recovery<'_> {
    async fn run(&self, recovered: &mut JournalRecovered) -> io::Result<()> {
        let file = self.file;
        let len = file.file.len().await?;
        let end = match self.durable_end {
            Some(durable) => self.end_at_fence(durable, len, recovered).await?,
            None => match self.find_end(len, recovered).await? {
                Some(end) => end,
                None => return Ok(()),
            },
        };
        if recovered.is_fenced {
            file.set_durable_end(end.at);
            return Ok(());
        }
        recovered.cut = Some(Cut { at: Position { file: file.id, offset: end.at }, was_torn: end.was_torn });
        seal(file, &end).await
    }

    /// Returns the end that the fence file records. Data after that point was never acknowledged and may not have
    /// reached the disk. Unreadable data before that point is reported as damage.
    async fn end_at_fence(&self, durable: DurableEnd, len: u64, recovered: &mut JournalRecovered) -> io::Result<End> {
        let at = durable.position.offset;
        let mut walk = Walk::new(Arc::clone(self.file), len.min(at), WALK_WINDOW_BYTES, OnUnreadable::TreatAsMissing);
        loop {
            match walk.next().await? {
                Step::Flush(_) | Step::Seal(_) => {}
                Step::Damaged(range) => recovered.damage.push(Damage::Flushes { file: self.file.id, range }),
                Step::NoMoreHeaders(from) => {
                    if from < at {
                        recovered.damage.push(Damage::Flushes { file: self.file.id, range: from..at });
                    }
                    return Ok(End { at, number: durable.next_flush, was_torn: true });
                }
            }
        }
    }

    /// Searches for the end of a file without the help of a fence file. Returns `None` if the file is sealed already,
    /// or if unreadable sectors hide its end. In the second case the file is left unchanged.
    async fn find_end(&self, len: u64, recovered: &mut JournalRecovered) -> io::Result<Option<End>> {
        let file = self.file;
        let mut walk = Walk::new(Arc::clone(file), len, WALK_WINDOW_BYTES, OnUnreadable::TreatAsMissing);
        let mut maybe_torn = Vec::new();
        let from = loop {
            match walk.next().await? {
                Step::Flush(flush) => note_flush(&mut maybe_torn, flush),
                Step::Damaged(range) => recovered.damage.push(Damage::Flushes { file: file.id, range }),
                Step::Seal(_) if recovered.is_fenced => return Ok(None),
                Step::Seal(seal) => return trim_after_seal(file, len, seal.end()).await.map(|()| None),
                Step::NoMoreHeaders(from) if walk.met_unreadable() => {
                    recovered.damage.push(Damage::Flushes { file: file.id, range: from..len });
                    if recovered.is_fenced {
                        file.set_durable_end(from);
                        return Ok(None);
                    }
                    // The file is left without a seal. Readers will still see the flushes before the damage, so make
                    // these flushes durable.
                    return file.file.sync().await.map(|()| None);
                }
                Step::NoMoreHeaders(from) => break from,
            }
        };
        let end = End { at: from, number: walk.next_number(), was_torn: false };
        Ok(Some(self.before_bad_flush(maybe_torn, &mut walk, recovered).await?.unwrap_or(end)))
    }

    /// Finds the first flush that fails verification, if any, and returns its start as the new end of the file. A flush
    /// with unreadable sectors is kept, because it may have been acknowledged.
    async fn before_bad_flush(
        &self,
        maybe_torn: Vec<FlushAt>,
        walk: &mut Walk,
        recovered: &mut JournalRecovered,
    ) -> io::Result<Option<End>> {
        for flush in maybe_torn {
            if flush_is_good(flush, self.file, walk.window(), &self.options.payload_check).await? {
                continue;
            }
            if !walk.window().take_unreadable() {
                return Ok(Some(End { at: flush.offset, number: flush.header.number, was_torn: true }));
            }
            recovered.damage.push(Damage::Flushes { file: self.file.id, range: flush.offset..flush.end() });
        }
        Ok(None)
    }
}

/// Adds `flush` to the list of possibly torn flushes. Its header says which earlier flushes were already synced. Those
/// cannot be torn, so they are removed from the list.
fn note_flush(maybe_torn: &mut Vec<FlushAt>, flush: FlushAt) {
    maybe_torn.retain(|earlier: &FlushAt| earlier.header.number > flush.header.synced);
    maybe_torn.push(flush);
}

async fn seal(file: &OpenFile, end: &End) -> io::Result<()> {
    // If the process was killed, flushes may be readable from the page cache although they are not on disk. Sync them
    // first, because the seal says that everything before it is durable.
    file.file.sync().await?;
    let header = FlushHeader::seal(end.number);
    file.file.write_at(end.at, vec![seal_sector(header, file.salt, end.at)]).await?;
    file.file.set_len(end.at + SECTOR_BYTES).await?;
    file.file.sync().await
}

/// Returns the sector of a seal at `offset`.
pub(crate) fn seal_sector(header: FlushHeader, salt: u64, offset: u64) -> Bytes {
    let mut sector = header.encode(salt, offset).to_vec();
    sector.resize(SECTOR_BYTES as usize, 0);
    sector.into()
}

/// Truncates a sealed file after its seal. A clean stop or an interrupted recovery leaves unused space there. If at
/// most an eighth of the file is unused, the file keeps its size. It then need not grow again when it is reused.
async fn trim_after_seal(file: &OpenFile, len: u64, end: u64) -> io::Result<()> {
    if len.saturating_sub(end) <= len / 8 {
        return Ok(());
    }
    file.file.set_len(end).await?;
    file.file.sync().await
}

fn io_error(what: &'static str) -> impl FnOnce(io::Error) -> OpenJournalError {
    move |source| OpenJournalError::Io { what, source }
}
