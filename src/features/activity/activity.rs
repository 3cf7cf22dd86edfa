//! The door of a gateway to the boards: it reports to all of them, and reads from one.

use std::collections::BTreeMap;
use std::sync::Arc;

use async_trait::async_trait;
use cairn_runtime::select::select3;
use cairn_runtime::{Context, OnExit, boxed, watch};
use cairn_types::{ErrorKind, HasKind, NodeId};
use futures::future::join_all;
use parking_lot::Mutex;

use crate::board::Board;
use crate::counts::Counts;
use crate::limits::{BOARDS_MAX, SURVEY_PAUSE, TRACES_MAX};
use crate::line::TraceFilter;
use crate::messages::{Answer, BoardAnswer, BoardCall, Call, Lines};
use crate::overview::ActivityPage;
use crate::reader::TracePage;
use crate::reporter::{Link, Reporter};
use crate::tracer::Tracer;

/// The other processes of a cluster. Each method returns `None` if they do not answer in time.
#[async_trait]
pub trait Cluster: Send + Sync {
    async fn survey(&self) -> Option<Peers>;
    async fn call(&self, place: &BoardPlace, call: BoardCall) -> Option<BoardAnswer>;
}

#[derive(Default)]
pub struct Peers {
    /// The metadata nodes, sorted by id. Empty while `is_upgrading`.
    pub boards: Vec<BoardPlace>,
    pub gateways: Vec<RegisteredGateway>,
    /// Whether processes of a release without boards may still run.
    pub is_upgrading: bool,
}

#[derive(Clone)]
pub struct BoardPlace {
    pub node: NodeId,
    pub name: String,
    pub address: String,
}

pub struct RegisteredGateway {
    pub node: NodeId,
    pub name: String,
    pub has_session: bool,
}

pub struct OwnGateway {
    pub node: NodeId,
    pub name: String,
    pub tracer: Arc<Tracer>,
}

#[derive(Debug, thiserror::Error)]
pub enum ActivityError {
    #[error("{0}")]
    Invalid(String),
    #[error("{TRACES_MAX} traces are running, which is the limit: end one, and try again in a few seconds")]
    TooManyTraces,
}

impl HasKind for ActivityError {
    fn kind(&self) -> ErrorKind {
        match self {
            Self::Invalid(_) => ErrorKind::Invalid,
            Self::TooManyTraces => ErrorKind::Conflict,
        }
    }
}

pub struct Activity {
    pub(crate) context: Context,
    pub(crate) own: OwnGateway,
    pub(crate) board: Board,
    pub(crate) peers: watch::Sender<Peers>,
    /// `None` in `cairn server`.
    cluster: Option<Box<dyn Cluster>>,
    /// The metadata nodes that have answered the last report.
    reached: Mutex<BTreeMap<Link, BoardPlace>>,
}

impl Activity {
    pub fn new(context: Context, own: OwnGateway, cluster: Option<Box<dyn Cluster>>) -> Arc<Self> {
        let (board, peers) = (Board::new(context.clone()), watch::Sender::new(Peers::default()));
        Arc::new(Self { context, own, board, peers, cluster, reached: Mutex::default() })
    }

    /// Reports until shutdown. `read_counts` returns everything that the process has counted since its start.
    pub fn start_reports(self: &Arc<Self>, read_counts: fn() -> Counts) {
        let activity = Arc::clone(self);
        self.context.tasks.spawn("report the activity", OnExit::Report, async move {
            let Context { clock, entropy, tasks, .. } = &activity.context;
            let reporter = Reporter { activity: &activity, run: entropy.u64(), started: clock.now(), read_counts };
            let links = [Link::Own].into_iter().chain((0..BOARDS_MAX).map(Link::Metadata));
            let reports = join_all(links.map(|link| reporter.report_to(link)).collect::<Vec<_>>());
            select3(tasks.shutdown_requested(), reports, activity.survey()).await;
        });
    }

