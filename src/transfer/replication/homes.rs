//! Says which of two linked regions is the home of a carried account, and which one takes the writes of a bucket.
//!
//! A *carried* account exists in both regions, and can be changed only in its home. A *paired* bucket has a copy in the
//! other region, its partner. A *move* gives all carried accounts and paired buckets to one region. It is either a
//! planned *handover*, or a *takeover* after the loss of a region. Each move has a number, its *term*.
//!
//! Only the last [`Move`] of a link is stored. Each carried account and each paired bucket has a [`HomeClaim`], which
//! names its region. The claim also stores the term that was current when the claim was made. A move with a higher term
//! overrules the claim. So one stored move changes the home of all accounts at once, and two regions that know the same
//! move agree on everything.
//!
//! # Invariants
//! The stored move is only ever replaced by one with a higher term. Two regions never choose the same term.
//!
//! # Not here
//! The calls between the regions, and the copying of accounts: both are in `src/features/regions/failover/`, because
//! they need the cluster's encryption key.

use std::collections::BTreeMap;

use async_trait::async_trait;
use bytes::Bytes;
use cairn_catalog::command::VersionCheck;
use cairn_catalog::reply::Refusal;
use cairn_catalog::rows::BucketAddress;
use cairn_metadata::{MetadataClient, MetadataError, WriterSession};
use cairn_runtime::{Instant, boxed};
use cairn_types::record::{Record, record};
use cairn_types::{CanonicalId, ClusterId, FormatNumber, ShardId, UnixMillis};

/// The name of the bucket document that holds [`WriterDocument`].
pub const WRITER_DOCUMENT: &str = "replication-writer";

/// [`Homes`] is stored in a region document. Its name is this prefix, followed by the cluster id of the other region.
const HOMES_PREFIX: &str = "homes/";

record! {
    /// A handover or a takeover. It gives all carried accounts and paired buckets of a link to one region.
    pub struct Move {
        /// Zero before the first move.
        1 => pub term: u64,
        2 => pub to: ClusterId,
        3 => pub is_takeover: bool,
    }
}

record! {
    /// Names the region that held an account or a bucket at a given term. A move with a higher term overrules the
    /// claim.
    pub struct HomeClaim {
        1 => pub region: ClusterId,
        2 => pub term: u64,
    }
}

record! {
    pub struct CarriedAccount {
        1 => pub id: CanonicalId,
        2 => pub home: HomeClaim,
        /// Whether a region changed its copy of the account at a time when the two regions were not linked. The account
        /// is then no longer carried, because copying it again would undo the change, and could bring a revoked key
        /// back.
        3 => pub is_detached: bool,
        /// Whether the other region has told this region that the account is detached. If so, this region does not
        /// report the detachment back. Such a report could arrive just after the account was carried again, and would
        /// detach it once more.
        4 => pub is_detached_by_peer: bool,
    }
}

record! {
    /// The last takeover on a link. A version that reaches the region `by` between `began` and `ended` counts as
    /// *stranded*: the other region had not replicated it before the takeover.
    pub struct Takeover {
        1 => pub by: ClusterId,
        /// When this region made the takeover or learned of it.
        2 => pub began: UnixMillis,
        /// When the next move happened.
        3 => pub ended: Option<UnixMillis>,
    }
}

record! {
    /// The state of one link, as this region knows it.
    pub struct Homes {
        1 => pub last_move: Move,
        2 => pub accounts: Vec<CarriedAccount>,
        /// A random id of the handover that this region has begun. Until the handover ends, this region refuses to
        /// change the accounts and buckets that it holds.
        3 => pub handover: Option<u64>,
        /// Set when `last_move` or `handover` changes. Cleared when the [`WriterDocument`] of every bucket shows that
        /// change.
        4 => pub is_unsettled: bool,
        5 => pub takeover: Option<Takeover>,
        /// The format that the other region last reported. 0 until this region has format 2.
        6 => pub peer_format: FormatNumber,
    }
}

record! {
    /// A bucket in another region that can take this bucket's place.
    pub struct Partner {
        1 => pub bucket: BucketAddress,
        /// The region that takes client writes.
        2 => pub writer: HomeClaim,
        /// Whether client writes are accepted in the region `writer` alone. A bucket that replicates in one direction
        /// has `false` here until its first move.
        3 => pub is_exclusive: bool,
        /// The id of the handover that has frozen this bucket.
        4 => pub handover: Option<u64>,
        /// Whether the reverse rule (from the destination back to the source) replicates deletes by version id. A
        /// one-way pair of buckets gets this rule with its first move.
        5 => pub returns_removals: bool,
        /// The prefixes of the rule that `replication enable` wrote; empty for all keys. A rule that a move adds gets
        /// these prefixes. Always empty before format 2.
        6 => pub prefixes: Vec<String>,
    }
}

