//! Errors of a metadata node.

use cairn_rpc::{CallError, Failure};
use cairn_types::record::{Record, record, record_enum};
use cairn_types::{ErrorKind, HasKind, NodeId};

/// Reason why a call to a metadata node failed. Only [`ServiceError::Unknown`] means that the call may have taken
/// effect.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ServiceError {
    #[error("this member does not lead the shard")]
    NotLeader {
        /// The member that is believed to be the leader.
        hint: Option<NodeId>,
    },
    /// An election waits for this member's disk. The search for the leader deserves more time.
    #[error("this member is saving its vote in an election")]
    Electing,
    /// The node holds no member of the shard, or waits to be invited to a cluster.
    #[error("the node is not a member of the shard")]
    NotMember,
    /// The node is starting: it waits until a majority of the shard has recorded this start.
    #[error("the node has not started yet")]
    NotStarted,
    /// The node's log or state is damaged: it neither votes nor answers.
    #[error("the node is quarantined")]
    Quarantined,
    #[error("the node belongs to another cluster or has another id")]
    Foreign,
    /// The caller was started on an old copy of its data directory, or is a member that was *given up* (excluded from
    /// the cluster for good).
    #[error("the calling node runs on an old copy of its data directory, or was excluded from the cluster")]
    StaleGeneration,
    /// The node cannot do this now, for example because it is over a limit. A later attempt may succeed.
    #[error("the node is busy")]
    Busy,
    #[error("the node cannot be reached")]
    Unreachable,
    /// The call may have taken effect.
    #[error("the answer was lost: the call may have taken effect")]
    Unknown,
    #[error("rows are damaged")]
    Corrupt,
    #[error("the message is invalid")]
    Invalid,
}

record_enum! {
    /// Number of an error; never reused.
    pub enum ErrorNumber {
        /// An error that this build does not know.
        1 => Unknown,
        2 => NotLeader,
        3 => NotMember,
        4 => NotStarted,
        5 => Quarantined,
        6 => Foreign,
        /// An old copy of a directory, or a member that was given up.
        7 => StaleGeneration,
        8 => Busy,
        9 => Unreachable,
        10 => Corrupt,
        11 => Invalid,
    }
}

record! {
    /// An error on the wire.
    #[derive(Eq)]
    pub struct ServiceErrorRecord {
        1 => pub number: ErrorNumber,
        /// The member that is believed to be the leader.
        2 => pub hint: Option<NodeId>,
        /// Refines `NotLeader`: the member is saving its vote in an election.
        3 => pub is_electing: bool,
    }
}

impl ServiceError {
    fn number(&self) -> ErrorNumber {
        match self {
            Self::NotLeader { .. } | Self::Electing => ErrorNumber::NotLeader,
            Self::NotMember => ErrorNumber::NotMember,
            Self::NotStarted => ErrorNumber::NotStarted,
            Self::Quarantined => ErrorNumber::Quarantined,
            Self::Foreign => ErrorNumber::Foreign,
            Self::StaleGeneration => ErrorNumber::StaleGeneration,
            Self::Busy => ErrorNumber::Busy,
            Self::Unreachable => ErrorNumber::Unreachable,
            Self::Unknown => ErrorNumber::Unknown,
            Self::Corrupt => ErrorNumber::Corrupt,
            Self::Invalid => ErrorNumber::Invalid,
        }
    }

    fn of_record(record: ServiceErrorRecord) -> Self {
        match record.number {
            ErrorNumber::NotLeader if record.is_electing => Self::Electing,
            ErrorNumber::NotLeader => Self::NotLeader { hint: record.hint },
            ErrorNumber::NotMember => Self::NotMember,
            ErrorNumber::NotStarted => Self::NotStarted,
            ErrorNumber::Quarantined => Self::Quarantined,
            ErrorNumber::Foreign => Self::Foreign,
            ErrorNumber::StaleGeneration => Self::StaleGeneration,
            ErrorNumber::Busy => Self::Busy,
            ErrorNumber::Unreachable => Self::Unreachable,
            ErrorNumber::Unknown => Self::Unknown,
            ErrorNumber::Corrupt => Self::Corrupt,
            ErrorNumber::Invalid => Self::Invalid,
        }
    }
}

