//! The error of a procedure, and how clients see it.

use std::error::Error;
use std::fmt::Display;

use cairn_model::admin::AdminFailure;
use cairn_types::{ErrorKind, HasKind};
use http::StatusCode;

use crate::api::{AdminAnswer, to_json};

/// `?` converts only errors that know their kind, so no failure gets its status by default.
#[derive(Debug, thiserror::Error)]
#[error("{message}")]
pub struct ProcedureError {
    /// `None` if the request needs a format that the cluster has not reached.
    kind: Option<ErrorKind>,
    /// The whole chain of causes.
    message: String,
}

impl ProcedureError {
    pub fn new(kind: ErrorKind, message: impl Display) -> Self {
        Self { kind: Some(kind), message: format!("{message:#}") }
    }

    /// Returns the error for a request that is wrong in any state of the cluster.
    pub fn invalid(message: impl Display) -> Self {
        Self::new(ErrorKind::Invalid, message)
    }

    /// Returns the error for a request that the present state of the cluster forbids.
    pub fn conflict(message: impl Display) -> Self {
        Self::new(ErrorKind::Conflict, message)
    }

    /// Returns the error for a request that has to wait until an upgrade is finished.
    pub fn unfinished_upgrade(message: impl Display) -> Self {
        Self { kind: None, message: message.to_string() }
    }

    /// Puts the description of the failed step in front of the message.
    pub fn context(self, step: impl Display) -> Self {
        Self { kind: self.kind, message: format!("{step}: {self}") }
    }

    pub(crate) fn answer(&self) -> AdminAnswer {
        let (status, code) = match self.kind {
            None => (StatusCode::NOT_IMPLEMENTED, "NotImplemented"),
            Some(ErrorKind::Invalid) => (StatusCode::BAD_REQUEST, "MalformedRequest"),
            Some(ErrorKind::NotFound) => (StatusCode::NOT_FOUND, "NoSuchEntity"),
            // `Denied` comes from another node. A 403 would wrongly blame the administrator's credentials.
            Some(ErrorKind::Conflict | ErrorKind::Denied) => (StatusCode::CONFLICT, "Refused"),
            Some(ErrorKind::Busy | ErrorKind::Unavailable | ErrorKind::Unknown) => {
                (StatusCode::SERVICE_UNAVAILABLE, "Unavailable")
            }
            Some(ErrorKind::Corrupt | ErrorKind::Bug) => (StatusCode::INTERNAL_SERVER_ERROR, "InternalError"),
        };
        AdminAnswer { status, body: to_json(&AdminFailure { code: code.to_owned(), message: self.message.clone() }) }
    }
}

impl<E: Error + HasKind + Send + Sync + 'static> From<E> for ProcedureError {
    fn from(error: E) -> Self {
        Self::new(error.kind(), anyhow::Error::new(error))
    }
}

#[cfg(test)]
mod tests {
    use cairn_metadata::{MemberError, MetadataError, ServiceError};
    use cairn_repair::CollectError;
    use cairn_types::{NodeId, ShardId};

    use super::{AdminFailure, ProcedureError};

    #[test]
    fn the_cause_decides_status_and_code() {
        let shard = ShardId::ROOT;
        let cases: [(ProcedureError, u16, &str); 6] = [
            (CollectError::UnfinishedRestore.into(), 409, "Refused"),
            (MemberError::LastVoters { shard }.into(), 409, "Refused"),
            (MemberError::Join { node: NodeId(4), source: ServiceError::Foreign }.into(), 409, "Refused"),
            (MemberError::Unfinished { node: NodeId(4), shard }.into(), 503, "Unavailable"),
            (CollectError::Maps(MetadataError::Unknown { shard }).into(), 503, "Unavailable"),
            (CollectError::Maps(MetadataError::Corrupt { shard }).into(), 500, "InternalError"),
        ];
        for (error, status, code) in cases {
            let answer = error.context("a step").answer();
            let failure: AdminFailure = serde_json::from_slice(&answer.body).unwrap();
            assert_eq!((answer.status.as_u16(), &failure.code[..]), (status, code), "{failure:?}");
        }
    }

    #[test]
    fn the_message_names_every_cause() {
        let error = ProcedureError::from(MemberError::Join { node: NodeId(4), source: ServiceError::Busy });
        assert_eq!(
            error.context("cannot add").to_string(),
            "cannot add: metadata node n4 did not join: the node is busy"
        );
    }
}