record! {
    /// The bucket document that decides whether this region takes client writes. The region takes them only if every
    /// `Partner` entry allows it.
    pub struct WriterDocument {
        1 => pub partners: Vec<Partner>,
    }
}

/// Lets the replicator keep carried accounts and paired buckets up to date. The gateway crate implements it.
#[async_trait]
pub trait FollowHomes: Send + Sync + 'static {
    /// Starts a round that learns the last move of every linked region, and copies the accounts whose home is there.
    async fn follow_homes(&self);
}

/// The two clusters of a link.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Ends {
    pub here: ClusterId,
    pub peer: ClusterId,
}

impl Ends {
    pub fn contains(self, cluster: ClusterId) -> bool {
        cluster == self.here || cluster == self.peer
    }
}

impl HomeClaim {
    /// Returns the region that holds the account or the bucket after `last_move`.
    pub fn holder(&self, last_move: &Move) -> ClusterId {
        if last_move.term > self.term { last_move.to } else { self.region }
    }
}

impl Homes {
    /// Returns the home of an account, if the account is carried over this link.
    pub fn home_of(&self, account: &CanonicalId) -> Option<ClusterId> {
        let carried = self.accounts.iter().find(|carried| carried.id == *account && !carried.is_detached)?;
        Some(carried.home.holder(&self.last_move))
    }

    /// Returns the carried accounts whose home is `region`.
    pub fn accounts_of(&self, region: ClusterId) -> Vec<CanonicalId> {
        let at_home = self.accounts.iter().filter(|carried| carried.home.holder(&self.last_move) == region);
        at_home.filter(|carried| !carried.is_detached).map(|carried| carried.id.clone()).collect()
    }

    /// Returns a claim for `region`. The claim is valid until the next move.
    pub fn claim(&self, region: ClusterId) -> HomeClaim {
        HomeClaim { region, term: self.last_move.term, ..HomeClaim::default() }
    }

    /// Returns the term for a move that this region makes now.
    ///
    /// The term follows the clock, so that the later of two moves wins even if one region has lost its metadata. One
    /// region uses even terms and the other odd ones.
    pub fn next_term(&self, ends: Ends, now: UnixMillis) -> u64 {
        let least = self.last_move.term.saturating_add(1).max(now.0);
        least.saturating_add(u64::from(least.is_multiple_of(2) != (ends.here < ends.peer)))
    }

    /// Takes `next` as the last move, unless a move with the same or a higher term is known. Ends a running handover.
    pub fn adopt(&mut self, next: &Move, now: UnixMillis) {
        if next.term <= self.last_move.term {
            return;
        }
        if next.is_takeover {
            self.takeover = Some(Takeover { by: next.to, began: now, ..Takeover::default() });
        } else if let Some(takeover) = &mut self.takeover {
            takeover.ended.get_or_insert(now);
        }
        self.last_move = next.clone();
        self.set_handover(None);
    }

    pub fn set_handover(&mut self, handover: Option<u64>) {
        self.handover = handover;
        self.is_unsettled = true;
    }
}

impl Partner {
    /// Returns this entry, updated to the last move and the running handover in `homes`.
    pub fn settled(&self, homes: &Homes, here: ClusterId) -> Self {
        let holder = self.writer.holder(&homes.last_move);
        let has_moved = holder != self.writer.region;
        Self {
            writer: HomeClaim {
                region: holder,
                term: self.writer.term.max(homes.last_move.term),
                ..HomeClaim::default()
            },
            is_exclusive: self.is_exclusive || has_moved,
            handover: homes.handover.filter(|_| holder == here),
            ..self.clone()
        }
    }

    /// Returns whether the region `here` takes client writes. `heard` is the last move that the other region has
    /// reported, which may be newer than this entry. If that move takes the writes away from `here`, they are refused
    /// at once. If it gives them to `here`, they are allowed only after [`Partner::settled`], because the bucket first
    /// needs its reverse rule.
    pub fn allows_writes(&self, here: ClusterId, heard: &Move) -> bool {
        if self.writer.region != here {
            return !self.is_exclusive;
        }
        self.handover.is_none() && self.writer.holder(heard) == here
    }
}

