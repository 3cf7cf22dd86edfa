//! Answers the calls of other regions on the S3 port.
//!
//! A call names a *service*, and consists of a *head* (a message of limited size) and a *body* (a stream). The caller
//! authenticates itself with the *link key*, a secret that the two regions share. The *link CA* is this cluster's own
//! certificate authority for these connections.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;

use bytes::Bytes;
use cairn_http_server::RefusalLog;
use cairn_http_server::entrance::{Client, Traffic};
use cairn_http_server::http1::{ConnectionState, ResponseBody};
use cairn_metadata::MetadataError;
use cairn_model::other_regions::{PATH_PREFIX, VERSIONS, is_call};
use cairn_replication::link::{LinkBody, LinkError, LinkService};
use cairn_replication::regions::{Region, Regions};
use cairn_runtime::permits::ByteBudget;
use cairn_runtime::select::{Either, select};
use cairn_tls::{Authority, LinkAcceptor};
use cairn_types::ClusterId;
use futures::{FutureExt, StreamExt, TryStreamExt, stream};
use http::header::{AUTHORIZATION, CONNECTION};
use http::request::Parts;
use http::{HeaderValue, Method, Request, Response, StatusCode};
use hyper::body::Incoming;
use parking_lot::Mutex;

use super::client::refuse_rehearsal;
use super::joining::{JOIN, Joiner, admit};
use super::secrets::{LinkSecret, LinkSecrets};
use super::wire::{self, FROM, HEAD_BYTES, INVITATION, TO, Versions};
use crate::LinkedRegions;
use crate::limits::{LINK_HEAD_MEMORY_BYTES, LINK_REMOVAL_CHECK_PAUSE};

/// The part of a gateway that takes the connections and calls of other regions.
pub(crate) struct LinkPort {
    cluster: ClusterId,
    regions: Regions,
    secrets: LinkSecrets,
    refusal_log: RefusalLog,
    certificate: Mutex<Option<Certificate>>,
    /// The memory for the heads of the calls that are being answered. Each region has its own budget, so one region
    /// cannot delay the calls of another. The clusters that are not linked yet share the entry `None`.
    heads: Mutex<BTreeMap<Option<ClusterId>, ByteBudget>>,
}

struct Certificate {
    /// The link CA that has issued the certificate, in its stored (encrypted) form. Used to notice when the CA changes.
    wrapped_ca: Option<Bytes>,
    acceptor: LinkAcceptor,
}

impl LinkPort {
    pub(crate) fn new(cluster: ClusterId, regions: Regions, secrets: LinkSecrets) -> Self {
        Self {
            cluster,
            regions,
            secrets,
            refusal_log: RefusalLog::default(),
            certificate: Mutex::default(),
            heads: Mutex::default(),
        }
    }

    fn heads_of(&self, region: Option<ClusterId>) -> ByteBudget {
        self.heads.lock().entry(region).or_insert_with(|| ByteBudget::new(LINK_HEAD_MEMORY_BYTES)).clone()
    }

    /// Returns the TLS acceptor for connections from other regions. Its certificate is issued by the link CA.
    pub(crate) async fn acceptor(&self) -> io::Result<LinkAcceptor> {
        let wrapped_ca = self.regions.wrapped_ca().await.map_err(io::Error::other)?;
        let mut certificate = self.certificate.lock();
        if let Some(known) = certificate.as_ref().filter(|known| known.wrapped_ca == wrapped_ca) {
            return Ok(known.acceptor.clone());
        }
        // A cluster without a link CA shows a certificate that nobody trusts. The certificate still names this cluster,
        // so the caller can tell that it has reached the wrong cluster.
        let ca = match &wrapped_ca {
            Some(wrapped) => self.secrets.unwrap_ca(wrapped).map_err(io::Error::other)?,
            None => Authority::generate().map_err(io::Error::other)?,
        };
        let acceptor = LinkAcceptor::new(&ca, self.cluster).map_err(io::Error::other)?;
        *certificate = Some(Certificate { wrapped_ca, acceptor: acceptor.clone() });
        Ok(acceptor)
    }
}

