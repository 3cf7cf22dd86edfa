//! Breakpoints for metadata commands. A test can pause ("hold") a command at the leader, either before it is handed to
//! Raft or before its reply is sent. This makes races reproducible, for example a publish that arrives after its
//! session was fenced.

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use cairn_catalog::command::CommandBody;
use cairn_catalog::reply::Reply;
use cairn_metadata::SubmitCall;
use cairn_rpc::{Caller, Failure, Handler, Message};
use cairn_runtime::{Context, Instant, watch};
use cairn_types::RequestNumber;
use cairn_types::record::Record;
use parking_lot::Mutex;

/// After its release, a held command has this much time to finish. Its original deadline may have passed while it was
/// held.
const RELEASED_WAIT: Duration = Duration::from_secs(10);

/// The point at which a command is held.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Moment {
    /// Before Raft sees the command.
    BeforeProposal,
    /// After the command was applied, before its reply leaves the node.
    BeforeReply,
}

/// Selects the commands to hold. A command matches if its encoding contains `needle` (such as an object key) and
/// `is_of_kind` returns true for it.
pub(crate) struct CommandFilter {
    needle: Vec<u8>,
    is_of_kind: fn(&CommandBody) -> bool,
}

/// State of the commands that a breakpoint holds.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Release {
    /// The commands wait.
    NotYet,
    /// The commands continue unchanged.
    Unchanged,
    /// The commands continue with a request number that their session has never used.
    Renumbered,
}

/// A request number higher than any that a session uses during a run.
const UNUSED_NUMBER: RequestNumber = RequestNumber(1 << 40);

/// All breakpoints of a cluster.
#[derive(Clone, Default)]
pub(super) struct Breakpoints(Arc<Mutex<Vec<Arc<State>>>>);

struct State {
    moment: Moment,
    filter: CommandFilter,
    /// Number of further commands that the breakpoint will hold.
    left: Mutex<usize>,
    held: Mutex<usize>,
    /// Name of the node that most recently held a command.
    reached: watch::Sender<Option<String>>,
    released: watch::Sender<Release>,
    outcomes: watch::Sender<Vec<Result<Message, Failure>>>,
}

/// Holds matching commands until released. Dropping this handle releases nothing.
pub(crate) struct Breakpoint(Arc<State>);

impl CommandFilter {
    /// Selects every command for which `is_of_kind` is true.
    pub(crate) fn of_kind(is_of_kind: fn(&CommandBody) -> bool) -> Self {
        Self { needle: Vec::new(), is_of_kind }
    }

    /// Narrows the filter to commands for which `is_of_kind` is true.
    pub(crate) fn only(self, is_of_kind: fn(&CommandBody) -> bool) -> Self {
        Self { is_of_kind, ..self }
    }

    fn matches(&self, head: &[u8], call: &SubmitCall) -> bool {
        let has_needle = self.needle.is_empty() || head.windows(self.needle.len()).any(|window| window == self.needle);
        has_needle && (self.is_of_kind)(&call.command.body)
    }
}

impl From<&str> for CommandFilter {
    /// Selects every command that contains `needle`.
    fn from(needle: &str) -> Self {
        Self { needle: needle.as_bytes().to_vec(), is_of_kind: |_| true }
    }
}

impl Breakpoints {
    pub(super) fn add(&self, moment: Moment, filter: CommandFilter, times: usize) -> Breakpoint {
        let state = Arc::new(State {
            moment,
            filter,
            left: Mutex::new(times),
            held: Mutex::new(0),
            reached: watch::Sender::new(None),
            released: watch::Sender::new(Release::NotYet),
            outcomes: watch::Sender::default(),
        });
        self.0.lock().push(Arc::clone(&state));
        Breakpoint(state)
    }

