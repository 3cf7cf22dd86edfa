//! Finds minor mistakes in a process's configuration and environment. They cause a warning, but the process still starts.

use std::path::Path;

use cairn_fragments::limits::SEGMENT_BYTES_DEFAULT_MIN;
use cairn_types::MIB;

use super::budget::MEMORY_BYTES_MIN;
use super::key::{Key, Role};
use super::keys::keys_of;
use super::resolve::{Resolved, Source, distance};
use super::{budget, value};

/// An environment variable counts as a misspelt configuration key if it differs from the key's variable by at most this
/// many letters. The limit is low because many valid `CAIRN_*` variables are not keys: Kubernetes sets
/// `CAIRN_METADATA_PORT`, and `cairn admin` reads `CAIRN_ADMIN_SECRET_KEY`.
const WRONG_LETTERS_MAX: usize = 2;

const PREFIX: &str = "CAIRN_";

/// Returns the warnings that a role logs at its start, and that `cairn config check` prints.
pub fn warnings(role: Role, resolved: &Resolved) -> Vec<String> {
    let keys = keys_of(role).filter_map(|key| outdated_use(key, resolved.with_source(key.name)?.1));
    let variables = std::env::vars_os().filter_map(|(name, _)| misspelt_variable(name.to_str()?));
    let memory = too_little_memory(budget::available_bytes(Path::new("/")));
    keys.chain(small_segments(resolved)).chain(variables).chain(memory).collect()
}

/// Returns a warning if the key has a successor, or if a secret was given as a flag.
fn outdated_use(key: &Key, source: Source) -> Option<String> {
    let name = key.name;
    if key.secret && source == Source::Flag {
        return Some(format!(
            "--{name}: other users of this machine can see this secret in the list of processes. Use --{name}-file or \
             the variable {} instead",
            key.variable()
        ));
    }
    Some(format!("{name}: this key of an earlier release still works. Use {} instead", key.successor?))
}

fn small_segments(resolved: &Resolved) -> Option<String> {
    let bytes = value::size(resolved.one("segment-size")?, 0, SEGMENT_BYTES_DEFAULT_MIN - 1).ok()?;
    let (given, used) = (value::size_text(bytes), value::size_text(SEGMENT_BYTES_DEFAULT_MIN));
    Some(format!("segment-size: {given} acts as {used}, because a segment must hold the largest fragment"))
}

/// Returns a warning if `name` looks like a misspelling of the environment variable of a configuration key. The keys of
/// all roles are considered, because several processes may share one environment.
pub fn misspelt_variable(name: &str) -> Option<String> {
    let upper_case = name.starts_with(PREFIX).then(|| name.to_uppercase())?;
    let known = Role::ALL.into_iter().flat_map(keys_of).map(Key::variable);
    let (wrong_letters, meant) = known.map(|known| (distance(&upper_case, &known), known)).min()?;
    // A short key allows fewer wrong letters. Otherwise `CAIRN_HOME` would count as a misspelt `CAIRN_ZONE`.
    let is_close = wrong_letters <= WRONG_LETTERS_MAX.min((meant.len() - PREFIX.len()) / 3);
    (is_close && name != meant).then(|| format!("the variable {name} is unknown and ignored; did you mean {meant}?"))
}

fn too_little_memory(available_bytes: u64) -> Option<String> {
    (available_bytes < MEMORY_BYTES_MIN).then(|| {
        format!(
            "this process may use only {}MiB of memory, but needs at least {}MiB. The system may kill it under load: \
             raise the memory limit of its container or systemd unit",
            available_bytes / MIB,
            MEMORY_BYTES_MIN / MIB
        )
    })
}

#[cfg(test)]
mod tests {
    use super::{MIB, misspelt_variable, too_little_memory};

    #[test]
    fn a_misspelt_variable_gets_a_suggestion() {
        for (name, meant) in [
            ("CAIRN_ACESS_LOG", "CAIRN_ACCESS_LOG"),
            ("CAIRN_ENCRYPT_AL", "CAIRN_ENCRYPT_ALL"),
            ("CAIRN_LISTNE", "CAIRN_LISTEN"),
            ("CAIRN_zone", "CAIRN_ZONE"),
        ] {
            assert!(misspelt_variable(name).unwrap().ends_with(&format!("did you mean {meant}?")));
        }
    }

    #[test]
    fn a_memory_limit_below_the_smallest_budget_gets_a_warning() {
        assert!(too_little_memory(100 * MIB).unwrap().contains("only 100MiB of memory, but needs at least 256MiB"));
        assert_eq!(too_little_memory(256 * MIB), None);
    }
}
