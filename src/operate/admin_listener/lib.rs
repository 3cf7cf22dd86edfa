//! The HTTP server on the admin port of every process: health checks, metrics, status and the admin API.
//!
//! Start with `table.rs`, which has one row for each route. A request passes `port.rs` (connection, TLS, body),
//! `router.rs` (route and right), and then `pages.rs` or `call.rs`. Clients name a route by its [`AdminOperation`].
//!
//! # Invariants
//! A handler runs only after the right in its row has been checked.
//!
//! # Not here
//! The operations that need only the model (`cairn-admin`, `cairn-regions`). The survey behind the status page
//! (`cairn-node`).

mod api;
mod authentication;
pub mod backup_file;
mod call;
mod exposition;
mod heal_page;
mod health;
pub mod limits;
mod listener;
mod may_fail;
mod pages;
mod port;
mod problems;
mod procedures;
#[cfg(test)]
mod reference;
mod route;
mod router;
mod status;
mod table;

pub use api::{AdminAnswer, AdminApi};
pub use authentication::ConsoleVisitor;
pub use heal_page::{DiskSummary, HealPage, NodeSummary, StuckLine, obstacles};
pub use health::{HealthCheck, Readiness};
pub use listener::{AdminListener, Operations};
pub use may_fail::{MarginLine, MayFail, ToleranceLine};
pub use pages::{ShowHealing, ShowStatus};
pub use port::{AdminPort, PortGuest};
pub use procedures::{
    AddClusterKey, AdvanceKeyRotation, BeginKeyRotation, CancelKeyRotation, ClusterKeyLine, ClusterKeyPage,
    ClusterKeyState, EndOldSessions, KeyChanger, ShowClusterKey,
};
pub use procedures::{
    AddMetadataNode, CheckRestore, CollectNow, FinishRestore, IncompleteBucket, JobLine, JobList, ListJobs, LostLine,
    MetadataNodes, MetadataPlace, PauseJob, ProcedureError, ProcessParts, ReadBackup, RemoveMetadataNode,
    RestoreOutlook, RestoreReport, ResumeJob, RunJob, ShowRestoreOutlook, StandingRule, Verify,
};
pub use procedures::{BackupPlaceOwner, ReclaimBackups};
pub use procedures::{ReadTrace, ShowActivity, StartTrace};
pub use route::AdminOperation;
pub use router::AdminRouter;
pub use status::{
    BackupLine, ClusterVerdict, Detail, DiskLine, GroupCounts, MemberLine, NodeLine, PoolLine, ProblemLine, ShardLine,
    StatusPage, StatusSource, SurveyCache, UpgradeLine, UsableSpace,
};
