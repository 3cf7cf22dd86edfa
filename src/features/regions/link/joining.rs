//! Links two clusters: one *invites*, and the other *joins* with the token of the invitation.
//!
//! The joining cluster calls the service `join` of the inviting cluster, with the invitation's secret and a new *link
//! key*. Both clusters will authenticate their calls with that key. The inviting cluster first checks that it can call
//! back. Then, in one command, it deletes the invitation and stores the link. The joining cluster stores the link last.
//! If it crashes before that, it can repeat the call: it derives the same key again, and the inviting cluster
//! recognises that key.

use std::time::Duration;

use bytes::Bytes;
use cairn_metadata::{MetadataError, draw_region_number, renumber_region};
use cairn_model::Model;
use cairn_model::limits::CATALOG_WAIT_MAX;
use cairn_replication::limits::REGIONS_MAX;
use cairn_replication::link::{LinkBody, LinkError, empty_body};
use cairn_replication::regions::{Contact, Invitation, Links, Region};
use cairn_tls::{Authority, certificates_in_pem};
use cairn_types::record::{Record, record};
use cairn_types::{ClusterId, RegionNumber, ShardId, UnixMillis};

use super::HELLO;
use super::client::refuse_rehearsal;
use super::contact::{CheckedContact, is_region_name};
use super::peer::{CallingCluster, LinkPeer};
use super::secrets::{DamagedSecret, LinkSecret, LinkSecrets};
use super::token::Token;
use super::wire::printable;
use crate::limits::{INVITATIONS_MAX, LINK_CALL_BACK_MAX, REGION_NAME_BYTES_MAX};

/// The only service that may be called with an invitation instead of a known link key.
pub(super) const JOIN: &str = "join";

record! {
    /// The call with which the joining cluster introduces itself.
    pub struct JoinCall {
        1 => pub s3_region: String,
        2 => pub contact: Contact,
    }
}

record! {
    /// The answer of the inviting cluster, sent after it has stored the link.
    pub struct JoinAnswer {
        1 => pub s3_region: String,
        2 => pub number: RegionNumber,
        /// The name that the inviting cluster uses for the joining cluster.
        3 => pub given_name: String,
    }
}

