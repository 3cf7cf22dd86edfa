//! The engine of S3 Select: runs one SQL query over one object in CSV, JSON or Parquet.
//!
//! `sql` parses the query, `input` cuts the object into records, `evaluate` computes expressions, and `output` writes
//! the result. The engine does no I/O: a [`Host`] gives it bytes and memory, and takes the result.
//!
//! # Invariants
//! X2: every query and every file ends in a result or an error. Memory is reserved from the host, and does not grow
//! with the number of records. The work is bounded by the size of the object times the size of the query.

mod error;
mod evaluate;
mod execution;
mod host;
mod input;
pub mod limits;
mod output;
mod sql;
mod value;

use cairn_types::s3::select::{InputFormat, SelectRequest};

pub use error::{Fault, SelectError};
pub use host::{Host, Progress};

use execution::Execution;
use host::Job;
use limits::{QUERY_BYTES, SYNTAX_BYTES_PER_TOKEN};

/// Runs a query to its end. The host has granted [`QUERY_BYTES`] already.
pub fn run(request: &SelectRequest, host: &dyn Host, progress: &Progress) -> Result<(), SelectError> {
    let job = Job::new(host, progress);
    let syntax_bytes = sql::count_tokens(&request.expression)? * SYNTAX_BYTES_PER_TOKEN + 4 * request.expression.len();
    // The other half is for usual queries and records, which so never ask the host for more.
    let _room = job.room(QUERY_BYTES / 2 + syntax_bytes)?;
    let query = sql::parse(&request.expression)?;
    let is_json = matches!(request.input, InputFormat::JsonDocument | InputFormat::JsonLines);
    if !is_json && !matches!(query.source[..], [] | [sql::Step::Elements]) {
        return Err(Fault::Syntax.because("A path after S3Object needs an object in JSON."));
    }
    let mut execution = Execution::new(&job, &query, request)?;
    input::scan(&job, request, &mut execution)?;
    execution.finish()
}

#[cfg(test)]
mod tests;
