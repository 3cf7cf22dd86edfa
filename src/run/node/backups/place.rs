//! Gives folders and the buckets of remotes one interface, and copies the metadata into them.

use anyhow::{Context as _, Result, anyhow};
use bytes::Bytes;
use cairn_config::BackupPlace;
use cairn_directories::backups::partial_name;
use cairn_metadata::OutsidePermit;
use cairn_remotes::{Call, Fault, ObjectName, RemoteBucket, Remotes, Writing};
use cairn_runtime::boxed;
use cairn_runtime::files::WriteMode;
use cairn_types::ClusterId;

use super::folder::{Folder, OwnDisks};
use super::limits::{OWNER_BYTES_MAX, PART_BYTES_MIN, PARTS_EXPECTED_MAX};

pub(super) struct Place {
    /// The place in the form of `backup-to`.
    pub(super) text: String,
    store: Store,
}

enum Store {
    Folder(Folder),
    /// A bucket, and the prefix of the keys.
    Bucket(RemoteBucket, String),
}

/// A place that may be changed.
#[derive(Clone, Copy)]
pub(super) enum Writer<'a> {
    Folder(&'a Folder),
    Bucket(BucketWriter<'a>),
}

#[derive(Clone, Copy)]
pub(super) struct BucketWriter<'a> {
    bucket: &'a RemoteBucket,
    prefix: &'a str,
    permit: &'a OutsidePermit,
}

impl From<Folder> for Place {
    fn from(folder: Folder) -> Self {
        Self { text: folder.path.display().to_string(), store: Store::Folder(folder) }
    }
}

impl Place {
    /// `mount_point` is the one on which a folder was last seen.
    #[boxed]
    pub(super) async fn open(text: &str, mount_point: &str, own: &OwnDisks, remotes: &Remotes) -> Result<Self> {
        let store = match BackupPlace::parse(text).map_err(anyhow::Error::msg)? {
            BackupPlace::Folder(path) => Store::Folder(Folder::new(path, mount_point, own)),
            BackupPlace::Bucket { remote, bucket, prefix } => {
                Store::Bucket(remotes.bucket(&remote, &bucket).await?, prefix)
            }
        };
        Ok(Self { text: text.to_owned(), store })
    }

    pub(super) fn folder(&self) -> Option<&Folder> {
        if let Store::Folder(folder) = &self.store { Some(folder) } else { None }
    }

    /// Returns the cluster that stores the place, if the place is a bucket of a Cairn that answers.
    #[boxed]
    pub(super) async fn cluster(&self) -> Option<ClusterId> {
        let Store::Bucket(bucket, _) = &self.store else { return None };
        Some(bucket.identity().await.ok()??.cluster)
    }

    /// Returns whether the place has the complete backup.
    #[boxed]
    pub(super) async fn has(&self, name: &str) -> Result<bool> {
        match &self.store {
            Store::Folder(folder) => folder.has(name).await,
            Store::Bucket(bucket, prefix) => match bucket.head(ObjectName::latest(&format!("{prefix}{name}"))).await {
                Err(error) if error.fault() == Fault::Missing => Ok(false),
                found => Ok(found.map(|_| true)?),
            },
        }
    }

    /// Reads a small file. Returns `None` if there is none.
    #[boxed]
    pub(super) async fn read(&self, name: &str) -> Result<Option<Vec<u8>>> {
        match &self.store {
            Store::Folder(folder) => folder.read(name).await,
            Store::Bucket(bucket, prefix) => {
                match bucket.fetch(&Call::get(&format!("{prefix}{name}")), OWNER_BYTES_MAX).await {
                    // A key that may not list the bucket gets 403 for a missing object.
                    Err(error) if error.fault() == Fault::Missing || error.has_code("AccessDenied") => Ok(None),
                    read => Ok(Some(read?)),
                }
            }
        }
    }

    pub(super) fn is_on_own_disk(&self) -> bool {
        self.folder().is_some_and(|folder| folder.disk().is_some())
    }

    /// Returns `None` if the place is outside the data directories, and there is no permit.
    pub(super) fn writer<'a>(&'a self, permit: Option<&'a OutsidePermit>) -> Option<Writer<'a>> {
        match &self.store {
            Store::Folder(folder) => (permit.is_some() || self.is_on_own_disk()).then_some(Writer::Folder(folder)),
            Store::Bucket(bucket, prefix) => Some(Writer::Bucket(BucketWriter { bucket, prefix, permit: permit? })),
        }
    }
}

impl Writer<'_> {
    /// Removes a complete backup. Returns `false` if a folder did not have it.
    #[boxed]
    pub(super) async fn remove(&self, name: &str) -> Result<bool> {
        match self {
            Self::Folder(folder) => folder.remove(name).await,
            Self::Bucket(to) => {
                match to.bucket.send(&Call::change(to.permit, Writing::DeleteObject, &to.key(name))).await {
                    Err(error) if error.fault() != Fault::Missing => Err(error.into()),
                    _ => Ok(true),
                }
            }
        }
    }

    /// Removes the partial file or the open upload of a backup.
    #[boxed]
    pub(super) async fn discard(&self, name: &str) -> Result<()> {
        match self {
            Self::Folder(folder) => folder.remove(&partial_name(name)).await.map(drop),
            Self::Bucket(to) => Ok(to.bucket.abort_uploads(to.permit, &to.key(name)).await?),
        }
    }

    /// Writes a small file, or replaces it as a whole.
    #[boxed]
    pub(super) async fn replace(&self, name: &str, bytes: Bytes) -> Result<()> {
        match self {
            Self::Folder(folder) => folder.replace(name, bytes).await,
            Self::Bucket(to) => to.put(name, bytes).await,
        }
    }
}