    #[boxed]
    pub async fn overview(&self) -> ActivityPage {
        for place in self.readable_boards() {
            if let Some(Answer::Overview(mut page)) = self.call(place.as_ref(), Call::Overview).await {
                page.complete(&self.peers.borrow());
                return *page;
            }
        }
        unreachable!("the gateway's own board always answers")
    }

    #[boxed]
    pub async fn start_trace(&self, filter: TraceFilter) -> Result<TracePage, ActivityError> {
        filter.check().map_err(ActivityError::Invalid)?;
        for place in self.readable_boards() {
            match self.call(place.as_ref(), Call::Start(filter.clone())).await {
                Some(Answer::Lines(lines)) => return Ok(self.page(place.as_ref(), lines)),
                Some(Answer::TooManyTraces) => break,
                _ => {}
            }
        }
        Err(ActivityError::TooManyTraces)
    }

    /// Returns the lines from the number `from` on. Waits up to a second for the first one.
    #[boxed]
    pub async fn read_trace(&self, name: &str, from: u64) -> Result<TracePage, ActivityError> {
        let parse = |(node, trace): (&str, &str)| Some((node.parse().ok()?, u64::from_str_radix(trace, 16).ok()?));
        let invalid = || ActivityError::Invalid("the name of the trace is not valid".to_owned());
        let (node, trace) = name.split_once('-').and_then(parse).ok_or_else(invalid)?;
        let place = self.peers.borrow().boards.iter().find(|place| place.node == NodeId(node)).cloned();
        // A trace on the own board ends as soon as a board with all gateways is in reach.
        let is_readable = place.is_some() || node == OWN_BOARD && self.reached.lock().is_empty();
        if is_readable && let Some(Answer::Lines(lines)) = self.call(place.as_ref(), Call::Read { trace, from }).await {
            return Ok(self.page(place.as_ref(), lines));
        }
        Ok(TracePage { trace: name.to_owned(), next: from, has_ended: true, ..TracePage::default() })
    }

    fn page(&self, place: Option<&BoardPlace>, lines: Lines) -> TracePage {
        let Lines { trace, lines, next, dropped, followers } = lines;
        let peers = self.peers.borrow();
        let missing = peers.gateways.iter().filter(|one| one.has_session && !followers.contains(&one.node.0));
        TracePage {
            trace: format!("{}-{trace:016x}", place.map_or(OWN_BOARD, |place| place.node.0)),
            lines,
            next,
            dropped,
            missing_gateways: missing.map(|gateway| gateway.name.clone()).collect(),
            has_ended: false,
        }
    }

    /// Returns the boards in the order in which readers try them. The last one is `None`, the gateway's own.
    fn readable_boards(&self) -> Vec<Option<BoardPlace>> {
        self.reached.lock().values().cloned().map(Some).chain([None]).collect()
    }

    /// Calls the board at `place`, or else the gateway's own.
    pub(crate) async fn call(&self, place: Option<&BoardPlace>, call: Call) -> Option<Answer> {
        let answer = match place {
            Some(place) => self.cluster.as_ref()?.call(place, BoardCall(call)).await?,
            None => self.board.answer(BoardCall(call)).await,
        };
        Some(answer.0)
    }

    pub(crate) fn note_reached(&self, link: Link, place: Option<BoardPlace>) {
        let mut reached = self.reached.lock();
        match place {
            Some(place) => reached.insert(link, place),
            None => reached.remove(&link),
        };
    }

    /// Never returns. While the root shard is silent, the last lists stay.
    async fn survey(&self) {
        let Some(cluster) = &self.cluster else { return std::future::pending().await };
        loop {
            if let Some(peers) = cluster.survey().await {
                self.peers.send_replace(peers);
            }
            self.context.clock.sleep_about(SURVEY_PAUSE).await;
        }
    }
}

/// Stands for the gateway's own board in the name of a trace. No node has this id.
const OWN_BOARD: u64 = 0;
