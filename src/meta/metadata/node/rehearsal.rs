//! Tells the other processes that this node's directory is a copy for a rehearsal.
//!
//! The mark is a file, and no row. So it acts before the first command, and in every format.
//!
//! # Invariants
//! All members of a shard give the same answer: marked and unmarked nodes refuse each other's starts, and a cluster
//! adds only nodes of its own kind.

use cairn_catalog::command::{Command, CommandBody};
use cairn_catalog::query::Answer;
use cairn_types::FormatNumber;

use super::Node;
use crate::service::{Answered, ServiceError};

/// The format of the first release that knows rehearsals.
const REHEARSALS_KNOWN: FormatNumber = FormatNumber(3);

impl Node {
    pub(super) fn with_rehearsal_mark(&self, mut answered: Answered) -> Answered {
        if let Answer::Cluster(state) = &mut answered.answer {
            state.is_rehearsal = self.settings.is_rehearsal;
        }
        answered
    }

    /// Refuses a gateway or replicator of an older release in a rehearsal. It could ignore the mark.
    pub(super) fn check_knows_rehearsals(&self, command: &Command) -> Result<(), ServiceError> {
        if self.settings.is_rehearsal
            && let CommandBody::OpenSession(open) = &command.body
            && open.release.format < REHEARSALS_KNOWN
        {
            tracing::warn!(node = %open.node, "a process of an older release is refused: this cluster is a rehearsal");
            return Err(ServiceError::Invalid);
        }
        Ok(())
    }
}