/// Why a call gets no answer from its service.
#[derive(Debug, thiserror::Error)]
enum Refusal {
    #[error("this is not a call of a linked region")]
    NoCall,
    #[error(
        "the gateway cannot see that the link uses TLS: if a load balancer ends TLS, name it in the setting \
         trusted-proxies"
    )]
    NoTls,
    #[error("this cluster speaks the link versions {}", Versions::OWN)]
    Versions,
    #[error("the call was meant for another cluster")]
    OtherCluster,
    #[error("the link key or the invitation is not valid")]
    Key,
    #[error("there is no such service")]
    NoService,
    #[error("the region cannot read its metadata: {0}")]
    Metadata(#[from] MetadataError),
    #[error(transparent)]
    Failed(#[from] LinkError),
}

impl Refusal {
    fn status(&self) -> StatusCode {
        match self {
            Self::NoCall => StatusCode::BAD_REQUEST,
            Self::NoTls => StatusCode::FORBIDDEN,
            Self::Versions => StatusCode::UPGRADE_REQUIRED,
            Self::OtherCluster => StatusCode::MISDIRECTED_REQUEST,
            Self::Key => StatusCode::UNAUTHORIZED,
            Self::NoService => StatusCode::NOT_IMPLEMENTED,
            Self::Metadata(_) => StatusCode::SERVICE_UNAVAILABLE,
            Self::Failed(_) => StatusCode::INTERNAL_SERVER_ERROR,
        }
    }
}

/// Answers a call from another region (see [`is_call`]). Some connections are reserved for such calls. On these
/// connections, this function also receives all other requests, and refuses them.
pub(crate) async fn answer_call(
    linked: &LinkedRegions,
    connection: Arc<ConnectionState>,
    client: Client,
    traffic: Traffic,
    request: Request<Incoming>,
) -> Response<ResponseBody> {
    let number = connection.next();
    if traffic == Traffic::Link {
        connection.outlast_chunks();
    }
    let answered = if is_call(&request) { perform(linked, client, request).await } else { Err(Refusal::NoCall) };
    let keeps_connection = match traffic {
        Traffic::Link => answered.is_ok(),
        Traffic::S3 => answered.is_ok() && !connection.is_last(number),
    };
    let mut response = match answered {
        Ok((head, body)) => {
            let head_bytes = wire::value_of(head.len());
            let mut response = Response::new(wire::http_body(head, body));
            response.headers_mut().insert(HEAD_BYTES, head_bytes);
            response
        }
        Err(refusal) => {
            connection.linger();
            refuse(linked, client, &refusal)
        }
    };
    response.headers_mut().insert(VERSIONS, wire::value_of(Versions::OWN));
    if !keeps_connection {
        response.headers_mut().insert(CONNECTION, HeaderValue::from_static("close"));
    }
    response
}

fn refuse(linked: &LinkedRegions, client: Client, refusal: &Refusal) -> Response<ResponseBody> {
    let error = refusal.to_string();
    if let Some(left_out) =
        linked.link_port().refusal_log.take_administrative_line(linked.model().context().clock.now())
    {
        let left_out = (left_out > 0).then_some(left_out);
        tracing::info!(from = %client.address, error, left_out, "call over the link refused");
    }
    let mut response = Response::new(ResponseBody::Whole(error.into()));
    *response.status_mut() = refusal.status();
    response
}

/// The headers of a call that is meant for this cluster. The key has not been checked yet.
struct Call<'a> {
    service: &'a str,
    from: ClusterId,
    key: LinkSecret,
    head_bytes: usize,
}

impl<'a> Call<'a> {
    fn parse(parts: &'a Parts, own_cluster: ClusterId) -> Result<Self, Refusal> {
        let headers = &parts.headers;
        if !wire::versions_of(headers).ok_or(Refusal::NoCall)?.overlaps(Versions::OWN) {
            return Err(Refusal::Versions);
        }
        let cluster_in = |name| wire::text_of(headers, &name).and_then(ClusterId::parse).ok_or(Refusal::NoCall);
        if cluster_in(TO)? != own_cluster {
            return Err(Refusal::OtherCluster);
        }
        let service = parts.uri.path().strip_prefix(PATH_PREFIX).filter(|_| parts.method == Method::POST);
        let key = wire::text_of(headers, &AUTHORIZATION).and_then(|value| value.strip_prefix("Bearer "));
        Ok(Self {
            service: service.ok_or(Refusal::NoCall)?,
            from: cluster_in(FROM)?,
            key: key.and_then(LinkSecret::of_hex).ok_or(Refusal::Key)?,
            head_bytes: wire::head_bytes_of(headers).ok_or(Refusal::NoCall)?,
        })
    }
}

