//! The HTTP server on the admin port of every process, and the pages (JSON documents and metrics) that it serves. The
//! commands in `admin` read these pages.

mod api;
mod authentication;
pub mod backup_file;
mod exposition;
mod heal_page;
mod health;
mod listener;
mod port;
mod problems;
mod status;
mod jobs;

pub use api::{AdminAnswer, AdminApi, require_operator};
pub use heal_page::{DiskSummary, HealPage, NodeSummary, StuckLine, obstacles};
pub use health::{HealthCheck, Readiness};
pub use listener::{AdminListener, Job};
pub use port::AdminPort;
pub use problems::problems;
pub use status::{
    ClusterVerdict, DiskLine, GroupCounts, MemberLine, NodeLine, ShardLine, StatusPage, StatusSource, UpgradeLine,
};
pub use jobs::{BackupJobs, CheckRestore, FinishRestore, LostLine, ReadBackup, RestoreReport, Verify};
