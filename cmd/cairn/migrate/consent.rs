//! Asks the operator before a step that cannot be undone.

use std::io::IsTerminal as _;

use anyhow::Result;
use cairn_text::output::printable_lines;
use clap::{Arg, ArgMatches};

use super::flag;
use crate::admin::arguments::ask_for;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Consent {
    /// The command has `--yes`.
    Given,
    AtTerminal,
    /// A script runs the command without `--yes`.
    Absent,
}

pub(super) fn argument(help: &'static str) -> Arg {
    flag("yes", help)
}

/// Returns whether a person sees a question, and can answer it.
pub(super) fn has_terminal() -> bool {
    std::io::stdin().is_terminal() && std::io::stderr().is_terminal()
}

impl Consent {
    pub(super) fn of(matches: &ArgMatches) -> Self {
        match matches.get_flag("yes") {
            true => Self::Given,
            false if has_terminal() => Self::AtTerminal,
            false => Self::Absent,
        }
    }

    /// Lists the `effects`, and asks at a terminal. A script goes on. `purpose` completes the question.
    pub(super) fn confirm(self, effects: &str, purpose: &str) -> Result<()> {
        if effects.is_empty() || self == Self::Absent {
            return Ok(());
        }
        eprint!("This cannot be undone:\n{}", printable_lines(effects));
        if self == Self::AtTerminal { ask_for("yes", purpose) } else { Ok(()) }
    }
}
