//! Failover between two linked regions. A *carried* account exists in both regions, and can be changed only in one of
//! them, its *home*. A *paired* bucket has a copy in the other region, and one of the two regions is its *writer*. A
//! *move* gives all these accounts and buckets to one region. It is either a planned *handover*, or a *takeover* after
//! the loss of a region.
//!
//! `cairn_replication::homes` says which region is an account's home, and which takes a bucket's writes. This module
//! makes the two regions agree on these facts, and acts on them:
//!
//! - `accounts` carries accounts. The region that is not the home reads an `image` of each account, and `mirror`
//!   changes its own rows to match. `configuration` does the same for the accounts' replicated buckets.
//! - `take_back` copies in the other direction, after a restore of the home.
//! - `buckets` pairs a bucket with its replica, and keeps the pair's documents in line with the last move (*settles*
//!   them).
//! - `writes` learns whether another region has become the writer.
//! - `url_keys` ends the keys for temporary URLs of an account that has moved away.
//! - `stranded` finds the versions that arrived after a takeover.
//! - `calls` holds the calls that the regions make to each other, and `service` answers them.
//!
//! # Invariants
//! Carried accounts are copied only from their home to the other region; changes from two regions are never merged. A
//! copy never follows an older state of its home than one that it has seen ([`cairn_replication::stamps`]). A linked
//! region can change only the accounts that are carried over its link, and none of those accounts is an administrator.
//! The secret of an access key is sent only inside the link's TLS, and each region encrypts it with its own cluster
//! key.
//!
//! # Cancel safety
//! Every step can be interrupted and repeated. [`FollowHomes::follow_homes`] finishes a move that was stored.
//!
//! # Not here
//! The steps of a handover and of a takeover (`admin/failover/`). Whether an account can be changed in this region, and
//! the ids of deleted accounts ([`cairn_model::failover`]).

mod accounts;
mod buckets;
mod calls;
mod configuration;
mod image;
mod mirror;
mod service;
mod stranded;
mod take_back;
mod url_keys;
mod writes;

use async_trait::async_trait;
use cairn_metadata::MetadataError;
use cairn_replication::homes::{self, Ends, FollowHomes, Homes, Move};
use cairn_replication::link::LinkError;
use cairn_replication::site::SiteError;
use cairn_runtime::Instant;
use cairn_types::{ClusterId, UnixMillis};
use futures::{StreamExt, TryStreamExt, stream};

use crate::LinkedRegions;

pub(crate) use accounts::{identity_differences, repair_identities};
pub(crate) use buckets::{PairedBucket, Writers, pair_bucket, unpair_bucket};
pub(crate) use calls::{SERVICE, StrandedPosition};
pub(crate) use service::HomeService;
pub(crate) use take_back::Winner;
pub(crate) use writes::Watches;

use cairn_model::Model;
use cairn_model::kms::KeyError;
use cairn_model::limits::CATALOG_WAIT_MAX;

use self::calls::HomeCall;
use crate::limits::{HOME_STEPS_AT_ONCE, MOVE_ASK_WAIT_MAX, MOVE_TERM_AHEAD_MAX};

