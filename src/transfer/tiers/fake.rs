//! An S3 server in memory that fails on request, as a tier for tests on the simulated network. It has one unversioned
//! bucket, understands only the requests of [`crate::Tier`], and checks no signature.

use std::collections::BTreeMap;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;

use cairn_catalog::rows::{TierRow, TierState};
use cairn_runtime::net::BoxStream;
use cairn_runtime::select::select;
use cairn_runtime::{Context, OnExit};
use parking_lot::Mutex;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};

use crate::TierStore;

/// Few, so that tests see several pages.
const PAGE_NAMES: usize = 3;

#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub enum Fault {
    #[default]
    None,
    /// Closes each connection instead of performing its request.
    Down,
    /// Never answers.
    Hang,
    /// Of every three requests, refuses one, and cuts off the answer to another. A POST is refused inside a 200.
    Flaky,
    /// Confirms new objects without storing them.
    LoseWrites,
    /// Changes one bit of each new object.
    DamageWrites,
    /// Refuses each new object, but reads and deletes.
    Full,
}

#[derive(Clone)]
pub struct FakeTier {
    address: SocketAddr,
    state: Arc<Mutex<State>>,
}

#[derive(Default)]
struct State {
    fault: Fault,
    requests: u64,
    objects: BTreeMap<String, Vec<u8>>,
    /// The parts of the open uploads, by name and upload id.
    uploads: BTreeMap<(String, String), BTreeMap<usize, Vec<u8>>>,
}

struct Request {
    method: String,
    name: String,
    /// Query parameters and headers.
    fields: BTreeMap<String, String>,
    body: Vec<u8>,
}

impl FakeTier {
    /// Serves until the tasks of `context` shut down.
    pub async fn start(context: &Context, address: SocketAddr) -> Self {
        let listener = context.net.listen(address).await.expect("the address is free");
        let fake =
            Self { address: listener.local_address().expect("a listener has an address"), state: Arc::default() };
        let (server, tasks) = (fake.clone(), context.tasks.clone());
        context.tasks.spawn("fake tier", OnExit::Ignore, async move {
            let accept = async {
                while let Ok((stream, _)) = listener.accept().await {
                    tasks.spawn("fake tier connection", OnExit::Ignore, server.clone().serve(stream));
                }
            };
            select(accept, tasks.shutdown_requested()).await;
        });
        fake
    }

    /// Describes an open tier on this server.
    pub fn row(&self, store: &TierStore, name: &str) -> TierRow {
        let row = TierRow {
            name: name.to_owned(),
            state: TierState::Open,
            endpoint: format!("http://{}", self.address),
            bucket: "cold".to_owned(),
            region: "us-east-1".to_owned(),
            access_key: "fake".to_owned(),
            ..TierRow::default()
        };
        TierRow { wrapped_secret: store.wrap_secret(&row, "secret"), ..row }
    }

    pub fn set_fault(&self, fault: Fault) {
        self.state.lock().fault = fault;
    }

    /// Returns the names of all objects but the owner records.
    pub fn names(&self) -> Vec<String> {
        self.state.lock().objects.keys().filter(|name| !name.contains("/owner/")).cloned().collect()
    }

    /// Returns the names that make up the owner records.
    pub fn owner_names(&self) -> Vec<String> {
        self.state.lock().objects.keys().filter(|name| name.contains("/owner/")).cloned().collect()
    }

    /// Stores a small object, as another cluster or a late request would.
    pub fn put_name(&self, name: &str) {
        self.state.lock().objects.insert(name.to_owned(), vec![0]);
    }

    pub fn open_uploads(&self) -> usize {
        self.state.lock().uploads.len()
    }

    pub fn remove(&self, name: &str) {
        self.state.lock().objects.remove(name);
    }

    /// Changes one bit in the middle of an object.
    pub fn damage(&self, name: &str) {
        damage(self.state.lock().objects.get_mut(name).expect("the object exists"));
    }

    async fn serve(self, stream: BoxStream) -> io::Result<()> {
        let mut stream = BufReader::new(stream);
        loop {
            let request = Request::read(&mut stream).await?;
            let (fault, turn) = {
                let mut state = self.state.lock();
                state.requests += 1;
                (state.fault, state.requests % 3)
            };
            let answer = match (fault, turn) {
                (Fault::Down, _) => return Ok(()),
                (Fault::Hang, _) => continue,
                (Fault::Full, _) if ["PUT", "POST"].contains(&request.method.as_str()) => refusal(507, "StorageFull"),
                (Fault::Flaky, 0) => refusal(if request.method == "POST" { 200 } else { 500 }, "InternalError"),
                _ => self.state.lock().perform(request),
            };
            if (fault, turn) == (Fault::Flaky, 1) {
                stream.write_all(&answer[..answer.len() / 2]).await?;
                return stream.shutdown().await;
            }
            stream.write_all(&answer).await?;
        }
    }
}