/// The endpoints and CAs that the other region must use to reach this cluster.
pub(crate) struct OwnContact {
    pub(crate) endpoints: Vec<String>,
    /// The CA certificates of a load balancer that terminates TLS, if there is one. See [`Contact::balancer_cas`].
    pub(crate) balancer_cas: Vec<Bytes>,
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum JoinError {
    /// The text says what to do.
    #[error("{0}")]
    Refused(String),
    #[error(transparent)]
    Link(#[from] LinkError),
    #[error("the catalog failed: {0}")]
    Metadata(#[from] MetadataError),
}

impl From<DamagedSecret> for JoinError {
    fn from(error: DamagedSecret) -> Self {
        Self::Refused(error.to_string())
    }
}

fn refused<T>(text: impl Into<String>) -> Result<T, JoinError> {
    Err(JoinError::Refused(text.into()))
}

/// Stores an invitation, and returns its token and the time at which it expires. `name` is the name that the joining
/// region will get.
pub(crate) async fn invite(
    model: &Model,
    own: OwnContact,
    name: Option<&str>,
    lifetime: Duration,
) -> Result<(Token, UnixMillis), JoinError> {
    let (replication, now) = (model.replication(), model.context().clock.wall());
    let contact = own_contact(model, own).await?;
    let secret = LinkSecret::draw(&model.context().entropy);
    let invitation = Invitation {
        secret_digest: secret.digest(),
        expires: UnixMillis(now.0 + lifetime.as_millis() as u64),
        name: name.unwrap_or_default().to_owned(),
        ..Invitation::default()
    };
    let store = |links: &mut Links| {
        check_room(links, name)?;
        links.invitations.retain(|open| now <= open.expires);
        if links.invitations.len() >= INVITATIONS_MAX {
            return refused(format!("{INVITATIONS_MAX} invitations are open: use one, or wait until one expires"));
        }
        links.invitations.push(invitation.clone());
        Ok(())
    };
    replication.regions.change(model.objects().session(), store).await?;
    let secret = Bytes::copy_from_slice(secret.expose());
    Ok((Token { cluster: replication.cluster, contact, secret, ..Token::default() }, invitation.expires))
}

/// The result of [`join`].
pub(crate) struct Joined {
    pub(crate) region: Region,
    /// The name that the other region uses for this cluster.
    pub(crate) given_name: String,
    /// Whether this cluster has got a new region number.
    pub(crate) is_renumbered: bool,
}

/// Links this cluster with the cluster that has made `token`, under the local name `name`. Can be repeated.
pub(crate) async fn join(model: &Model, token: &Token, name: &str, own: OwnContact) -> Result<Joined, JoinError> {
    let (replication, secrets) = (model.replication(), &LinkSecrets::of(model));
    if token.cluster == replication.cluster {
        return refused("this cluster has made the token itself: run `cairn admin region join` in the other region");
    }
    let Some(invitation) = LinkSecret::of_bytes(&token.secret) else { return refused("the token has no valid secret") };
    refuse_rehearsal(model.metadata()).await?;
    let key = secrets.key_for(&invitation);
    let mut region = Region {
        name: name.to_owned(),
        cluster: token.cluster,
        contact: token.contact.clone(),
        wrapped_key: secrets.wrap_key(token.cluster, &key),
        key_digest: key.digest(),
        linked: model.context().clock.wall(),
        ..Region::default()
    };
    // If the name is taken, fail now, while the invitation is still unused. This is a dry run: `add` works on a clone,
    // so nothing is stored.
    let session = model.objects().session();
    replication.regions.change(session, |links| add(&mut links.clone(), &region).map(drop)).await?;

    let contact = own_contact(model, own).await?;
    let call = JoinCall { s3_region: model.settings().region.clone(), contact, ..JoinCall::default() };
    let caller = CallingCluster { cluster: replication.cluster, key: &key, invitation: Some(&invitation) };
    let peer =
        LinkPeer::new(model.context().clone(), &caller, token.cluster, &token.contact).map_err(JoinError::Refused)?;
    let answer = match peer.call(JOIN, call.encode(), empty_body()).await {
        Ok((head, _)) => JoinAnswer::decode(head).ok().filter(|answer| is_region_name(&answer.s3_region)),
        Err(LinkError::KeyRefused) => return refused(INVITATION_IS_GONE),
        Err(error) => return Err(error.into()),
    };
    let Some(answer) = answer else { return refused("the answer of the inviting region cannot be read") };

    // Every version id contains the number of the region that wrote the version, so the two regions need different
    // numbers. Change ours before storing the link here, because versions can be replicated as soon as the link is
    // stored.
    let is_renumbered = avoid_number(model, answer.number).await?;
    region.s3_region = answer.s3_region;
    let region = replication.regions.change(session, |links| add(links, &region)).await?;
    Ok(Joined { region, given_name: printable(answer.given_name.as_bytes()), is_renumbered })
}

const INVITATION_IS_GONE: &str =
    "the token was used already or has expired: run `cairn admin region invite` in the other region again";

/// Gives this cluster a new region number if its present number equals `taken`. Returns whether the number changed.
async fn avoid_number(model: &Model, taken: RegionNumber) -> Result<bool, MetadataError> {
    if own_number(model).await? != taken {
        return Ok(false);
    }
    let context = model.context();
    let mut drawn = std::iter::repeat_with(|| draw_region_number(context));
    let number = drawn.find(|number| *number != taken).expect("the draws never end");
    renumber_region(model.metadata(), number, context.clock.now() + CATALOG_WAIT_MAX).await?;
    Ok(true)
}

pub(crate) async fn own_number(model: &Model) -> Result<RegionNumber, MetadataError> {
    let row = model.metadata().cluster_row(model.context().clock.now() + CATALOG_WAIT_MAX).await?;
    row.map(|row| row.region).ok_or(MetadataError::Corrupt { shard: ShardId::ROOT })
}

/// A cluster that calls the service `join`, as the headers of its call describe it.
pub(super) struct Joiner {
    pub(super) cluster: ClusterId,
    pub(super) key: LinkSecret,
    pub(super) invitation: LinkSecret,
}

/// Answers a call to the service `join`.
pub(super) async fn admit(model: &Model, joiner: &Joiner, head: Bytes) -> Result<(Bytes, LinkBody), LinkError> {
    match store_joiner(model, joiner, head).await {
        Ok(answer) => Ok((answer.encode(), empty_body())),
        Err(error) => Err(LinkError::Service(format!("the inviting region refuses: {error}"))),
    }
}

async fn store_joiner(model: &Model, joiner: &Joiner, head: Bytes) -> Result<JoinAnswer, JoinError> {
    let (replication, own_s3_region) = (model.replication(), &model.settings().region);
    let call = JoinCall::decode(head).ok().filter(|call| is_region_name(&call.s3_region));
    let Some(call) = call.filter(|_| joiner.cluster != replication.cluster) else {
        return refused("the call is malformed");
    };
    call_back(model, joiner, &call.contact).await?;
    let (number, now) = (own_number(model).await?, model.context().clock.wall());
    let unnamed = Region {
        cluster: joiner.cluster,
        s3_region: call.s3_region,
        contact: call.contact,
        wrapped_key: LinkSecrets::of(model).wrap_key(joiner.cluster, &joiner.key),
        key_digest: joiner.key.digest(),
        linked: now,
        ..Region::default()
    };
    let store = |links: &mut Links| {
        let name = match links.find(joiner.cluster) {
            // The cluster is linked already. `add` accepts the call only if it repeats the earlier join.
            Some(known) => known.name.clone(),
            None => match use_up(links, &joiner.invitation, now)? {
                name if name.is_empty() => free_name(links, &unnamed.s3_region, own_s3_region),
                name => name,
            },
        };
        add(links, &Region { name, ..unnamed.clone() })
    };
    let region = replication.regions.change(model.objects().session(), store).await?;
    tracing::info!(region = region.name, cluster = %region.cluster, "a region has joined");
    Ok(JoinAnswer { s3_region: own_s3_region.clone(), number, given_name: region.name, ..JoinAnswer::default() })
}

/// Checks that the joining cluster can be reached at its endpoints. That cluster has not stored the link yet, so it
/// will refuse the link key. This counts as success, because the refusal proves that the call has arrived.
async fn call_back(model: &Model, joiner: &Joiner, contact: &Contact) -> Result<(), JoinError> {
    let context = model.context();
    let caller = CallingCluster { cluster: model.replication().cluster, key: &joiner.key, invitation: None };
    let peer = LinkPeer::new(context.clone(), &caller, joiner.cluster, contact).map_err(JoinError::Refused)?;
    let called = context.clock.within(LINK_CALL_BACK_MAX, peer.call(HELLO, Bytes::new(), empty_body())).await;
    match called.unwrap_or(Err(LinkError::TimedOut)) {
        Ok(_) | Err(LinkError::KeyRefused) => Ok(()),
        Err(error) => refused(format!(
            "it cannot call back ({error}). Repeat the command with an --endpoint at which the inviting region \
             reaches the joining one"
        )),
    }
}

/// Removes the invitation with this secret. Returns the name that the invitation gives to the joining region. The name
/// may be empty.
fn use_up(links: &mut Links, secret: &LinkSecret, now: UnixMillis) -> Result<String, JoinError> {
    let digest = secret.digest();
    match links.invitations.iter().position(|open| open.secret_digest == digest && now <= open.expires) {
        Some(index) => Ok(links.invitations.remove(index).name),
        None => refused(INVITATION_IS_GONE),
    }
}

/// Returns `wanted` as the name for a new region. If this cluster or a linked region has that name, appends a number,
/// as in `us-east-1-2`.
fn free_name(links: &Links, wanted: &str, own_name: &str) -> String {
    let stem = &wanted[..wanted.len().min(REGION_NAME_BYTES_MAX - "-99".len())];
    let mut names = std::iter::once(wanted.to_owned()).chain((2..).map(|number| format!("{stem}-{number}")));
    names.find(|name| name != own_name && links.named(name).is_none()).expect("the numbers never end")
}

/// Adds `region`, and returns it as stored. If the region is already stored with the same key and name, the same join
/// has run before, and nothing changes.
fn add(links: &mut Links, region: &Region) -> Result<Region, JoinError> {
    let Some(known) = links.find(region.cluster) else {
        check_room(links, Some(&region.name))?;
        links.regions.push(region.clone());
        return Ok(region.clone());
    };
    // Without this check, the holder of any invitation could claim the id of a linked region, and receive its objects.
    if known.key_digest != region.key_digest || known.name != region.name {
        return refused(format!(
            "the two clusters are linked already. To link them anew, first run `cairn admin region remove {}`",
            known.name
        ));
    }
    // Keep the stored endpoints and CAs. Otherwise a thief of the link key could have all objects sent to another host.
    Ok(known.clone())
}

/// Checks that one more region can be linked under `name`.
fn check_room(links: &Links, name: Option<&str>) -> Result<(), JoinError> {
    if let Some(name) = name.filter(|name| links.named(name).is_some()) {
        return refused(format!("another region is called '{name}' already: choose another --name"));
    }
    if links.regions.len() >= REGIONS_MAX {
        return refused(format!("a cluster can be linked with {REGIONS_MAX} regions at most"));
    }
    Ok(())
}

/// Returns the endpoints and CA certificates with which another region reaches this cluster. Creates the *link CA* if
/// there is none yet. That CA issues this cluster's certificates for links.
async fn own_contact(model: &Model, own: OwnContact) -> Result<Contact, JoinError> {
    let (replication, secrets) = (model.replication(), &LinkSecrets::of(model));
    let ensure_ca = |links: &mut Links| {
        let is_lost = secrets.is_ca_lost(&links.wrapped_ca);
        if let Some(region) = links.regions.first().filter(|_| is_lost) {
            return refused(format!("the link with '{}' was lost with the cluster key: remove it first", region.name));
        }
        if links.wrapped_ca.is_empty() || is_lost {
            let ca = Authority::generate().or_else(|error| refused(format!("cannot make the link CA: {error}")))?;
            links.wrapped_ca = secrets.wrap_ca(&ca);
        }
        Ok::<_, JoinError>(links.wrapped_ca.clone())
    };
    let ca = secrets.unwrap_ca(&replication.regions.change(model.objects().session(), ensure_ca).await?)?;
    let link_ca = certificates_in_pem(ca.certificate_pem()).map_err(|_| DamagedSecret)?.remove(0).into();
    let contact = Contact { endpoints: own.endpoints, link_ca, balancer_cas: own.balancer_cas, ..Contact::default() };
    CheckedContact::of(&contact, replication.cluster).map_err(JoinError::Refused)?;
    Ok(contact)
}