    /// Returns the breakpoint that must hold this command at `moment`, if any, and counts the command against the
    /// breakpoint's limit. `head` is the encoded command.
    fn find(&self, moment: Moment, head: &[u8], call: &SubmitCall) -> Option<Arc<State>> {
        let breakpoints = self.0.lock();
        let holds = |breakpoint: &&Arc<State>| {
            breakpoint.moment == moment
                && *breakpoint.released.borrow() == Release::NotYet
                && breakpoint.filter.matches(head, call)
        };
        let breakpoint = breakpoints.iter().find(holds)?;
        let mut left = breakpoint.left.lock();
        *left = left.checked_sub(1)?;
        Some(Arc::clone(breakpoint))
    }
}

impl State {
    async fn hold(&self, node: &str) -> Release {
        *self.held.lock() += 1;
        self.reached.send_replace(Some(node.to_owned()));
        let mut released = self.released.subscribe();
        let released = released.wait_for(|released| *released != Release::NotYet).await;
        *released.expect("the sender is in `self`")
    }
}

impl Breakpoint {
    /// Waits until a command is held; returns the name of the node that holds it.
    pub(crate) async fn reached(&self) -> String {
        let mut reached = self.0.reached.subscribe();
        let node = reached.wait_for(Option::is_some).await.expect("the sender is in `self`");
        node.clone().expect("a command is held")
    }

    /// Releases all held commands and disables the breakpoint.
    pub(crate) fn release(&self) {
        self.0.released.send_replace(Release::Unchanged);
    }

    /// Like [`Breakpoint::release`], but gives the held commands an unused request number. With its old number, a
    /// command would fail the shard's first check if its sender has stopped waiting for the reply. With a new number,
    /// the command reaches the shard's later checks.
    pub(crate) fn release_renumbered(&self) {
        self.0.released.send_replace(Release::Renumbered);
    }

    /// Waits until `count` of the commands held at `BeforeProposal` have finished, and returns their replies. A command
    /// fails if a follower held it, so there can be fewer than `count` replies.
    pub(crate) async fn replies(&self, count: usize) -> Vec<Reply> {
        let mut outcomes = self.0.outcomes.subscribe();
        let outcomes = outcomes.wait_for(|outcomes| outcomes.len() >= count).await.expect("the sender is in `self`");
        let answered = outcomes.iter().flatten();
        answered.map(|message| Reply::decode(message.head.clone()).expect("it is a reply")).collect()
    }

    /// Returns the number of commands that were held so far, released ones included.
    pub(crate) fn held(&self) -> usize {
        *self.0.held.lock()
    }
}

/// Wraps a metadata service and pauses the commands that match a breakpoint.
pub(super) struct ServiceWithBreakpoints {
    pub(super) service: Arc<dyn Handler>,
    pub(super) node: String,
    pub(super) breakpoints: Breakpoints,
}

#[async_trait]
impl Handler for ServiceWithBreakpoints {
    async fn handle(
        &self,
        caller: &Caller,
        method: &str,
        message: Message,
        deadline: Instant,
    ) -> Result<Message, Failure> {
        if method != "submit" {
            return self.service.handle(caller, method, message, deadline).await;
        }
        let (head, mut message, mut until) = (message.head.clone(), message, deadline);
        let mut call = SubmitCall::decode(head.clone()).expect("the call can be decoded");
        let before = self.breakpoints.find(Moment::BeforeProposal, &head, &call);
        if let Some(breakpoint) = &before {
            if breakpoint.hold(&self.node).await == Release::Renumbered {
                call.command.number = UNUSED_NUMBER;
                message.head = call.encode();
            }
            until = Context::current().clock.now() + RELEASED_WAIT;
        }
        let outcome = self.service.handle(caller, method, message, until).await;
        if let Some(breakpoint) = before {
            breakpoint.outcomes.send_modify(|outcomes| outcomes.push(outcome.clone()));
        }
        // Hold only successful outcomes, which come from the leader. A follower answers the command with an error.
        if outcome.is_ok()
            && let Some(breakpoint) = self.breakpoints.find(Moment::BeforeReply, &head, &call)
        {
            breakpoint.hold(&self.node).await;
        }
        outcome
    }
}
