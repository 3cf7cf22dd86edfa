//! The overview of recent requests, and live traces.

use cairn_activity::{ActivityPage, TraceFilter, TracePage};
use cairn_runtime::boxed;
use serde::{Deserialize, Serialize};

use super::{Procedure, ProcedureError, ProcessParts};

/// Health checks and scrapes of metrics are not counted.
#[derive(Serialize, Deserialize)]
pub struct ShowActivity {}

impl Procedure for ShowActivity {
    type Answer = ActivityPage;

    #[boxed]
    async fn run(self, parts: &ProcessParts) -> Result<ActivityPage, ProcedureError> {
        Ok(parts.activity.overview().await)
    }
}

/// The trace has the requests that arrive after the answer. Call [`ReadTrace`] at least every 30 seconds.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct StartTrace {
    #[serde(default)]
    pub filter: TraceFilter,
}

impl Procedure for StartTrace {
    type Answer = TracePage;

    #[boxed]
    async fn run(self, parts: &ProcessParts) -> Result<TracePage, ProcedureError> {
        Ok(parts.activity.start_trace(self.filter).await?)
    }
}

/// Waits up to a second for a line. The call may go to any gateway, and may be repeated.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ReadTrace {
    pub trace: String,
    /// The field `next` of the last answer. Earlier lines are forgotten.
    pub from: u64,
}

impl Procedure for ReadTrace {
    type Answer = TracePage;

    #[boxed]
    async fn run(self, parts: &ProcessParts) -> Result<TracePage, ProcedureError> {
        Ok(parts.activity.read_trace(&self.trace, self.from).await?)
    }
}
