//! Changes a fact while an expiration that rests on it is on its way. Random steps rarely hit those milliseconds, so
//! the command is held at the shard's leader.

use cairn_catalog::command::CommandBody;
use cairn_runtime::Context;

use super::bucket::Bucket;
use super::check::Deed;
use super::rule::{Action, Rule};
use crate::cluster::{CommandFilter, Moment, PATIENCE, SimCluster};

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Race {
    Overwrite,
    Retag,
    DeleteRule,
    Hold,
}

impl Race {
    pub(super) async fn run(self, cluster: &SimCluster, bucket: &mut Bucket) {
        let (key, action) = match self {
            Self::Overwrite => ("race/overwritten", Action::Expire),
            Self::Retag => ("race/retagged", Action::Expire),
            Self::DeleteRule => ("race/unruled", Action::Expire),
            Self::Hold => ("race/held", Action::ExpireNoncurrent { kept: 0 }),
        };
        bucket.put(key, true).await;
        if self == Self::Hold {
            bucket.put(key, false).await;
        }
        let filter = CommandFilter::from(key).only(|body| matches!(body, CommandBody::ExpireVersions(_)));
        let breakpoint = cluster.hold_every(Moment::BeforeProposal, filter);
        bucket.set_rules(vec![Rule { needs_tag: true, ..Rule::new(key, action) }]).await;
        Context::current().clock.within(PATIENCE, breakpoint.reached()).await.expect("the version becomes due");
        let version = bucket.objects(key).pop().unwrap();
        match self {
            Self::Overwrite => bucket.put(key, false).await,
            Self::Retag => bucket.switch_tag(version).await,
            Self::DeleteRule => bucket.set_rules(Vec::new()).await,
            Self::Hold => bucket.switch_hold(version).await,
        }
        breakpoint.release();
        breakpoint.replies(breakpoint.held()).await;
        bucket.look(Deed::Nothing).await;
    }
}
