//! The admin operations on regions, replication and failover. [`cairn_model::admin`] has the rules of the admin API.

mod failover;
mod region;
pub(crate) mod replication;

pub use crate::pairs::places::BucketReference;
pub use crate::pairs::rules::RuleOptions;
pub use failover::{
    CancelHandover, CarryAccounts, HandOver, HandedOver, HomeLine, HomeList, ListStranded, ShowHomes, StrandedLine,
    StrandedList, TakeOver, TookOver, Undelivered,
};
pub use region::{
    Endpoints, InviteRegion, JoinRegion, ListRegions, RegionInfo, RegionInvited, RegionJoined, RegionList,
    RemoveRegion, SetRegion,
};
pub use replication::{
    AcceptReplication, ChangeReplication, Direction, EnableReplication, FailurePosition, ListDirections,
    ListReplicationFailures, ListedDirection, ReplicationEnabled, ReplicationFailure, ReplicationFailureList,
    ReplicationMode, RouteAction, RouteChoice, RouteInfo, RouteList, ShowReplication, VerifyIdentities,
    VerifyReplication,
};
