//! Answers the calls that linked regions make to the link's service `home`. These calls are about failover, and are
//! described in `calls.rs`.

use async_trait::async_trait;
use bytes::Bytes;
use cairn_model::Model;
use cairn_replication::link::{LinkBody, LinkError, LinkService, whole_body};
use cairn_replication::regions::Region;
use cairn_types::record::Record;

use super::calls::HomeCall;
use super::{HomeError, PeerRegion};

/// Answers the calls of linked regions.
pub(crate) struct HomeService(Model);

impl HomeService {
    pub(crate) fn new(model: Model) -> Self {
        Self(model)
    }
}

#[async_trait]
impl LinkService for HomeService {
    async fn serve(&self, from: &Region, head: Bytes, _: LinkBody) -> Result<(Bytes, LinkBody), LinkError> {
        let unknown = |_| LinkError::Service("the region does not understand the call: upgrade it".to_owned());
        let answer = PeerRegion::new(&self.0, from.cluster).answer(HomeCall::decode(head).map_err(unknown)?).await;
        Ok((Bytes::new(), whole_body(answer.map_err(|error| LinkError::Service(error.to_string()))?)))
    }
}

impl PeerRegion {
    async fn answer(&self, call: HomeCall) -> Result<Bytes, HomeError> {
        Ok(match call {
            HomeCall::ExchangeMoves(theirs) => self.adopt(&theirs).await?.last_move.encode(),
            HomeCall::Settle => self.settle_for_a_while().await?.encode(),
            HomeCall::Carry(account) => self.receive_account(account).await.map(|()| Bytes::new())?,
            HomeCall::Digests => self.account_digests().await?.encode(),
            HomeCall::Image(account) => self.original_image(&account).await?.encode(),
            HomeCall::Pull => self.pull_accounts().await.map(|()| Bytes::new())?,
            HomeCall::Differences(account) => self.differences_of_copy(&account).await?.encode(),
            HomeCall::Copies => self.copies().await?.encode(),
            HomeCall::CopyImage(account) => self.image_of_copy(&account).await?.encode(),
            HomeCall::Pair(pair) => self.receive_pair(pair).await?.encode(),
            HomeCall::Stranded(after) => self.scan_for_stranded(after).await?.encode(),
        })
    }
}

#[cfg(test)]
mod tests {
    use cairn_catalog::query::{Answer, NamedAccount, Query};
    use cairn_catalog::rows::{AccountRow, BucketAddress};
    use cairn_model::fake_root::FakeRoot;
    use cairn_replication::homes::Move;
    use cairn_replication::link::empty_body;
    use cairn_runtime::sim;
    use cairn_types::{AccountId, CanonicalId, ClusterId};

    use super::super::calls::{NewAccount, NewPair, PairAddress, StrandedPosition};
    use super::{HomeCall, HomeService, LinkService, Record, Region};

    #[test]
    fn a_region_reaches_nothing_that_is_not_carried_over_its_link() {
        sim::run(1, |context| async move {
            let id = CanonicalId { digits: "ab".repeat(32) };
            let (name, email) = ("shop".to_owned(), "shop@example.org".to_owned());
            let row = AccountRow { account: AccountId { number: 7 }, name, email, ..AccountRow::default() };
            let local = NamedAccount { id: id.clone(), row: row.clone(), ..NamedAccount::default() };
            let root = FakeRoot::new(move |query| match query {
                Query::FindAccount(_) => Ok(Answer::Account(Box::new(local.clone()))),
                Query::FindRegionDocument(_) => Ok(Answer::RegionDocument(Default::default())),
                other => panic!("the call has come as far as {other:?}"),
            });
            let service = HomeService::new(root.model(&context).await);
            let (peer, third) = (Region { cluster: ClusterId([8; 16]), ..Region::default() }, ClusterId([9; 16]));
            let carry = |row| HomeCall::Carry(NewAccount { id: id.clone(), row, ..NewAccount::default() });
            let there = BucketAddress { cluster: third, ..BucketAddress::default() };
            let address = PairAddress { there, ..PairAddress::default() };
            for (call, refusal) in [
                (HomeCall::Image(id.clone()), "not the home"),
                (HomeCall::CopyImage(id.clone()), "not the home"),
                (HomeCall::Differences(id.clone()), "disagree about the home"),
                (carry(row.clone()), "an account of its own"),
                (carry(AccountRow { administrator: true, ..row.clone() }), "never carried"),
                (HomeCall::ExchangeMoves(Move { term: 1, to: third, ..Move::default() }), "outside the link"),
                (
                    HomeCall::ExchangeMoves(Move { term: u64::MAX, to: peer.cluster, ..Move::default() }),
                    "in the future",
                ),
                (HomeCall::Pair(NewPair { address, ..NewPair::default() }), "does not belong to this link"),
                (HomeCall::Stranded(StrandedPosition::default()), "no takeover"),
            ] {
                let error = service.serve(&peer, call.encode(), empty_body()).await.err().expect("a refusal");
                assert!(error.to_string().contains(refusal), "{call:?}: {error}");
            }
        });
    }
}
