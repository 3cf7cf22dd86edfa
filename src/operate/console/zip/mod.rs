//! Sends a folder or a selection as a ZIP file, one object after the other. Each listing and each read is a request of
//! the visitor.
//!
//! An object that S3 refuses is named in a last entry. Any other failure breaks the download off, so a complete file
//! never lacks an object in silence.

mod folder;
mod format;
mod names;
mod selection;

use std::sync::Arc;

use bytes::Bytes;
use cairn_http_server::http1::{BodyCut, ResponseBody};
use cairn_iam::form_of;
use http::Response;
use http_body_util::BodyExt as _;
use serde::Deserialize;
use serde_json::json;

pub(crate) use self::folder::OpenFolders;
use self::folder::{Folder, Listed};
use self::format::ZipWriter;
use self::names::Names;
use self::selection::Selection;
pub(crate) use self::selection::form_holder;
use crate::content::{Intent, disarm};
use crate::json::{self, Answer, Failure, answer};
use crate::memory::Reservation;
use crate::routes::Called;
use crate::session::Session;
use crate::target::Target;

const REFUSALS_NAME: &str = "NOT-INCLUDED.txt";
/// The errors that concern one object: it is forbidden, gone or archived, or needs a key.
const REFUSALS: [&str; 6] =
    ["AccessDenied", "NoSuchKey", "NoSuchVersion", "InvalidObjectState", "InvalidRequest", "KMS."];

#[derive(Deserialize)]
struct Asked {
    bucket: String,
    prefix: String,
}

/// Returns the URL of a folder's download.
pub(crate) async fn link(call: Called) -> Answer {
    let (session, asked) = (Session::by_proof(&call).await?, json::read::<Asked>(&call).await?);
    let query = form_of(&[("bucket", &asked.bucket), ("prefix", &asked.prefix)]);
    let folder = Folder::open(Arc::clone(&call), &session, Target::parse(&query)?)?;
    offer(&folder, Selection::whole_folder(), session.with_ticket(&format!("api/zip?{query}"))).await
}

/// Returns the URL to which the page posts the same selection again. The query names the bucket and the prefix.
pub(crate) async fn link_to_selection(call: Called) -> Answer {
    let session = Session::by_proof(&call).await?;
    let (selection, digest) = Selection::read(&call, &session).await?;
    let folder = Folder::open(Arc::clone(&call), &session, Target::parse(call.query())?)?;
    let url = format!("api/zip/selection?digest={digest}&{}", call.query());
    offer(&folder, selection, session.with_ticket(&url)).await
}

/// Lists the objects in advance, because the page cannot show the error of a download.
async fn offer(folder: &Folder, selection: Selection, url: String) -> Answer {
    let objects = folder.list(selection).await?.all;
    let bytes = objects.iter().map(|object| object.size).fold(0, u64::saturating_add);
    Ok(answer(&json!({"url": url, "objects": objects.len(), "bytes": bytes})))
}

pub(crate) async fn download(call: Called) -> Answer {
    let (session, query) = Session::by_ticket(&call).await?;
    let folder = Folder::open(Arc::clone(&call), &session, Target::parse(query)?)?;
    send(folder, Selection::whole_folder()).await
}

pub(crate) async fn download_selection(call: Called) -> Answer {
    let (session, query) = Session::by_ticket(&call).await?;
    let mut target = Target::parse(query)?;
    let covered = target.take("digest");
    let (selection, digest) = Selection::read(&call, &session).await?;
    let folder = Folder::open(Arc::clone(&call), &session, target)?;
    if covered != Some(digest) {
        return Err(Failure::denied("This link was made for another selection."));
    }
    send(folder, selection).await
}

async fn send(folder: Folder, selection: Selection) -> Answer {
    let entries = folder.list(selection).await?;
    let name = format!("{}.zip", folder.name());
    let download = Download {
        names: Names::new(entries.all.iter().map(Listed::name)),
        objects: entries.all.into_iter(),
        _memory: entries.memory,
        folder,
        writer: Some(ZipWriter::default()),
        open: None,
        refusals: String::new(),
    };
    let pieces = futures::stream::try_unfold(download, |mut download| async move {
        Ok(download.next_piece().await?.map(|piece| (piece, download)))
    });
    Ok(disarm(Response::new(ResponseBody::Unbounded(Box::pin(pieces))), &name, Intent::Save))
}

struct Download {
    folder: Folder,
    objects: std::vec::IntoIter<Listed>,
    _memory: Reservation,
    names: Names,
    /// `None` after the last piece.
    writer: Option<ZipWriter>,
    /// The body of the open entry.
    open: Option<ResponseBody>,
    refusals: String,
}

impl Download {
    async fn next_piece(&mut self) -> Result<Option<Bytes>, BodyCut> {
        let Some(writer) = &mut self.writer else { return Ok(None) };
        if let Some(body) = &mut self.open {
            if let Some(frame) = body.frame().await {
                return Ok(Some(writer.data(frame?.into_data().map_err(|_| BodyCut)?)));
            }
            self.open = None;
            return Ok(Some(writer.end_entry()));
        }
        for object in self.objects.by_ref() {
            let is_folder = object.size == 0 && object.name().ends_with('/');
            let name = if is_folder { names::of_folder(object.name()) } else { self.names.of_file(object.name()) };
            match self.folder.read(&object).await {
                Ok(body) => {
                    let size = http_body::Body::size_hint(&body).lower();
                    self.open = Some(body);
                    return Ok(Some(writer.begin_entry(name, object.modified, size)));
                }
                Err(Failure { code, .. }) if REFUSALS.iter().any(|start| code.starts_with(start)) => {
                    self.refusals += &format!("{name}: {code}\n");
                }
                Err(_) => return Err(BodyCut),
            }
        }
        if self.refusals.is_empty() {
            return Ok(self.writer.take().map(ZipWriter::finish));
        }
        let text = Bytes::from(std::mem::take(&mut self.refusals));
        let header = writer.begin_entry(self.names.of_file(REFUSALS_NAME), self.folder.now(), text.len() as u64);
        self.open = Some(ResponseBody::Whole(text));
        Ok(Some(header))
    }
}
