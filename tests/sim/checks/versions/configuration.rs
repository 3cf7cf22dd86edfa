//! Checks invariant E5: an acknowledged change of versioning applies to every later write. While versioning is on, a
//! new version gets its own id. While versioning is suspended, the new version gets the id `null`.

use crate::workload::versions::{FAMILIES, Switch, VersionEntry, VersionName, VersionOutcome, Versioning};

use super::created_version;

/// One bucket has its versioning switched on and off during the run. Checks every version created in that bucket.
pub(super) fn the_acknowledged_configuration_governs(
    entries: &[VersionEntry],
    switches: &[Switch],
) -> Result<(), String> {
    let switched = entries.iter().filter(|entry| FAMILIES[entry.family].versioning == Versioning::Switched);
    for entry in switched {
        let Some((_, name)) = created_version(entry) else { continue };
        let is_on = *name != VersionName::Null;
        if !may_be(switches, entry, is_on) {
            let is_on = if is_on { "on" } else { "suspended" };
            return Err(format!("{:?} at {:?} found versioning {is_on}", entry.act, entry.began));
        }
    }
    Ok(())
}

/// Returns whether versioning could have been in the state `is_on` when the operation `entry` took effect. A
/// switch is a request to enable or suspend versioning. Three kinds of switch could have set that state: the last one
/// that was acknowledged before the operation, a concurrent one, or an earlier one whose outcome is unknown.
fn may_be(switches: &[Switch], entry: &VersionEntry, is_on: bool) -> bool {
    let may_govern = |switch: &&Switch| {
        switch.outcome != VersionOutcome::Refused
            && switch.began <= entry.ended
            && (switch.ended >= entry.began || switch.outcome == VersionOutcome::Unknown)
    };
    let before = switches.iter().filter(|switch| switch.outcome == VersionOutcome::Done && switch.ended < entry.began);
    let last = before.max_by_key(|switch| switch.ended);
    switches.iter().filter(may_govern).chain(last).any(|switch| switch.is_on == is_on)
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::super::tests::{SWITCHED, write};
    use super::*;

    fn switch(is_on: bool, outcome: VersionOutcome, second: u64) -> Switch {
        let began = Duration::from_secs(second);
        Switch { is_on, outcome, began, ended: began + Duration::from_millis(500) }
    }

    #[test]
    fn a_write_under_the_old_configuration_is_found() {
        let switches = [switch(true, VersionOutcome::Done, 1), switch(false, VersionOutcome::Done, 3)];
        let wrote =
            |name, second| the_acknowledged_configuration_governs(&[write(SWITCHED, ("one", name), second)], &switches);
        assert!(wrote("1", 2).is_ok() && wrote("null", 2).is_err());
        assert!(wrote("1", 3).is_ok() && wrote("null", 3).is_ok(), "during the change both are right");
        assert!(wrote("1", 4).is_err() && wrote("null", 4).is_ok());
    }

    #[test]
    fn an_unanswered_versioning_change_may_take_effect_later() {
        let switches = [switch(true, VersionOutcome::Done, 1), switch(false, VersionOutcome::Unknown, 3)];
        for name in ["1", "null"] {
            let wrote = [write(SWITCHED, ("one", name), 9)];
            assert!(the_acknowledged_configuration_governs(&wrote, &switches).is_ok());
        }
    }
}
