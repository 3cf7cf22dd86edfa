//! Asks metadata nodes for their status, and decides which answers to believe
//! (docs/internals/design/trust.md#first-contacts).
//!
//! A starting process has no list of revoked certificates yet, so it might be talking to an attacker with a stolen
//! certificate. Therefore each node reports its list, and the process compares the lists with the certificates that the
//! nodes have shown in their TLS handshakes. Node A *refuses* node B if A reports B's certificate as revoked, or B as
//! removed.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use cairn_metadata::{NodeStatus, RemoteMetadata};
use cairn_rpc::{Peer, Transport};
use cairn_runtime::Context;
use cairn_tls::{CertificateFacts, ExpectedName, Refusals, Serial};
use cairn_types::{Address, ClusterId, NodeId};
use futures::future::join_all;

use super::trust::Trust;

/// Longest wait for the answer of a node or of the DNS.
pub(super) const ANSWER_WAIT_MAX: Duration = Duration::from_secs(2);

/// Maximum number of peer addresses taken from one answer. The limit is needed because a node might lie.
const PEERS_PER_ANSWER_MAX: usize = 64;

pub struct Survey {
    context: Context,
    trust: Trust,
    /// The connections to the nodes. Only the survey uses them, so the last certificate seen at an address belongs to
    /// the node that just answered.
    transport: Arc<dyn Transport>,
}

struct Answer {
    address: Address,
    /// `None` on a platform without TLS.
    certificate: Option<CertificateFacts>,
    status: NodeStatus,
}

impl Answer {
    /// Returns whether `list` refuses the certificate of the node that sent this answer.
    fn is_refused_by(&self, list: &Refusals) -> bool {
        self.certificate.as_ref().is_some_and(|shown| list.check(shown).is_err())
    }
}

impl Survey {
    pub fn new(context: &Context, trust: Trust) -> Self {
        let transport = trust.metadata_transport();
        Self { context: context.clone(), trust, transport }
    }

