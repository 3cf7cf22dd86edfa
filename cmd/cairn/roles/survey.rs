//! Asks metadata nodes for their status, and decides which answers to believe (docs/decisions/940-first-contacts.md).
//!
//! A starting process has no list of revoked certificates yet. So each node reports its list, and the process compares
//! the lists with the certificates that the nodes have shown in their handshakes.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use cairn_metadata::{NodeStatus, RemoteMetadata};
use cairn_rpc::{GrpcTransport, Peer};
use cairn_runtime::Context;
use cairn_tls::{CertificateFacts, Refusals};
use cairn_types::{Address, ClusterId, NodeId};
use futures::future::join_all;

use super::trust::Trust;

/// Longest wait for the answer of a node or of the DNS.
pub(super) const ANSWER_WAIT_MAX: Duration = Duration::from_secs(2);

/// Addresses that are taken from the answer of one node, which may be lying.
const PEERS_PER_ANSWER_MAX: usize = 64;

pub(crate) struct Survey {
    context: Context,
    trust: Trust,
    /// Private to the survey, so the last certificate seen at an address belongs to the node that just answered.
    transport: Arc<GrpcTransport>,
}

struct Answer {
    address: Address,
    /// `None` in a build without TLS.
    certificate: Option<CertificateFacts>,
    status: NodeStatus,
}

impl Survey {
    pub(crate) fn new(context: &Context, trust: Trust) -> Self {
        let transport = Arc::new(GrpcTransport::new(context.clone(), trust.security.clone()));
        Self { context: context.clone(), trust, transport }
    }

    /// Makes this process refuse the peers that the metadata nodes refuse. Needs no leader. Returns whether any
    /// credible node has answered.
    pub(crate) async fn learn_refusals(&self, contacts: &[Address]) -> bool {
        let answers = self.ask_all(self.resolve(contacts).await, None).await;
        answers.values().for_each(|status| self.trust.credentials.add_refusals(refusals_of(status)));
        answers.values().any(|status| status.quarantine.is_empty())
    }

    /// Returns all IP addresses of the contacts. One DNS name may stand for several nodes.
    pub(super) async fn resolve(&self, contacts: &[Address]) -> BTreeSet<Address> {
        let Context { clock, net, .. } = &self.context;
        let resolved = join_all(contacts.iter().map(|contact| clock.within(ANSWER_WAIT_MAX, net.resolve(contact))));
        resolved.await.into_iter().filter_map(|addresses| addresses.ok()?.ok()).flatten().collect()
    }

    /// Asks these addresses, and then the peers that they name. Returns the credible answers. If `cluster` is given,
    /// ignores the nodes of other clusters.
    pub(super) async fn ask_all(
        &self,
        known: BTreeSet<Address>,
        cluster: Option<ClusterId>,
    ) -> BTreeMap<Address, NodeStatus> {
        let mut answers = self.ask_each(&known, cluster).await;
        let peers = answers.iter().flat_map(|answer| answer.status.peers.iter().take(PEERS_PER_ANSWER_MAX));
        let unknown = peers.filter_map(|peer| peer.parse().ok()).filter(|peer| !known.contains(peer)).collect();
        answers.extend(self.ask_each(&unknown, cluster).await);
        credible(answers)
    }

    async fn ask_each(&self, addresses: &BTreeSet<Address>, cluster: Option<ClusterId>) -> Vec<Answer> {
        let answers = join_all(addresses.iter().map(|address| self.ask(address))).await.into_iter().flatten();
        answers.filter(|answer| cluster.is_none_or(|cluster| answer.status.cluster == cluster)).collect()
    }

    /// Returns `None` unless a member of a cluster answers under its own name and id.
    async fn ask(&self, address: &Address) -> Option<Answer> {
        let peer = Peer::contact(address.clone());
        let node = RemoteMetadata::new(Arc::<GrpcTransport>::clone(&self.transport), peer.clone());
        let status = node.probe(self.context.clock.now() + ANSWER_WAIT_MAX).await.ok()?;
        let certificate = self.transport.certificate_of(&peer);
        let has_own_name = match &certificate {
            Some(certificate) => certificate.identity.name() == status.name,
            None => cfg!(feature = "measure-without-tls"),
        };
        let has_own_id = status.node != NodeId(0) && !self.trust.is_other_metadata_node(&status.name, status.node);
        (has_own_name && has_own_id).then(|| Answer { address: address.clone(), certificate, status })
    }
}

/// Returns the refusals of a node. A quarantined node counts as refusing nobody, because it may be an old copy.
pub(super) fn refusals_of(status: &NodeStatus) -> Refusals {
    if status.quarantine.is_empty() { status.refusals() } else { Refusals::default() }
}

/// Drops the answer of node B if node A refuses B, unless more nodes refuse A than B. So two real nodes outvote a thief
/// who refuses them both, and a tie drops both sides.
fn credible(answers: Vec<Answer>) -> BTreeMap<Address, NodeStatus> {
    let lists: Vec<Refusals> = answers.iter().map(|answer| refusals_of(&answer.status)).collect();
    let name = |index: usize| answers[index].status.name.as_str();
    let refuses = |judge: usize, answer: &Answer| {
        let is_listed = answer.certificate.as_ref().is_some_and(|shown| lists[judge].check(shown).is_err());
        is_listed && answers[judge].certificate != answer.certificate
    };
    let judges: Vec<Vec<usize>> =
        answers.iter().map(|answer| (0..answers.len()).filter(|judge| refuses(*judge, answer)).collect()).collect();
    // One node may answer at many addresses, so each name has one vote.
    let votes_against: Vec<usize> =
        judges.iter().map(|all| all.iter().map(|judge| name(*judge)).collect::<BTreeSet<_>>().len()).collect();
    let is_credible = |index: usize| judges[index].iter().all(|judge| votes_against[*judge] > votes_against[index]);
    let kept = answers.into_iter().enumerate().filter(|(index, _)| is_credible(*index));
    kept.map(|(_, answer)| (answer.address, answer.status)).collect()
}

#[cfg(test)]
mod tests {
    use cairn_tls::{Identity, Role};
    use cairn_types::UnixMillis;

    use super::{Answer, CertificateFacts, NodeStatus, credible};

    /// Takes answers such as `a:bc`, in which node a says that b and c are revoked. Returns the credible names.
    fn believed(answers: &str) -> String {
        let answer = |(port, text): (usize, &str)| {
            let (name, revoked) = text.split_once(':').unwrap();
            let certificate = CertificateFacts {
                identity: Identity::new(Role::Metadata, name).unwrap(),
                serial: name.parse().unwrap(),
                begins: UnixMillis(0),
                expires: UnixMillis(0),
                hosts: Vec::new(),
            };
            let revoked = revoked.chars().map(String::from).collect();
            let status = NodeStatus { name: name.to_owned(), revoked, ..NodeStatus::default() };
            Answer { address: format!("host:{port}").parse().unwrap(), certificate: Some(certificate), status }
        };
        credible(answers.split(' ').enumerate().map(answer).collect()).into_values().map(|status| status.name).collect()
    }

    #[test]
    fn one_informed_node_is_enough_to_drop_revoked_ones() {
        assert_eq!(believed("a: b: c:"), "abc");
        assert_eq!(believed("a:ef b: e: f:"), "ab");
    }

    #[test]
    fn a_lying_thief_is_outvoted_even_if_it_answers_at_many_addresses() {
        assert_eq!(believed("f:ab f:ab f:ab a:f b:f"), "ab");
    }

    #[test]
    fn nobody_is_believed_in_a_tie() {
        assert_eq!(believed("f:a a:f"), "");
    }
}