impl WriterDocument {
    pub fn partner(&self, bucket: &BucketAddress) -> Option<&Partner> {
        self.partners.iter().find(|partner| partner.bucket == *bucket)
    }

    /// Replaces or removes the entry for `bucket`.
    pub fn set_partner(&mut self, bucket: &BucketAddress, partner: Option<Partner>) {
        self.partners.retain(|known| known.bucket != *bucket);
        self.partners.extend(partner);
        self.partners.sort_by(|first, second| first.bucket.cmp(&second.bucket));
    }
}

/// Returns whether an account is carried over the link with `region`, in either direction.
#[boxed]
pub async fn is_carried(
    client: &MetadataClient,
    account: &CanonicalId,
    region: ClusterId,
    deadline: Instant,
) -> Result<bool, MetadataError> {
    Ok(read(client, region, deadline).await?.home_of(account).is_some())
}

/// Returns the state of the link with `peer`.
#[boxed]
pub async fn read(client: &MetadataClient, peer: ClusterId, deadline: Instant) -> Result<Homes, MetadataError> {
    let row = client.region_document(&document_name(peer), deadline).await?;
    decode(row.map(|row| row.document).unwrap_or_default())
}

/// Returns all stored link states. The key of the map is the id of the other cluster. Includes the links that were
/// removed.
#[boxed]
pub async fn read_all(client: &MetadataClient, deadline: Instant) -> Result<BTreeMap<ClusterId, Homes>, MetadataError> {
    let mut all = BTreeMap::new();
    for document in client.region_documents(HOMES_PREFIX, deadline).await? {
        let peer = document.name.strip_prefix(HOMES_PREFIX).and_then(ClusterId::parse);
        all.insert(peer.ok_or(MetadataError::Corrupt { shard: ShardId::ROOT })?, decode(document.row.document)?);
    }
    Ok(all)
}

/// Lets `edit` change the state of the link with `peer`, and returns the new state. Starts again if somebody else has
/// changed the state meanwhile.
pub async fn change<E: From<MetadataError>>(
    session: &WriterSession,
    peer: ClusterId,
    deadline: Instant,
    edit: impl Fn(&mut Homes) -> Result<(), E>,
) -> Result<Homes, E> {
    let name = document_name(peer);
    loop {
        let (check, before) = match session.client().region_document(&name, deadline).await? {
            Some(row) => (VersionCheck::Is(row.version), decode(row.document)?),
            None => (VersionCheck::Absent, Homes::default()),
        };
        let mut homes = before.clone();
        edit(&mut homes)?;
        if homes == before {
            return Ok(homes);
        }
        match session.put_region_document(&name, check, homes.encode(), deadline).await {
            Ok(_) => return Ok(homes),
            Err(MetadataError::Refused(Refusal::VersionDiffers(_))) => {}
            Err(error) => return Err(error.into()),
        }
    }
}

fn document_name(peer: ClusterId) -> String {
    format!("{HOMES_PREFIX}{peer}")
}

fn decode(document: Bytes) -> Result<Homes, MetadataError> {
    Homes::decode(document).map_err(|_| MetadataError::UnexpectedAnswer { shard: ShardId::ROOT })
}

#[cfg(test)]
mod tests {
    use super::{
        CanonicalId, CarriedAccount, ClusterId, Ends, Homes, Move, Partner, Record, UnixMillis, WriterDocument,
    };

    const EAST: ClusterId = ClusterId([1; 16]);
    const WEST: ClusterId = ClusterId([2; 16]);

    fn handover(term: u64, to: ClusterId) -> Move {
        Move { term, to, ..Move::default() }
    }

    fn takeover(term: u64, to: ClusterId) -> Move {
        Move { is_takeover: true, ..handover(term, to) }
    }

    fn carry(homes: &mut Homes, digits: &str, home: ClusterId) -> CanonicalId {
        let id = CanonicalId { digits: digits.to_owned() };
        homes.accounts.push(CarriedAccount { id: id.clone(), home: homes.claim(home), ..CarriedAccount::default() });
        id
    }

