//! Sends a folder as a ZIP file, one object after the other. Each listing and each read is a request of the visitor.
//!
//! An object that S3 refuses is named in a last entry. Any other failure breaks the download off, so a complete file
//! never lacks an object in silence.

mod folder;
mod format;
mod names;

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
use crate::content::{Intent, disarm};
use crate::json::{self, Answer, Failure, answer};
use crate::routes::Called;
use crate::session::Session;
use crate::target::Target;

const REFUSALS_NAME: &str = "NOT-INCLUDED.txt";
/// The errors that concern one object: it is forbidden, gone or archived, or needs a key.
const REFUSALS: [&str; 5] = ["AccessDenied", "NoSuchKey", "InvalidObjectState", "InvalidRequest", "KMS."];

#[derive(Deserialize)]
struct Asked {
    bucket: String,
    prefix: String,
}

/// Returns the URL of a download. Lists the folder first, because the page cannot show the error of a download.
pub(crate) async fn link(call: Called) -> Answer {
    let (session, asked) = (Session::by_proof(&call).await?, json::read::<Asked>(&call).await?);
    let query = form_of(&[("bucket", &asked.bucket), ("prefix", &asked.prefix)]);
    let objects = Folder::open(Arc::clone(&call), &session, Target::parse(&query)?)?.list().await?;
    let bytes: u64 = objects.iter().map(|object| object.size).sum();
    Ok(answer(
        &json!({"url": session.with_ticket(&format!("api/zip?{query}")), "objects": objects.len(), "bytes": bytes}),
    ))
}

pub(crate) async fn download(call: Called) -> Answer {
    let (session, query) = Session::by_ticket(&call).await?;
    let folder = Folder::open(Arc::clone(&call), &session, Target::parse(query)?)?;
    let (objects, name) = (folder.list().await?, format!("{}.zip", folder.name()));
    let download = Download {
        names: Names::new(objects.iter().map(|object| object.key.as_str())),
        objects: objects.into_iter(),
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
            let is_folder = object.size == 0 && object.key.ends_with('/');
            let name = if is_folder { names::of_folder(&object.key) } else { self.names.of_file(&object.key) };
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