impl Request {
    async fn read(stream: &mut BufReader<BoxStream>) -> io::Result<Self> {
        let mut head = String::new();
        while !head.ends_with("\r\n\r\n") {
            if stream.read_line(&mut head).await? == 0 {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
        }
        let words: Vec<&str> = head.split(' ').collect();
        let (path, query) = words[1].split_once('?').unwrap_or((words[1], ""));
        let headers = head.lines().filter_map(|line| line.split_once(": "));
        let fields = query.split('&').filter_map(|pair| pair.split_once('=')).chain(headers);
        let fields: BTreeMap<_, _> = fields.map(|(name, value)| (name.to_owned(), value.replace("%2F", "/"))).collect();
        let mut body = vec![0; fields.get("content-length").map_or(0, |length| number(length))];
        stream.read_exact(&mut body).await?;
        Ok(Self { method: words[0].to_owned(), name: path.trim_start_matches("/cold/").to_owned(), fields, body })
    }
}

impl State {
    fn perform(&mut self, request: Request) -> Vec<u8> {
        let Request { method, name, fields, body } = request;
        let field = |name: &str| fields.get(name).map_or("", String::as_str);
        if let Some(id) = fields.get("uploadId") {
            let upload = (name, id.clone());
            let Some(mut parts) = self.uploads.remove(&upload) else { return refusal(404, "NoSuchUpload") };
            if method == "PUT" {
                parts.insert(number(field("partNumber")), body);
                self.uploads.insert(upload, parts);
            } else if method == "POST" {
                self.store(upload.0, Vec::from_iter(parts.into_values()).concat());
                return document("CompleteMultipartUploadResult", &element("ETag", "e"));
            }
            return answer(if method == "DELETE" { 204 } else { 200 }, b"");
        }
        match method.as_str() {
            "PUT" => self.store(name, body),
            "DELETE" => {
                self.objects.remove(&name);
                return answer(204, b"");
            }
            "POST" => {
                self.uploads.insert((name, self.requests.to_string()), BTreeMap::new());
                return document("InitiateMultipartUploadResult", &element("UploadId", &self.requests.to_string()));
            }
            _ if fields.contains_key("uploads") => return self.list_uploads(),
            _ if fields.contains_key("versions") => return refusal(501, "NotImplemented"),
            _ if fields.contains_key("lifecycle") => return refusal(404, "NoSuchLifecycleConfiguration"),
            _ if fields.contains_key("object-lock") => return refusal(404, "ObjectLockConfigurationNotFoundError"),
            _ if fields.contains_key("list-type") => {
                return self.list(field("prefix"), field("start-after").max(field("continuation-token")));
            }
            _ => return self.get(&name, field("range")),
        }
        answer(200, b"")
    }

    fn store(&mut self, name: String, mut bytes: Vec<u8>) {
        if self.fault == Fault::DamageWrites {
            damage(&mut bytes);
        }
        if self.fault != Fault::LoseWrites {
            self.objects.insert(name, bytes);
        }
    }

    fn get(&self, name: &str, range: &str) -> Vec<u8> {
        let Some(object) = self.objects.get(name) else { return refusal(404, "NoSuchKey") };
        let range = match range.trim_start_matches("bytes=").split_once('-').expect("every read has a range") {
            ("", count) => object.len().saturating_sub(number(count))..object.len(),
            (first, last) => number(first)..object.len().min(number(last) + 1),
        };
        if range.is_empty() { refusal(416, "InvalidRange") } else { answer(206, &object[range]) }
    }

    fn list(&self, prefix: &str, after: &str) -> Vec<u8> {
        let mut names = self.objects.keys().filter(|name| name.starts_with(prefix) && name.as_str() > after);
        let entry = |name: &String| {
            let size = self.objects[name].len().to_string();
            let fields = [("Key", name.as_str()), ("Size", &size), ("LastModified", "2020-01-01T00:00:00.000Z")];
            element("Contents", &fields.map(|(field, text)| element(field, text)).concat())
        };
        let listed: Vec<_> = names.by_ref().take(PAGE_NAMES).collect();
        let token = element("NextContinuationToken", listed.last().map_or("", |name| name.as_str()));
        let page = listed.into_iter().map(entry).collect::<String>() + &token;
        document("ListBucketResult", &(page + &element("IsTruncated", &names.next().is_some().to_string())))
    }

    fn list_uploads(&self) -> Vec<u8> {
        let uploads = self.uploads.keys().map(|(name, id)| element("Key", name) + &element("UploadId", id));
        document("ListMultipartUploadsResult", &uploads.map(|upload| element("Upload", &upload)).collect::<String>())
    }
}

fn damage(bytes: &mut [u8]) {
    bytes[bytes.len() / 2] ^= 1;
}

fn number(text: &str) -> usize {
    text.parse().expect("the client sends a number")
}

fn element(name: &str, content: &str) -> String {
    format!("<{name}>{content}</{name}>")
}

fn document(root: &str, content: &str) -> Vec<u8> {
    answer(200, element(root, content).as_bytes())
}

fn refusal(status: u16, code: &str) -> Vec<u8> {
    answer(status, element("Error", &element("Code", code)).as_bytes())
}

fn answer(status: u16, body: &[u8]) -> Vec<u8> {
    [format!("HTTP/1.1 {status} -\r\netag: \"e\"\r\ncontent-length: {}\r\n\r\n", body.len()).as_bytes(), body].concat()
}
