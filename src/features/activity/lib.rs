//! Shows what the gateways are doing: an overview of the last minutes, and live traces of requests
//! (`docs/internals/design/activity.md`).
//!
//! Gateways cannot call each other. So each gateway reports to *boards*, which the metadata nodes keep in memory, and
//! any gateway reads the sum from there. Each gateway also has a board of its own, which is the only one in
//! `cairn server`. Start with [`Activity`].
//!
//! # Invariants
//! X5: a line of a trace holds only the values that `shown.rs` lists. No request waits for the reader of a trace. The
//! overview depends on no wall clock. Nothing is written to a disk.
//!
//! # Limits
//! [`limits`].
//!
//! # Not here
//! The rights of readers (`cairn-admin-listener`, `cairn-gateway`), and the calls between processes (`cairn-node`).

mod activity;
mod board;
mod counts;
mod history;
pub mod limits;
mod line;
mod messages;
pub mod minio;
mod overview;
mod queue;
mod reader;
mod reporter;
pub mod shown;
mod tracer;

pub use activity::{Activity, ActivityError, BoardPlace, Cluster, OwnGateway, Peers, RegisteredGateway};
pub use board::Board;
pub use counts::{ActivityFigures, Counts, LATENCY_BOUNDS};
pub use line::{TraceFilter, TraceLine, is_probe};
pub use messages::{BoardAnswer, BoardCall};
pub use overview::{ActivityPage, GatewayActivity, GatewayState};
pub use reader::{TracePage, TraceReader};
pub use tracer::Tracer;
