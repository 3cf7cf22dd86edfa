//! One S3 server with one access key: its connections, and the address and region of each bucket.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::Arc;

use cairn_http_client::{ConnectError, Endpoint, HttpClient, HttpError, Origin, Reuse, Trust};
use cairn_runtime::{Context, boxed};
use cairn_s3::auth::SecretKey;
use cairn_s3::auth::sign::Signer;
use cairn_s3::auth::uri_encode;
use cairn_types::ClusterId;
use cairn_types::record::record_enum;
use http::Uri;
use parking_lot::Mutex;

use crate::bucket::RemoteBucket;
use crate::call::Call;
use crate::clock_offset::ClockOffset;
use crate::credentials::{Credentials, Keys};
use crate::error::{CallError, printable};
use crate::limits::{BUCKET_PAGES_MAX, BUCKETS_KEPT_MAX, READ_TIMEOUTS, WRITE_TIMEOUTS};
use crate::operation::Reading;
use crate::vendor::Vendor;

record_enum! {
    /// The way in which a server lists objects.
    pub enum ListingStyle {
        1 => V2,
        /// The server lacks ListObjectsV2.
        2 => V1,
        /// The server walks folders, as SeaweedFS does, and so finds `a/b` before `a.txt`.
        3 => Folders,
    }
}

pub struct ServerSettings {
    /// Scheme, host and port.
    pub endpoint: String,
    /// The region for the first request to each bucket.
    pub region: String,
    /// Whether the host names the bucket, instead of the path.
    pub virtual_hosted: bool,
    pub listing: ListingStyle,
    /// The certificates of a private authority as PEM. Empty for the system's authorities.
    pub authority: String,
    pub access_key: String,
    pub secret: SecretKey,
    /// The path of a file whose keys take the place of those two. Empty for none.
    pub credentials_file: String,
}

pub struct Server {
    context: Context,
    settings: Arc<ServerSettings>,
    credentials: Arc<Credentials>,
    connections: Arc<Connections>,
    clock_offset: Arc<ClockOffset>,
    buckets: Mutex<BTreeMap<String, Arc<BucketRoute>>>,
    sender: Option<ClusterId>,
}

pub(crate) struct Connections {
    pub(crate) reads: HttpClient,
    pub(crate) writes: HttpClient,
}

/// Everything that a request to one bucket needs.
pub(crate) struct BucketRoute {
    pub(crate) settings: Arc<ServerSettings>,
    credentials: Arc<Credentials>,
    pub(crate) connections: Arc<Connections>,
    pub(crate) clock_offset: Arc<ClockOffset>,
    /// Empty for the requests that name no bucket.
    pub(crate) name: String,
    /// `/BUCKET`, or empty if the host names the bucket.
    pub(crate) path: String,
    /// Replaced when an error answer names another region, and when the keys change.
    pub(crate) signing: Mutex<Arc<Signing>>,
    pub(crate) vendor: Vendor,
    pub(crate) sender: Option<ClusterId>,
}

pub(crate) struct Signing {
    pub(crate) region: String,
    pub(crate) signer: Signer,
    pub(crate) keys: Arc<Keys>,
}

impl Server {
    /// Checks the settings, without calling the server.
    pub fn new(context: &Context, settings: ServerSettings) -> Result<Self, String> {
        let credentials = match settings.credentials_file.as_str() {
            "" => Credentials::Stored(Arc::new(Keys::pair(&settings.access_key, settings.secret.expose()))),
            path => Credentials::File { path: path.into(), last: Default::default() },
        };
        Ok(Self {
            context: context.clone(),
            credentials: Arc::new(credentials),
            connections: Connections::new(context, &settings.endpoint, &trust(&settings.authority))?,
            settings: Arc::new(settings),
            clock_offset: Arc::default(),
            buckets: Mutex::default(),
            sender: None,
        })
    }

    /// Names `cluster` as the sender of each request, so that the cluster notices when it reaches itself.
    pub(crate) fn called_by(self, cluster: ClusterId) -> Self {
        Self { sender: Some(cluster), ..self }
    }