impl HasKind for ServiceError {
    fn kind(&self) -> ErrorKind {
        match self {
            Self::NotLeader { .. } | Self::NotMember | Self::NotStarted | Self::Quarantined | Self::Unreachable => {
                ErrorKind::Unavailable
            }
            Self::Foreign | Self::StaleGeneration => ErrorKind::Denied,
            Self::Busy | Self::Electing => ErrorKind::Busy,
            Self::Unknown => ErrorKind::Unknown,
            Self::Corrupt => ErrorKind::Corrupt,
            Self::Invalid => ErrorKind::Invalid,
        }
    }
}

impl From<&ServiceError> for Failure {
    fn from(error: &ServiceError) -> Self {
        let hint = match error {
            ServiceError::NotLeader { hint } => *hint,
            _ => None,
        };
        let is_electing = *error == ServiceError::Electing;
        let record = ServiceErrorRecord { number: error.number(), hint, is_electing, ..ServiceErrorRecord::default() };
        Self { kind: error.kind(), detail: record.encode(), text: error.to_string() }
    }
}

impl From<CallError> for ServiceError {
    fn from(error: CallError) -> Self {
        match error {
            CallError::Failed(failure) if failure.detail.is_empty() => Self::of_kind(failure.kind),
            CallError::Failed(failure) => {
                ServiceErrorRecord::decode(failure.detail).map_or(Self::Unknown, Self::of_record)
            }
            CallError::Unreachable { .. } => Self::Unreachable,
            CallError::Lost { .. } | CallError::Deadline { .. } => Self::Unknown,
        }
    }
}

impl ServiceError {
    /// Translates an error of the RPC layer, which has only a kind.
    fn of_kind(kind: ErrorKind) -> Self {
        match kind {
            ErrorKind::Busy => Self::Busy,
            ErrorKind::Unavailable | ErrorKind::Denied => Self::Unreachable,
            ErrorKind::Invalid => Self::Invalid,
            ErrorKind::Corrupt => Self::Corrupt,
            ErrorKind::NotFound => Self::NotMember,
            ErrorKind::Conflict | ErrorKind::Unknown | ErrorKind::Bug => Self::Unknown,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{CallError, ErrorKind, Failure, NodeId, ServiceError};

    #[test]
    fn errors_survive_the_wire() {
        let all = [
            ServiceError::NotLeader { hint: Some(NodeId(3)) },
            ServiceError::NotLeader { hint: None },
            ServiceError::Electing,
            ServiceError::NotMember,
            ServiceError::NotStarted,
            ServiceError::Quarantined,
            ServiceError::Foreign,
            ServiceError::StaleGeneration,
            ServiceError::Busy,
            ServiceError::Unreachable,
            ServiceError::Unknown,
            ServiceError::Corrupt,
            ServiceError::Invalid,
        ];
        for error in all {
            assert_eq!(ServiceError::from(CallError::Failed(Failure::from(&error))), error);
        }
    }

    #[test]
    fn a_lost_answer_makes_the_outcome_unknown_but_a_refused_connection_does_not() {
        let peer: cairn_types::Address = "localhost:1".parse().unwrap();
        let lost = CallError::Lost { peer: peer.clone(), reason: String::new() };
        assert_eq!(ServiceError::from(lost), ServiceError::Unknown);
        assert_eq!(ServiceError::from(CallError::Deadline { peer: peer.clone() }), ServiceError::Unknown);
        let refused = CallError::Unreachable { peer, reason: String::new() };
        assert_eq!(ServiceError::from(refused), ServiceError::Unreachable);
        let plain = CallError::Failed(Failure::plain(ErrorKind::Busy, "full"));
        assert_eq!(ServiceError::from(plain), ServiceError::Busy);
    }
}