async fn perform(
    linked: &LinkedRegions,
    client: Client,
    request: Request<Incoming>,
) -> Result<(Bytes, LinkBody), Refusal> {
    if !client.uses_tls() {
        return Err(Refusal::NoTls);
    }
    let (port, (parts, incoming)) = (linked.link_port(), request.into_parts());
    let call = Call::parse(&parts, port.cluster)?;
    refuse_rehearsal(linked.model().metadata()).await?;
    let region = port.regions.with_key(call.from, &call.key.digest()).await?;
    let heads = port.heads_of(region.as_ref().map(|region| region.cluster));
    if call.service == JOIN {
        let invitation = wire::text_of(&parts.headers, &INVITATION).and_then(LinkSecret::of_hex).ok_or(Refusal::Key)?;
        let now = linked.model().context().clock.wall();
        // A region that repeats its join is recognised by its key, because its invitation is used up.
        if region.is_none()
            && port.regions.invitation(&invitation.digest()).await?.is_none_or(|open| open.expires < now)
        {
            return Err(Refusal::Key);
        }
        let _memory = heads.take(call.head_bytes as u64).await;
        let (head, _) = wire::split_head(wire::received(incoming), call.head_bytes).await?;
        return Ok(admit(linked.model(), &Joiner { cluster: call.from, key: call.key, invitation }, head).await?);
    }
    let region = region.ok_or(Refusal::Key)?;
    let service = linked.link_service(call.service).ok_or(Refusal::NoService)?;
    let mut removed = until_removed(linked.clone(), Arc::clone(&region)).boxed();
    let served = async {
        let _memory = heads.take(call.head_bytes as u64).await;
        serve(service.as_ref(), &region, wire::received(incoming), call.head_bytes).await
    };
    let (head, body) = match select(&mut removed, served).await {
        Either::Left(()) => return Err(Refusal::Key),
        Either::Right(served) => served?,
    };
    if wire::is_empty(&body) {
        return Ok((head, body));
    }
    let rest = stream::try_unfold((body, removed), |(mut body, mut removed)| async move {
        match select(&mut removed, body.try_next()).await {
            Either::Left(()) => Err(LinkError::KeyRefused),
            Either::Right(piece) => Ok(piece?.map(|piece| (piece, (body, removed)))),
        }
    });
    Ok((head, rest.boxed()))
}

/// Passes a call to its service, and then reads the part of the call's body that the service left unread. Otherwise
/// hyper would close the connection, and the caller could lose this answer or its next call.
async fn serve(
    service: &dyn LinkService,
    from: &Region,
    call: LinkBody,
    head_bytes: usize,
) -> Result<(Bytes, LinkBody), LinkError> {
    let (head, body) = wire::split_head(call, head_bytes).await?;
    let kept = Arc::new(Mutex::new(body.fuse()));
    let lent = Arc::clone(&kept);
    let body = stream::poll_fn(move |context| lent.lock().poll_next_unpin(context));
    let answer = service.serve(from, head, body.boxed()).await?;
    // `into_inner` returns `None` if the service still holds the body, for example as a part of its answer.
    if let Some(mut rest) = Arc::into_inner(kept).map(Mutex::into_inner) {
        while rest.try_next().await?.is_some() {}
    }
    Ok(answer)
}

/// Waits until the root shard no longer lists `region`, or lists it with a different link key.
async fn until_removed(linked: LinkedRegions, region: Arc<Region>) {
    loop {
        linked.model().context().clock.sleep(LINK_REMOVAL_CHECK_PAUSE).await;
        if matches!(linked.link_port().regions.with_key(region.cluster, &region.key_digest).await, Ok(None)) {
            return;
        }
    }
}