    /// Returns the client of a bucket, without calling the server.
    pub fn bucket(&self, name: &str) -> Result<RemoteBucket, String> {
        if let Some(known) = self.buckets.lock().get(name) {
            return Ok(RemoteBucket::new(Arc::clone(known)));
        }
        let ServerSettings { endpoint, authority, virtual_hosted, .. } = &*self.settings;
        let encoded = uri_encode(name.as_bytes());
        // Such a name would lead to another path or another host.
        if matches!(name, "" | "." | "..") || *virtual_hosted && encoded != name {
            return Err(format!("'{}' is no name of a bucket", printable(name)));
        }
        let route = if *virtual_hosted {
            let url = endpoint.replacen("://", &format!("://{name}."), 1);
            self.route(Connections::new(&self.context, &url, &trust(authority))?, name, String::new())
        } else {
            self.route(Arc::clone(&self.connections), name, format!("/{encoded}"))
        };
        let mut buckets = self.buckets.lock();
        if buckets.len() >= BUCKETS_KEPT_MAX {
            buckets.pop_first();
        }
        buckets.insert(name.to_owned(), Arc::clone(&route));
        Ok(RemoteBucket::new(route))
    }

    /// Returns the names of all buckets, sorted.
    #[boxed]
    pub async fn list_buckets(&self) -> Result<Vec<String>, CallError> {
        let first = || Call::read(Reading::ListBuckets, "");
        let (service, mut names, mut call) = (self.service(), BTreeSet::new(), first());
        for _ in 0..BUCKET_PAGES_MAX {
            let page = service.element(&call).await?;
            names.extend(page.items("Buckets").iter().filter_map(|bucket| bucket.value("Name")).map(printable));
            let is_truncated = page.value("IsTruncated").map(|text| text.eq_ignore_ascii_case("true"));
            call = match (page.value("ContinuationToken"), page.value("NextMarker"), is_truncated) {
                (Some(token), ..) => first().query("continuation-token", token),
                (None, Some(marker), None | Some(true)) => first().query("marker", marker),
                (None, None, Some(true)) => break,
                _ => return Ok(names.into_iter().collect()),
            };
        }
        Err(CallError::endless())
    }

    /// Returns a client for the requests that name no bucket.
    pub(crate) fn service(&self) -> RemoteBucket {
        RemoteBucket::new(self.route(Arc::clone(&self.connections), "", String::new()))
    }

    fn route(&self, connections: Arc<Connections>, name: &str, path: String) -> Arc<BucketRoute> {
        let (settings, clock_offset) = (Arc::clone(&self.settings), Arc::clone(&self.clock_offset));
        let credentials = Arc::clone(&self.credentials);
        // The first call puts the real keys in.
        let signing = Mutex::new(Signing::new(Arc::new(Keys::pair("", "")), &settings.region));
        Arc::new(BucketRoute {
            settings,
            credentials,
            connections,
            clock_offset,
            name: name.to_owned(),
            path,
            signing,
            vendor: Vendor::default(),
            sender: self.sender,
        })
    }
}

pub(crate) fn trust(authority: &str) -> Trust {
    if authority.is_empty() { Trust::SystemAnd(Vec::new()) } else { Trust::OnlyText(authority.to_owned()) }
}

impl Connections {
    fn new(context: &Context, url: &str, trust: &Trust) -> Result<Arc<Self>, String> {
        let url = url.parse::<Uri>().map_err(|error| error.to_string())?;
        let origin = Origin::of(&url).map_err(|error| error.to_string())?;
        let endpoint = Endpoint::new(origin, trust).map_err(|error| error.to_string())?;
        Ok(Arc::new(Self {
            reads: HttpClient::new(context, endpoint.clone(), READ_TIMEOUTS, Reuse::UntilShutdown),
            writes: HttpClient::new(context, endpoint, WRITE_TIMEOUTS, Reuse::UntilShutdown),
        }))
    }
}

impl BucketRoute {
    /// Returns the signer for the next attempt. Without keys no request can be sent, which counts as an outage.
    pub(crate) async fn current_signing(&self) -> Result<Arc<Signing>, CallError> {
        let http = &self.connections.reads;
        let keys = self.credentials.current(http.clock()).await.map_err(|reason| HttpError::NotSent {
            address: http.endpoint().address().clone(),
            cause: ConnectError::Network(io::Error::other(reason)),
        })?;
        let mut signing = self.signing.lock();
        if !Arc::ptr_eq(&signing.keys, &keys) {
            *signing = Signing::new(keys, &signing.region);
        }
        Ok(Arc::clone(&signing))
    }
}

impl Signing {
    pub(crate) fn new(keys: Arc<Keys>, region: &str) -> Arc<Self> {
        Arc::new(Self { region: region.to_owned(), signer: keys.signer(region), keys })
    }
}
