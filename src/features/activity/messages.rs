//! The calls to a board. They travel as JSON (`docs/internals/formats/metadata-messages.md`).

use serde::{Deserialize, Serialize};

use crate::history::Sample;
use crate::line::{TraceFilter, TraceLine};
use crate::overview::ActivityPage;

#[derive(Serialize, Deserialize)]
#[serde(transparent)]
pub struct BoardCall(pub(crate) Call);

#[derive(Serialize, Deserialize)]
#[serde(transparent)]
pub struct BoardAnswer(pub(crate) Answer);

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Call {
    Report(Report),
    Overview,
    Start(TraceFilter),
    Read { trace: u64, from: u64 },
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Answer {
    Orders(Orders),
    Overview(Box<ActivityPage>),
    Lines(Lines),
    TooManyTraces,
    NoSuchTrace,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct Report {
    pub(crate) node: u64,
    pub(crate) name: String,
    /// A random number for each start of the process.
    pub(crate) run: u64,
    /// The last sample is of this moment.
    pub(crate) samples: Vec<Sample>,
    /// Whether `samples` has all the samples that the process keeps.
    pub(crate) has_history: bool,
    /// One batch for each trace that the gateway follows.
    pub(crate) batches: Vec<Batch>,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct Batch {
    pub(crate) trace: u64,
    pub(crate) lines: Vec<TraceLine>,
    /// The number of requests that have matched since the gateway joined the trace. From this number, the board learns
    /// of all missing lines, even those of a lost report.
    pub(crate) matched: u64,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct Orders {
    pub(crate) needs_history: bool,
    pub(crate) traces: Vec<TraceOrder>,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct TraceOrder {
    pub(crate) trace: u64,
    pub(crate) filter: TraceFilter,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct Lines {
    pub(crate) trace: u64,
    pub(crate) lines: Vec<TraceLine>,
    pub(crate) next: u64,
    pub(crate) dropped: u64,
    /// The nodes that follow the trace at present.
    pub(crate) followers: Vec<u64>,
}
