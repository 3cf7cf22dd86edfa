//! Lists and reads the objects of a folder.

use std::sync::Arc;

use cairn_http_server::http1::ResponseBody;
use cairn_s3::address::percent_decode;
use cairn_s3::auth::sign::Signer;
use cairn_s3::header::parse_iso_date;
use cairn_types::UnixMillis;
use http::{Method, Response, StatusCode};
use serde::Deserialize;

use super::names::escape;
use super::selection::{Selected, Selection};
use crate::forward::{read_xml, request, require_success, sign};
use crate::json::Failure;
use crate::limits::{ZIP_ENTRIES_MAX, ZIP_ENTRY_BYTES, ZIP_NAME_BYTES_MAX, ZIP_RETRY_MAX, ZIP_RETRY_PAUSE, ZIPS};
use crate::memory::Reservation;
use crate::places::{Place, Places};
use crate::routes::Call;
use crate::session::Session;
use crate::target::Target;

#[derive(Default)]
pub(crate) struct OpenFolders {
    open: Places,
    pub(super) arriving_selections: Places,
}

pub(super) fn busy() -> Failure {
    let message = "The server is already sending several ZIP files. Try again when one is done.";
    Failure::new(StatusCode::TOO_MANY_REQUESTS, "TooManyDownloads", message)
}

pub(super) struct Folder {
    call: Arc<Call>,
    signer: Signer,
    /// The key is the prefix.
    place: Target,
    _room: Place,
}

pub(super) struct Listed {
    /// Without the folder's prefix.
    key: String,
    /// `None` stands for the key.
    name: Option<String>,
    version_id: Option<String>,
    pub(super) size: u64,
    pub(super) modified: UnixMillis,
}

impl Listed {
    pub(super) fn name(&self) -> &str {
        self.name.as_deref().unwrap_or(&self.key)
    }
}

/// The entries of one ZIP file, within its limits.
#[derive(Default)]
pub(super) struct Entries {
    pub(super) all: Vec<Listed>,
    name_bytes: usize,
    /// Covers the entries, and all that the download keeps about them.
    pub(super) memory: Reservation,
}

impl Entries {
    fn add(&mut self, object: Listed) -> Result<(), Failure> {
        self.name_bytes += escape(object.name()).len();
        if self.all.len() >= ZIP_ENTRIES_MAX || self.name_bytes > ZIP_NAME_BYTES_MAX {
            return Err(Failure::invalid(&format!(
                "A ZIP file holds at most {ZIP_ENTRIES_MAX} objects with {} MiB of names. Download smaller folders, \
                 or use `aws s3 sync`.",
                ZIP_NAME_BYTES_MAX >> 20
            )));
        }
        self.all.push(object);
        Ok(())
    }
}

fn time_of(text: &str) -> UnixMillis {
    parse_iso_date(text).unwrap_or_default()
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Page {
    #[serde(default)]
    contents: Vec<Contents>,
    next_continuation_token: Option<String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Contents {
    key: String,
    size: u64,
    last_modified: String,
}

impl Folder {
    pub(super) fn open(call: Arc<Call>, session: &Session, mut place: Target) -> Result<Self, Failure> {
        let room = call.shared.zips.open.take(session, ZIPS).ok_or_else(busy)?;
        place.key = place.take("prefix").unwrap_or_default();
        Ok(Self { signer: session.signer(&call, "s3"), call, place, _room: room })
    }

    pub(super) fn name(&self) -> &str {
        self.place.file_name()
    }

    pub(super) fn now(&self) -> UnixMillis {
        self.call.model().context().clock.wall()
    }

    /// Returns the selected objects, and all objects in the selected folders.
    pub(super) async fn list(&self, selection: Selection) -> Result<Entries, Failure> {
        let mut entries = Entries::default();
        for Selected { key, name, version_id, size, modified } in selection.objects {
            entries.add(Listed { key, name: Some(name), version_id, size, modified: time_of(&modified) })?;
        }
        self.reserve_for(&mut entries)?;
        for folder in selection.folders {
            self.list_below(&format!("{}{folder}", self.place.key), &mut entries).await?;
        }
        Ok(entries)
    }

    fn reserve_for(&self, entries: &mut Entries) -> Result<(), Failure> {
        let bytes = entries.all.len() * ZIP_ENTRY_BYTES + 3 * entries.name_bytes;
        Ok(self.call.shared.memory.raise(&mut entries.memory, bytes)?)
    }

    async fn list_below(&self, prefix: &str, entries: &mut Entries) -> Result<(), Failure> {
        let mut token = None::<String>;
        loop {
            let mut pairs = vec![("list-type", "2"), ("encoding-type", "url"), ("prefix", prefix)];
            pairs.extend(token.as_deref().map(|token| ("continuation-token", token)));
            let page: Page = read_xml(self.get(pairs).await?).await?;
            for Contents { key, size, last_modified } in page.contents {
                let key = percent_decode(&key).expect("the gateway has encoded the key");
                let key = String::from_utf8_lossy(&key[self.place.key.len()..]).into_owned();
                // An empty object with the folder's own name only marks the folder.
                if !key.is_empty() || size > 0 {
                    entries.add(Listed {
                        key,
                        name: None,
                        version_id: None,
                        size,
                        modified: time_of(&last_modified),
                    })?;
                }
            }
            self.reserve_for(entries)?;
            token = page.next_continuation_token;
            if token.is_none() {
                return Ok(());
            }
        }
    }

    pub(super) async fn read(&self, object: &Listed) -> Result<ResponseBody, Failure> {
        let key = format!("{}{}", self.place.key, object.key);
        let mut pairs = vec![("key", key.as_str())];
        pairs.extend(object.version_id.as_deref().map(|id| ("versionId", id)));
        Ok(require_success(self.get(pairs).await?).await?.into_body())
    }

    async fn get<'a>(&'a self, mut pairs: Vec<(&'a str, &'a str)>) -> Result<Response<ResponseBody>, Failure> {
        pairs.push(("bucket", &self.place.bucket));
        let (call, clock) = (&self.call, &self.call.model().context().clock);
        let (uri, deadline) = (Target::of(&pairs)?.uri(), clock.now() + ZIP_RETRY_MAX);
        loop {
            let response = call.visit.call(sign(call, &self.signer, request(call, &Method::GET, &uri, &[])?)?).await;
            if response.status() != StatusCode::SERVICE_UNAVAILABLE || clock.now() > deadline {
                return Ok(response);
            }
            clock.sleep(ZIP_RETRY_PAUSE).await;
        }
    }
}