impl BucketWriter<'_> {
    fn key(&self, name: &str) -> String {
        format!("{}{name}", self.prefix)
    }

    async fn put(&self, name: &str, bytes: Bytes) -> Result<()> {
        self.bucket.send(&Call::change(self.permit, Writing::PutObject, &self.key(name)).body_with_md5(bytes)).await?;
        Ok(())
    }
}

/// The copies of a backup that is being written. A place that fails is left behind, and the others go on.
pub(super) struct Copies<'a> {
    name: &'a str,
    copies: Vec<OneCopy<'a>>,
    /// The bytes so far.
    pub(super) bytes: u64,
    part_bytes: usize,
    /// The error of the copy that has just been left behind.
    failure: Option<anyhow::Error>,
}

struct OneCopy<'a> {
    place: &'a Place,
    writer: Writer<'a>,
    upload: Upload,
}

/// The state of a copy in a bucket. A backup that is smaller than a part is sent in one request.
#[derive(Default)]
struct Upload {
    unsent: Vec<u8>,
    id: Option<String>,
    etags: Vec<String>,
}

impl<'a> Copies<'a> {
    /// Leaves out the places that would need a permit, if there is none.
    pub(super) fn new(
        places: &'a [Place],
        permit: Option<&'a OutsidePermit>,
        name: &'a str,
        expected_bytes: u64,
    ) -> Self {
        let copy = |place: &'a Place| Some(OneCopy { place, writer: place.writer(permit)?, upload: Upload::default() });
        let copies = places.iter().filter_map(copy).collect();
        let part_bytes = (expected_bytes / PARTS_EXPECTED_MAX).max(PART_BYTES_MIN) as usize;
        Self { name, copies, bytes: 0, part_bytes, failure: None }
    }

    /// Fails if no copy is left.
    #[boxed]
    pub(super) async fn append(&mut self, bytes: Bytes) -> Result<()> {
        let mode = if self.bytes == 0 { WriteMode::NewPrivate } else { WriteMode::Append };
        self.bytes += bytes.len() as u64;
        for mut copy in std::mem::take(&mut self.copies) {
            let written = match copy.writer {
                Writer::Folder(folder) => folder.write(self.name, bytes.clone(), mode).await,
                Writer::Bucket(to) => {
                    copy.upload.unsent.extend_from_slice(&bytes);
                    copy.upload.send_full_parts(&to, self.name, self.part_bytes).await
                }
            };
            self.keep_if(written, copy).await;
        }
        self.check()
    }

    /// Gives each copy its final name.
    #[boxed]
    pub(super) async fn finish(&mut self) -> Result<()> {
        for mut copy in std::mem::take(&mut self.copies) {
            let finished = match copy.writer {
                Writer::Folder(folder) => folder.publish(self.name).await,
                Writer::Bucket(to) => copy.upload.finish(&to, self.name).await,
            };
            self.keep_if(finished, copy).await;
        }
        self.check()
    }

    /// Returns the places that have not failed.
    pub(super) fn places(&self) -> Vec<String> {
        self.copies.iter().map(|copy| copy.place.text.clone()).collect()
    }

    async fn keep_if(&mut self, outcome: Result<()>, copy: OneCopy<'a>) {
        match outcome.with_context(|| copy.place.text.clone()) {
            Ok(()) => self.copies.push(copy),
            Err(error) => {
                // The other copy may need the space. If this call fails, the list still has the place.
                if copy.place.folder().is_some() {
                    let _ = copy.writer.discard(self.name).await;
                }
                self.failure = Some(error);
            }
        }
    }

    fn check(&mut self) -> Result<()> {
        let failure = self.failure.take();
        if self.copies.is_empty() {
            return Err(failure.unwrap_or_else(|| anyhow!("the backup has no place")));
        }
        if let Some(error) = failure {
            tracing::warn!("a backup of the metadata goes on with one copy: {error:#}");
        }
        Ok(())
    }
}

impl Upload {
    /// Some servers demand that all parts but the last have the same size.
    async fn send_full_parts(&mut self, to: &BucketWriter<'_>, name: &str, part_bytes: usize) -> Result<()> {
        while self.unsent.len() > part_bytes {
            let rest = self.unsent.split_off(part_bytes);
            let part = std::mem::replace(&mut self.unsent, rest);
            self.send_part(to, &to.key(name), part.into()).await?;
        }
        Ok(())
    }

    /// Returns the id of the upload.
    #[boxed]
    async fn send_part(&mut self, to: &BucketWriter<'_>, key: &str, part: Bytes) -> Result<String> {
        let upload = match &self.id {
            Some(id) => to.bucket.upload(key, id),
            None => to.bucket.begin(Call::change(to.permit, Writing::CreateUpload, key)).await?,
        };
        self.id = Some(upload.id().to_owned());
        let etag = upload.put_part(&upload.part(to.permit, self.etags.len() as u64 + 1).body_with_md5(part)).await?;
        self.etags.push(etag);
        Ok(upload.id().to_owned())
    }

    async fn finish(&mut self, to: &BucketWriter<'_>, name: &str) -> Result<()> {
        let rest = Bytes::from(std::mem::take(&mut self.unsent));
        if self.id.is_none() {
            return to.put(name, rest).await;
        }
        let key = &to.key(name);
        let id = self.send_part(to, key, rest).await?;
        let post = Call::change(to.permit, Writing::CompleteUpload, key);
        let completion = to.bucket.upload(key, &id).completion(post, &self.etags);
        to.bucket.send(&completion).await?;
        Ok(())
    }
}
