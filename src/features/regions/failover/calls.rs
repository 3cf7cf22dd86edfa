//! The calls that two linked regions make to each other about failover, through the link's service `home`. A call is a
//! [`HomeCall`], and the body of its answer is one record.
//!
//! A *carried* account exists in both of two linked regions, and can be changed only in one of them, its *home*. A
//! *paired* bucket has a copy in the other region, and a failover changes which of the two takes the writes.

use cairn_catalog::query::ListPosition;
use cairn_catalog::rows::{AccountRow, BucketAddress};
use cairn_replication::homes::{Move, Partner};
use cairn_replication::link::empty_body;
use cairn_types::CanonicalId;
use cairn_types::record::{Record, record, record_choice};
use futures::TryStreamExt;

use super::configuration::BucketImage;
use super::{HomeError, PeerRegion};
use crate::limits::HOME_ANSWER_BYTES_MAX;

pub(crate) const SERVICE: &str = "home";

record_choice! {
    pub enum HomeCall {
        /// The caller sends the last move (handover or takeover) that it knows. The called region compares that move
        /// with its own, and answers with the newer one.
        1 => ExchangeMoves(Move),
        /// Asks the region to bring its buckets in line with the last move. The answer is a `Settled`.
        2 => Settle,
        /// Asks the region to keep a copy of one of the caller's accounts.
        3 => Carry(NewAccount),
        /// Asks for the `AccountDigests` of the carried accounts that have their home in the called region.
        4 => Digests,
        /// Asks the home for the `Image` of a carried account.
        5 => Image(CanonicalId),
        /// Asks the region to copy the caller's carried accounts now.
        6 => Pull,
        /// Asks for the `Differences` between the region's copy of an account and the caller's original.
        7 => Differences(CanonicalId),
        /// Pairs or unpairs two buckets. The answer is a `Paired`.
        8 => Pair(NewPair),
        /// Requests a `StrandedPage`: versions that reached the called region only after its takeover.
        9 => Stranded(StrandedPosition),
        /// Asks for the `Copies` that the region has of the caller's accounts.
        10 => Copies,
        /// Asks for the `Image` of the region's copy of one of the caller's accounts.
        11 => CopyImage(CanonicalId),
    }
}

impl HomeCall {
    /// Returns whether the call changes the called region, and so needs a permit.
    fn is_change(&self) -> bool {
        match self {
            Self::ExchangeMoves(ours) => ours.term > 0,
            Self::Settle | Self::Carry(_) | Self::Pull | Self::Pair(_) => true,
            Self::Digests
            | Self::Image(_)
            | Self::Differences(_)
            | Self::Stranded(_)
            | Self::Copies
            | Self::CopyImage(_) => false,
        }
    }
}

record! {
    /// An account whose home is the caller.
    pub struct NewAccount {
        1 => pub id: CanonicalId,
        2 => pub row: AccountRow,
    }
}

record! {
    /// The two buckets of a pair, as the region of `here` sees them.
    pub struct PairAddress {
        1 => pub here: BucketAddress,
        2 => pub there: BucketAddress,
    }
}

record! {
    pub struct NewPair {
        /// The pair as the called region sees it.
        1 => pub address: PairAddress,
        /// The entry that the called region stores with its bucket. The entry names the caller's bucket. Absent to end
        /// the pair.
        2 => pub partner: Option<Partner>,
        /// The configuration of the caller's bucket, if the called region is the home of the bucket's owner.
        3 => pub configuration: Option<BucketImage>,
    }
}

record! {
    /// The position at which a scan for `Stranded` continues. The default is the start.
    pub struct StrandedPosition {
        /// The sort key of a pair of buckets.
        1 => pub pair: String,
        2 => pub after: ListPosition,
    }
}

impl PeerRegion {
    pub(super) async fn call<A: Record>(&self, call: HomeCall) -> Result<A, HomeError> {
        if call.is_change() {
            self.require_permit().await?;
        }
        let link = &self.model.replication().link;
        let (_, mut body) = link.call(self.cluster, SERVICE, call.encode(), empty_body()).await?;
        let mut answer = Vec::new();
        while let Some(piece) = body.try_next().await? {
            if answer.len() + piece.len() > HOME_ANSWER_BYTES_MAX {
                let text = format!("the other region's answer is longer than {HOME_ANSWER_BYTES_MAX} bytes");
                return Err(HomeError::Refused(text));
            }
            answer.extend_from_slice(&piece);
        }
        A::decode(answer).map_err(|_| HomeError::Unreadable("the other region's answer".to_owned()))
    }
}