    #[test]
    fn a_move_takes_the_accounts_that_were_carried_before_it() {
        let mut homes = Homes::default();
        let early = carry(&mut homes, "aa", EAST);
        homes.adopt(&handover(10, WEST), UnixMillis(1));
        let late = carry(&mut homes, "bb", EAST);
        assert_eq!((homes.home_of(&early), homes.home_of(&late)), (Some(WEST), Some(EAST)));
        homes.adopt(&handover(12, EAST), UnixMillis(2));
        assert_eq!(homes.accounts_of(EAST), [early, late]);
    }

    #[test]
    fn the_higher_term_wins_in_either_order_and_ends_a_handover() {
        for moves in [[takeover(11, WEST), handover(10, EAST)], [handover(10, EAST), takeover(11, WEST)]] {
            let mut homes = Homes { handover: Some(7), ..Homes::default() };
            moves.iter().for_each(|next| homes.adopt(next, UnixMillis(5)));
            assert_eq!((homes.last_move, homes.handover), (takeover(11, WEST), None));
        }
    }

    #[test]
    fn two_regions_never_choose_the_same_term() {
        for (known, now) in [(0, 0), (0, 100), (0, 101), (500, 100), (501, 100)] {
            let homes = Homes { last_move: handover(known, EAST), ..Homes::default() };
            let east = homes.next_term(Ends { here: EAST, peer: WEST }, UnixMillis(now));
            let west = homes.next_term(Ends { here: WEST, peer: EAST }, UnixMillis(now));
            assert!(east.is_multiple_of(2) && west % 2 == 1 && east.min(west) > known && east.min(west) >= now);
        }
    }

    #[test]
    fn a_takeover_lasts_until_the_next_move() {
        let mut homes = Homes::default();
        for (next, now) in [(takeover(1, WEST), 10), (handover(2, EAST), 20), (handover(3, WEST), 30)] {
            homes.adopt(&next, UnixMillis(now));
        }
        let last = homes.takeover.unwrap();
        assert_eq!((last.by, last.began, last.ended), (WEST, UnixMillis(10), Some(UnixMillis(20))));
    }

    #[test]
    fn a_move_closes_a_bucket_at_once_and_opens_it_only_when_it_is_settled() {
        let mut homes = Homes::default();
        let partner = Partner { writer: homes.claim(EAST), is_exclusive: true, ..Partner::default() };
        let open = |partner: &Partner, heard: &Move| [EAST, WEST].map(|here| partner.allows_writes(here, heard));
        assert_eq!(open(&partner, &Move::default()), [true, false]);
        homes.adopt(&takeover(11, WEST), UnixMillis(1));
        assert_eq!(open(&partner, &homes.last_move), [false, false]);
        let settled = partner.settled(&homes, WEST);
        assert_eq!(open(&settled, &homes.last_move), [false, true]);
        assert_eq!(open(&settled, &handover(10, EAST)), [false, true], "an older move changes nothing");
    }

    #[test]
    fn a_one_way_bucket_has_one_writer_after_its_first_move() {
        let mut homes = Homes::default();
        let partner = Partner { writer: homes.claim(EAST), ..Partner::default() };
        assert!(partner.allows_writes(WEST, &homes.last_move));
        homes.set_handover(Some(7));
        assert!(!partner.settled(&homes, EAST).allows_writes(EAST, &homes.last_move), "the handover freezes it");
        homes.adopt(&handover(10, WEST), UnixMillis(1));
        assert!(!partner.settled(&homes, EAST).allows_writes(EAST, &Move::default()));
    }

    #[test]
    fn the_format_of_the_stored_documents_never_changes() {
        let mut homes = Homes::default();
        homes.adopt(&takeover(3, WEST), UnixMillis(4));
        carry(&mut homes, "a", EAST);
        homes.set_handover(Some(7));
        let partner =
            Partner { writer: homes.claim(EAST), is_exclusive: true, handover: Some(7), ..Partner::default() };
        let writer = WriterDocument { partners: vec![partner], ..WriterDocument::default() };
        let hex = |bytes: &[u8]| bytes.iter().map(|byte| format!("{byte:02x}")).collect::<String>();
        let (east, west) = (hex(&EAST.0), hex(&WEST.0));
        let expected = format!("0a1608031210{west}1801121b0a030a016112140a10{east}1003180720012a140a10{west}1004");
        assert_eq!(hex(&homes.encode()), expected);
        assert_eq!(hex(&writer.encode()), format!("0a1a12140a10{east}100318012007"));
        assert_eq!((Homes::decode(homes.encode()), WriterDocument::decode(writer.encode())), (Ok(homes), Ok(writer)));
    }
}
