//! The HTTP server on the admin port of every process, and the pages (JSON documents and metrics) that it serves. The
//! commands in `admin` read these pages.

mod exposition;
mod heal_page;
mod health;
mod listener;
mod problems;
mod status;
mod verify_job;

pub(crate) use heal_page::{DiskSummary, HealPage, NodeSummary, StuckLine, obstacles};
pub(crate) use health::{HealthCheck, Readiness};
pub(crate) use listener::{AdminListener, Job};
pub(crate) use problems::problems;
pub(crate) use status::{
    ClusterVerdict, DiskLine, GroupCounts, MemberLine, NodeLine, ShardLine, StatusPage, StatusSource, UpgradeLine,
};
pub(crate) use verify_job::Verify;