    /// Asks the metadata nodes at `contacts` which peers they refuse, and makes this process refuse them too. Works
    /// even while the root shard has no leader. Returns whether there was a credible answer from a node that is not
    /// quarantined.
    pub async fn learn_refusals(&self, contacts: &[Address]) -> bool {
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

    /// Asks these addresses, and then the peers that they name. Returns the credible answers (see `credible`).
    /// If `cluster` is given, ignores the nodes of other clusters.
    pub(super) async fn ask_all(
        &self,
        known: BTreeSet<Address>,
        cluster: Option<ClusterId>,
    ) -> BTreeMap<Address, NodeStatus> {
        let mut answers = self.ask_each(&known, cluster).await;
        let peers = answers.iter().flat_map(|answer| answer.status.peers.iter().take(PEERS_PER_ANSWER_MAX));
        let unknown = peers.filter_map(|peer| peer.parse().ok()).filter(|peer| !known.contains(peer)).collect();
        answers.extend(self.ask_each(&unknown, cluster).await);
        credible(answers, self.trust.credentials.reported_revocations())
    }

    async fn ask_each(&self, addresses: &BTreeSet<Address>, cluster: Option<ClusterId>) -> Vec<Answer> {
        let answers = join_all(addresses.iter().map(|address| self.ask(address))).await.into_iter().flatten();
        answers.filter(|answer| cluster.is_none_or(|cluster| answer.status.cluster == cluster)).collect()
    }

    /// Asks the node at `address` for its status. Returns `None` if the node is not a member of a cluster, or if the
    /// name or id in its answer does not fit its certificate.
    async fn ask(&self, address: &Address) -> Option<Answer> {
        // Also ask a node that others have reported as revoked. The report may be false, and only that node's answer
        // lets the process find this out.
        let peer = Peer { address: address.clone(), name: ExpectedName::AnyEvenReported };
        let node = RemoteMetadata::new(Arc::clone(&self.transport), peer.clone());
        let status = node.probe(self.context.clock.now() + ANSWER_WAIT_MAX).await.ok()?;
        let certificate = self.transport.certificate_of(&peer);
        let has_own_name = match &certificate {
            Some(certificate) => certificate.identity.name() == status.name,
            None => !self.trust.platform.has_tls(),
        };
        let has_own_id = status.node != NodeId(0) && !self.trust.is_other_metadata_node(&status.name, status.node);
        (has_own_name && has_own_id).then(|| Answer { address: address.clone(), certificate, status })
    }
}

/// Returns the revoked certificates and removed names that a node reports. The lists of a quarantined node are ignored,
/// because its directory may be an old copy.
pub(super) fn refusals_of(status: &NodeStatus) -> Refusals {
    if status.quarantine.is_empty() { status.refusals() } else { Refusals::default() }
}

/// Returns the answers to believe. `reported` holds the certificates that earlier answers have listed as revoked.
///
/// Confirmed members (see `confirmed_members`) are always believed. If a node refuses a confirmed member, that node is
/// lying or was deceived. So all refusals are erased from that node's answer. An answer whose certificate is in
/// `reported` is dropped, unless it comes from a confirmed member.
fn credible(mut answers: Vec<Answer>, reported: BTreeSet<Serial>) -> BTreeMap<Address, NodeStatus> {
    let confirmed = confirmed_members(&answers);
    for Answer { status, .. } in &mut answers {
        let list = refusals_of(status);
        if confirmed.iter().any(|member| list.check(member).is_err()) {
            (status.revoked, status.removed, status.node_changes) = (Vec::new(), Vec::new(), 0);
        }
    }
    let is_reported = |shown: &CertificateFacts| reported.contains(&shown.serial) && !confirmed.contains(shown);
    answers.retain(|answer| !answer.certificate.as_ref().is_some_and(is_reported));
    drop_refused(answers)
}

/// Returns the certificates of the confirmed members. To be confirmed, a node needs votes from more than half of the
/// answering nodes. It also needs at least two votes. A node votes for itself and for each peer that it knows and does
/// not refuse. Quarantined nodes are not counted.
///
/// A node that might have missed a revocation must not vote. So a voter must have caught up with a leader. It must also
/// have just read the roster (the root shard's list of nodes and revoked certificates), because a node that is cut off
/// wrongly believes that it has caught up. Finally, nodes that `cairn admin metadata recover` has excluded (*given up*)
/// must not vote. Otherwise they could return and outvote the node that the recovery kept.
fn confirmed_members(answers: &[Answer]) -> Vec<CertificateFacts> {
    let working = || answers.iter().map(|answer| &answer.status).filter(|status| status.quarantine.is_empty());
    let is_given_up = |node| working().any(|other| node < other.given_up_below || other.given_up.contains(&node));
    let has_say = |status: &&NodeStatus| {
        let has_caught_up = status.shards.iter().any(|shard| shard.failure.is_empty() && !shard.is_behind);
        has_caught_up && status.has_fresh_roster && !is_given_up(status.node)
    };
    let judges: Vec<_> = working().filter(has_say).map(|status| (status, status.refusals())).collect();
    let names: BTreeSet<&String> = working().map(|status| &status.name).collect();
    let is_confirmed = |answer: &&Answer| {
        let address = answer.address.to_string();
        let accepting = judges.iter().filter(|(judge, list)| {
            (judge.name == answer.status.name || judge.peers.contains(&address)) && !answer.is_refused_by(list)
        });
        let votes = accepting.map(|(judge, _)| &judge.name).collect::<BTreeSet<_>>().len();
        votes >= 2 && 2 * votes > names.len()
    };
    answers.iter().filter(is_confirmed).filter_map(|answer| answer.certificate.clone()).collect()
}

/// Drops the answers of refused nodes. If node A refuses node B, B's answer is dropped, unless A is refused by more
/// nodes than B is. For example, an attacker with a stolen certificate refuses two real nodes, and both refuse the
/// attacker. Only the attacker's answer is then dropped. If A and B refuse each other, and A is refused by as many
/// nodes as B, both answers are dropped.
fn drop_refused(answers: Vec<Answer>) -> BTreeMap<Address, NodeStatus> {
    let lists: Vec<Refusals> = answers.iter().map(|answer| refusals_of(&answer.status)).collect();
    let name = |index: usize| answers[index].status.name.as_str();
    let refuses = |judge: usize, answer: &Answer| {
        answer.is_refused_by(&lists[judge]) && answers[judge].certificate != answer.certificate
    };
    let judges: Vec<Vec<usize>> =
        answers.iter().map(|answer| (0..answers.len()).filter(|judge| refuses(*judge, answer)).collect()).collect();
    // Count votes by name and not by address, because one node may answer at many addresses.
    let votes_against: Vec<usize> =
        judges.iter().map(|all| all.iter().map(|judge| name(*judge)).collect::<BTreeSet<_>>().len()).collect();
    let is_credible = |index: usize| judges[index].iter().all(|judge| votes_against[*judge] > votes_against[index]);
    let kept = answers.into_iter().enumerate().filter(|(index, _)| is_credible(*index));
    kept.map(|(_, answer)| (answer.address, answer.status)).collect()
}

#[cfg(test)]
mod tests {
    use cairn_metadata::ShardStatus;
    use cairn_tls::Identity;
    use cairn_types::{Role, UnixMillis};

