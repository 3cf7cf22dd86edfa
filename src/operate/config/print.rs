//! Prints the values that a role would run with, as a configuration file. A comment names the source of each value.

use std::fmt::Write;

use super::budget::MEMORY_BYTES_MIN;
use super::key::{Count, Role};
use super::keys::keys_of;
use super::resolve::{Resolved, Source};
use super::typed::memory_budget;
use super::value;

/// Returns the text of the file; secrets are redacted.
pub fn print(role: Role, resolved: &Resolved) -> String {
    let mut page = format!("# cairn {}\n", role.name());
    let budget = memory_budget(role, resolved);
    if let Some(Err(fault)) = resolved.one("memory").map(|text| value::size(text, MEMORY_BYTES_MIN, u64::MAX)) {
        writeln!(
            page,
            "# The process will not start. memory: {fault}\n# The parts below are computed without that key."
        )
        .expect("writing to a String cannot fail");
    }
    for key in keys_of(role) {
        let Some((values, source)) = resolved.with_source(key.name) else {
            if key.successor.is_some() {
                continue;
            }
            let computed = budget.value_of(key.name).map(|value| format!(": here it is {value}")).unwrap_or_default();
            writeln!(page, "# {} is not set{computed}", key.name).expect("writing to a String cannot fail");
            continue;
        };
        let shown = match (key.secret, key.count, values) {
            (true, ..) => "\"(redacted)\"".to_owned(),
            (false, Count::One, [one]) => format!("{one:?}"),
            // Print even a one-item list as an array. A plain string would be split at its commas when it is read back.
            (false, _, many) => format!("{many:?}"),
        };
        let source = match source {
            Source::Flag => "flag",
            Source::Environment => "environment",
            Source::File => "file",
            Source::Default => "default",
        };
        writeln!(page, "{} = {shown}  # {source}", key.name).expect("writing to a String cannot fail");
    }
    page
}
