//! Parses the parameters of an operation, performs the operation, and logs the outcome.

use cairn_model::admin::{AdminError, Administrator, Perform};
use http::StatusCode;

use crate::api::{AdminAnswer, failed, to_json};
use crate::procedures::{Procedure, ProcedureError, ProcessParts};

/// These operations change nothing. The console and waiting commands repeat them so often that they would flood the log.
const POLLED_OPERATIONS: [&str; 3] = ["activity/show", "migration/status", "trace/read"];

/// A request for an operation, from a sender who has the right to it.
///
/// The generic methods are compiled once for each operation, so they leave the logging to the others.
pub(crate) struct Call<'a> {
    /// The operation's name in the log: `NOUN/VERB`.
    pub(crate) name: &'a str,
    pub(crate) by: &'a Administrator,
    pub(crate) parts: &'a ProcessParts,
    pub(crate) body: &'a [u8],
}

impl Call<'_> {
    pub(crate) async fn perform<O: Perform>(self) -> AdminAnswer {
        let operation: O = match serde_json::from_slice(self.body) {
            Ok(operation) => operation,
            Err(error) => return self.refused("", &AdminError::Malformed(error)),
        };
        let about = operation.about();
        match operation.perform(self.by).await {
            Ok(answer) => {
                let (created_key, body) = (O::created_key(&answer), to_json(&answer));
                self.confirm(&about, created_key, body).await
            }
            Err(error) => self.refused(&about, &error),
        }
    }

    /// An account that exists in two regions can be changed only in one of them, its *home*. A failover moves the home
    /// to the other region. If a failover began during this operation, the change could be lost. `confirm_home` then
    /// returns an error.
    async fn confirm(&self, about: &str, created_key: Option<&str>, body: Vec<u8>) -> AdminAnswer {
        match self.by.confirm_home().await {
            Ok(()) => self.done(about, created_key, body),
            Err(error) => self.refused(about, &error),
        }
    }

    pub(crate) async fn run_procedure<P: Procedure>(self) -> AdminAnswer {
        let about = if P::HAS_SECRET { "a secret".into() } else { String::from_utf8_lossy(self.body) };
        self.procedure_begins(&about);
        let outcome = match P::parse(self.body) {
            Ok(procedure) => procedure.run(self.parts).await,
            // The parser's message may quote the body.
            Err(_) if P::HAS_SECRET => Err(ProcedureError::invalid("the request is not valid")),
            Err(error) => Err(ProcedureError::invalid(format!("the request is not valid: {error}"))),
        };
        match outcome {
            // The answer of a procedure has its fields in alphabetical order, which `json!` gives them.
            Ok(answer) => self.done(&about, None, to_json(&serde_json::json!(answer))),
            Err(error) => self.procedure_failed(&about, &error),
        }
    }

    fn done(&self, about: &str, created_key: Option<&str>, body: Vec<u8>) -> AdminAnswer {
        let (operation, credential) = (self.name, &self.by.credential);
        if POLLED_OPERATIONS.contains(&operation) {
            tracing::debug!(operation, about, credential, "administrative operation done");
        } else {
            tracing::info!(operation, about, created_key, credential, "administrative operation done");
        }
        AdminAnswer { status: StatusCode::OK, body }
    }

    fn refused(&self, about: &str, error: &AdminError) -> AdminAnswer {
        let (operation, credential) = (self.name, &self.by.credential);
        tracing::info!(operation, about, credential, error = error.to_string(), "administrative operation refused");
        failed(error)
    }

    fn procedure_begins(&self, about: &str) {
        let (operation, credential) = (self.name, &self.by.credential);
        if !POLLED_OPERATIONS.contains(&operation) {
            tracing::info!(operation, about, credential, "administrative operation begins");
        }
    }

    fn procedure_failed(&self, about: &str, error: &ProcedureError) -> AdminAnswer {
        let (operation, credential) = (self.name, &self.by.credential);
        tracing::info!(operation, about, credential, error = error.to_string(), "administrative operation failed");
        error.answer()
    }
}