#[derive(Debug, thiserror::Error)]
pub(crate) enum HomeError {
    /// The step is not allowed in the present state. The text says why, and what to do.
    #[error("{0}")]
    Refused(String),
    #[error(transparent)]
    Link(#[from] LinkError),
    #[error("the catalog failed: {0}")]
    Catalog(#[from] MetadataError),
    #[error(transparent)]
    Site(SiteError),
    #[error("the key service failed: {0}")]
    Keys(#[from] KeyError),
    /// Names a document or a message that cannot be decoded.
    #[error("{0} cannot be read")]
    Unreadable(String),
}

impl From<SiteError> for HomeError {
    fn from(error: SiteError) -> Self {
        match error {
            SiteError::Link(error) => Self::Link(error),
            other => Self::Site(other),
        }
    }
}

/// A linked region, as this gateway deals with it.
#[derive(Clone)]
pub(crate) struct PeerRegion {
    model: Model,
    cluster: ClusterId,
}

#[async_trait]
impl FollowHomes for LinkedRegions {
    /// Gives each region a task of its own, so that a region that hangs does not delay the others. A delay is
    /// dangerous, because one of the others may have revoked an access key.
    async fn follow_homes(&self) {
        match self.model().replication().regions.all().await {
            Ok(regions) => {
                regions.iter().for_each(|region| self.watches().follow(PeerRegion::new(self.model(), region.cluster)))
            }
            Err(error) => tracing::debug!(%error, "the linked regions cannot be read; the next round tries again"),
        }
    }
}

impl PeerRegion {
    pub(crate) fn new(model: &Model, cluster: ClusterId) -> Self {
        Self { model: model.clone(), cluster }
    }

    pub(crate) fn ends(&self) -> Ends {
        Ends { here: self.model.replication().cluster, peer: self.cluster }
    }

    /// Returns the stored state of the link.
    pub(crate) async fn homes(&self) -> Result<Homes, HomeError> {
        Ok(homes::read(self.model.metadata(), self.cluster, self.deadline()).await?)
    }

    pub(crate) async fn change_homes(
        &self,
        edit: impl Fn(&mut Homes) -> Result<(), HomeError>,
    ) -> Result<Homes, HomeError> {
        homes::change(self.model.objects().session(), self.cluster, self.deadline(), edit).await
    }

    /// Fails if this cluster may not change the other region.
    pub(crate) async fn require_permit(&self) -> Result<(), HomeError> {
        self.model.replication().sites.permit_change(self.cluster).await?;
        Ok(())
    }

    /// Sends our last move to the other region. If that region knows a newer move, stores the newer one.
    pub(crate) async fn exchange_moves(&self) -> Result<Homes, HomeError> {
        let heard = self.ask_for_move(self.homes().await?.last_move).await?;
        self.adopt(&heard).await
    }

    async fn ask_for_move(&self, ours: Move) -> Result<Move, HomeError> {
        // Our move is sent only if it is news, because sending needs a permit. A cluster in doubt must still listen.
        let exchange = async {
            let heard: Move = self.call(HomeCall::ExchangeMoves(Move::default())).await?;
            if heard.term >= ours.term {
                return Ok(heard);
            }
            match self.call(HomeCall::ExchangeMoves(ours)).await {
                Err(HomeError::Site(SiteError::Waits(_))) => Ok(heard),
                told => told,
            }
        };
        let asked = self.model.context().clock.within(MOVE_ASK_WAIT_MAX, exchange).await;
        let heard = asked.map_err(|_| LinkError::TimedOut)??;
        self.check_move(&heard)?;
        Ok(heard)
    }

    /// Stores a move that the other region has reported, unless a newer one is known.
    async fn adopt(&self, heard: &Move) -> Result<Homes, HomeError> {
        self.check_move(heard)?;
        if heard.to == self.ends().here {
            let homes = self.homes().await?;
            if heard.term > homes.last_move.term {
                self.remove_url_keys_of_copies(&homes).await?;
            }
        }
        let now = self.model.context().clock.wall();
        self.change_homes(|homes| {
            homes.adopt(heard, now);
            Ok(())
        })
        .await
    }

    fn check_move(&self, heard: &Move) -> Result<(), HomeError> {
        // A move's term is based on the time at which the move was made, in milliseconds.
        let ahead = UnixMillis(heard.term).since(self.model.context().clock.wall());
        if ahead > MOVE_TERM_AHEAD_MAX {
            return Err(HomeError::Refused(
                "the handover or takeover is dated in the future: check the clocks of both regions".to_owned(),
            ));
        }
        match heard.term == 0 || self.ends().contains(heard.to) {
            true => Ok(()),
            false => Err(HomeError::Refused(
                "the handover or takeover names a cluster outside the link between the two regions".to_owned(),
            )),
        }
    }

    /// Does one round of [`FollowHomes::follow_homes`]. The buckets are settled according to the stored move even if
    /// the other region is unreachable. Accounts are copied at the same time, so a slow bucket does not delay them.
    async fn follow(&self) -> Result<(), HomeError> {
        let exchanged = self.exchange_moves().await;
        let pull = async {
            exchanged?;
            self.pull_accounts().await
        };
        let (settled, pulled) = futures::future::join(self.settle_buckets(), pull).await;
        settled.and(pulled)
    }

    fn deadline(&self) -> Instant {
        self.model.context().clock.now() + CATALOG_WAIT_MAX
    }
}

/// Runs several steps at once, and returns their results in order. Stops at the first error.
async fn run_all<T>(steps: Vec<impl Future<Output = Result<T, HomeError>>>) -> Result<Vec<T>, HomeError> {
    stream::iter(steps).buffered(HOME_STEPS_AT_ONCE).try_collect().await
}

/// Runs every step, several at once, even if some of them fail. Returns the first error.
async fn run_each(steps: Vec<impl Future<Output = Result<(), HomeError>>>) -> Result<(), HomeError> {
    let results: Vec<_> = stream::iter(steps).buffer_unordered(HOME_STEPS_AT_ONCE).collect().await;
    results.into_iter().collect()
}