    use super::{Answer, CertificateFacts, NodeId, NodeStatus, credible};

    /// Parses answers such as `a:bc`, in which node a says that b and c are revoked. A node with a capital letter has
    /// caught up with a leader and has just read the roster. The nodes have the ids 1, 2 and so on, and all know each
    /// other's addresses.
    fn parse(answers: &str) -> Vec<Answer> {
        let addresses: Vec<String> = (1..=answers.split(' ').count()).map(|port| format!("host:{port}")).collect();
        let answer = |(index, text): (usize, &str)| {
            let (letter, revoked) = text.split_once(':').unwrap();
            let name = &letter.to_lowercase();
            let certificate = CertificateFacts {
                identity: Identity::new(Role::Metadata, name).unwrap(),
                serial: name.parse().unwrap(),
                begins: UnixMillis(0),
                expires: UnixMillis(0),
                hosts: Vec::new(),
            };
            let status = NodeStatus {
                node: NodeId(index as u64 + 1),
                name: name.clone(),
                revoked: revoked.chars().map(String::from).collect(),
                shards: vec![ShardStatus { is_behind: letter == name.as_str(), ..ShardStatus::default() }],
                has_fresh_roster: letter != name.as_str(),
                peers: addresses.clone(),
                ..NodeStatus::default()
            };
            Answer { address: addresses[index].parse().unwrap(), certificate: Some(certificate), status }
        };
        answers.split(' ').enumerate().map(answer).collect()
    }

    /// Returns the credible names. `reported` names the nodes that earlier answers have listed as revoked.
    fn believed_after(reported: &str, answers: Vec<Answer>) -> String {
        let reported = reported.chars().map(|name| name.to_string().parse().unwrap()).collect();
        credible(answers, reported).into_values().map(|status| status.name).collect()
    }

    fn believed(answers: &str) -> String {
        believed_after("", parse(answers))
    }

    #[test]
    fn a_deceived_node_cannot_drop_the_members_of_a_working_majority() {
        for answers in ["A: B: c:ab", "A: B: C:a", "A: B: C: d:ab e:ab"] {
            let kept = credible(parse(answers), [].into());
            assert_eq!(kept.len(), answers.split(' ').count(), "{answers}");
            assert!(kept.values().all(|status| status.revoked.is_empty()), "{answers}");
        }
    }

    #[test]
    fn only_a_working_majority_refutes_an_earlier_report() {
        assert_eq!(believed_after("ab", parse("A: B:")), "ab");
        assert_eq!(believed_after("f", parse("F: F:")), "");
        assert_eq!(believed_after("f", parse("b: F:")), "b");
    }

    #[test]
    fn a_thief_is_confirmed_neither_by_a_node_that_is_behind_nor_by_nodes_that_do_not_know_it() {
        assert_eq!(believed("A:f b: F:"), "ab");
        let mut answers = parse("A:f B: C: F:");
        answers.iter_mut().for_each(|answer| answer.status.peers.truncate(3));
        assert_eq!(believed_after("", answers), "abc");
    }

    #[test]
    fn a_thief_is_not_confirmed_by_a_node_that_was_cut_off_before_the_revocation() {
        let mut answers = parse("A:f B: F:");
        answers[1].status.has_fresh_roster = false;
        assert_eq!(believed_after("", answers), "ab");
    }

    #[test]
    fn the_survivor_of_a_recovery_prevails_over_the_old_majority() {
        let mut answers = parse("A:ef E: F:");
        answers[0].status.given_up = vec![NodeId(2), NodeId(3)];
        assert_eq!(believed_after("", answers), "a");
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
