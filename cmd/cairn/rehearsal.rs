//! The flags that make a rehearsal. They are no settings: a file or an environment that a copy shares with its original
//! must not be able to mark the original.

use cairn_node::Rehearsal;
use clap::{Arg, ArgAction, ArgMatches};

pub(crate) fn flag() -> Arg {
    Arg::new("rehearsal").long("rehearsal").action(ArgAction::SetTrue).help(
        "only for a COPY of the directories: cut all links, and all changes to tiers, remotes, sources, event targets \
         and outside backups. This cannot be undone",
    )
}

pub(crate) fn cloned_machine_flag() -> Arg {
    Arg::new("cloned-machine")
        .long("cloned-machine")
        .action(ArgAction::SetTrue)
        .requires("rehearsal")
        .help("confirm that the directories are a copy, although they have the paths of the real server")
}

/// Returns `None` also for a command that lacks the flags.
pub(crate) fn ordered(matches: &ArgMatches) -> Option<Rehearsal> {
    let is_set = |name| matches!(matches.try_get_one::<bool>(name), Ok(Some(true)));
    let place = if is_set("cloned-machine") { Rehearsal::ClonedMachine } else { Rehearsal::OtherPaths };
    is_set("rehearsal").then_some(place)
}
