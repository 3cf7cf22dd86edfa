//! `cairn admin status`

use anyhow::{Result, bail};

use super::problems::problems;
use super::show::OutputFormat;
use super::signed_client::SignedClient;
use super::status::StatusPage;
use super::text::text;

/// Prints the status of the cluster, and returns it.
pub(super) fn status(client: &SignedClient, output: OutputFormat) -> Result<StatusPage> {
    let page = status_page(client)?;
    output.print(&page, text)?;
    Ok(page)
}

/// Fails if an operator must act. The error lists all the reasons.
pub(crate) fn check(page: &StatusPage) -> Result<()> {
    let found: Vec<String> = problems(page).into_iter().map(|problem| problem.text).collect();
    if found.is_empty() {
        return Ok(());
    }
    bail!("needs attention: {}", found.join("; "))
}

/// Returns the status of the cluster.
pub(super) fn status_page(client: &SignedClient) -> Result<StatusPage> {
    client.page("status")
}
