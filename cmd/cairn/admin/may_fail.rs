//! The lines of `cairn admin status` that say how many disks, nodes and zones may fail.

use std::fmt::{self, Write as _};

use cairn_admin_listener::{MarginLine, MayFail, ToleranceLine};

type Choice = fn(&ToleranceLine) -> &MarginLine;

const NUMBERS: [(&str, Choice); 2] =
    [("without loss of data", |line| &line.without_loss), ("without a pause", |line| &line.without_pause)];

/// Writes all numbers, and the advice for disks.
pub(super) fn summary(may_fail: Option<&MayFail>, to: &mut String) -> fmt::Result {
    let Some(may_fail) = may_fail else { return writeln!(to, "may fail: unknown") };
    for (title, choose) in NUMBERS {
        let counts = may_fail.lines().map(|(noun, line)| match choose(line).count {
            1 => format!("1 {noun}"),
            count => format!("{count} {noun}s"),
        });
        writeln!(to, "may fail {title}: {}", counts.join(", "))?;
        let MarginLine { weakest, remedy, .. } = choose(&may_fail.disks);
        writeln!(to, "  weakest part: {weakest}. To survive more disks, {remedy}")?;
    }
    Ok(())
}

/// Writes the advice for nodes and zones.
pub(super) fn details(may_fail: &MayFail, to: &mut String) -> fmt::Result {
    for (noun, line) in [("nodes", &may_fail.nodes), ("zones", &may_fail.zones)] {
        for (title, choose) in NUMBERS {
            let MarginLine { weakest, remedy, .. } = choose(line);
            writeln!(to, "weakest part for {noun} {title}: {weakest}. To survive more, {remedy}")?;
        }
    }
    Ok(())
}
