//! The commands of `cairn admin disk`.

use anyhow::Result;
use cairn_admin::disk::{AddDisk, AdmitDisk, DiskAdded, DrainDisk, LabelDisks, RemoveDisk, ReplaceDisk};
use cairn_admin_listener::DiskSummary;
use cairn_placement::disks_text;
use cairn_text::output::{OutputFormat, gib, table};
use cairn_types::size_text;
use clap::builder::NonEmptyStringValueParser;
use clap::{Arg, ArgAction, ArgMatches, Command, value_parser};

use super::arguments::{api_command, lose_argument, narrower_argument, required};
use super::heal;
use super::signed_client::SignedClient;

pub(super) fn command() -> Command {
    let disk = || {
        let disk = Arg::new("disk").value_name("DISK").required(true).value_parser(value_parser!(u64));
        disk.help("number of the disk in `cairn admin disk list`")
    };
    let of_disk = |name, about| api_command(name, about).arg(disk());
    let remove = "Gives up a disk that is missing, or was drained. Its directory can then be used for a new disk";
    let node = Arg::new("node").value_name("NODE").required(true).value_parser(value_parser!(u64));
    let add = api_command("add", "Adds an empty directory as a new disk, without a restart")
        .arg(node.help("number of the node in `cairn admin disk list`"))
        .arg(Arg::new("directory").value_name("DIR").required(true).help("full path on that node"));
    let unmounted = Arg::new("unmounted").long("unmounted").action(ArgAction::SetTrue);
    let unmounted = unmounted.help("use the directory although no device is mounted on it");
    let replace = of_disk("replace", "Gives up a disk, and uses the empty directory at its path as a new disk")
        .arg(unmounted.clone())
        .arg(lose_argument());
    let drain = of_disk("drain", "Moves the data of a disk to other disks, so that it can be removed");
    let label = Arg::new("label").value_name("LABEL").required(true).value_parser(NonEmptyStringValueParser::new());
    let label =
        api_command("label", "Reserves disks for the classes that are mapped to a label. Other data moves away")
            .arg(label.help("a name of your choice, such as hdd"));
    let unlabel = api_command("unlabel", "Returns labelled disks to the default pool");
    Command::new("disk")
        .about("Manages the disks of the cluster")
        .subcommand_required(true)
        .subcommand(api_command("list", "Lists all disks, and how full they are"))
        .subcommands([add.arg(unmounted), replace, drain.arg(narrower_argument())])
        .subcommands([label, unlabel].map(|command| command.args([disk().num_args(1..), narrower_argument()])))
        .subcommand(of_disk("admit", "Tests a disk that is fenced, removed or being drained, and uses it again"))
        .subcommand(of_disk("remove", remove).arg(lose_argument()))
}

/// Prints all disks that were not removed.
pub(super) fn list(client: &SignedClient, output: OutputFormat) -> Result<()> {
    let mut disks = heal::page(client)?.disks;
    disks.retain(|disk| disk.state != "removed");
    output.print(&disks, |disks| {
        let row = |disk: &DiskSummary| {
            [
                disk.disk.to_string(),
                disk.node.to_string(),
                disk.directory.clone(),
                gib(disk.capacity_bytes),
                gib(disk.used_bytes),
                disk.free_bytes.map_or_else(|| "-".to_owned(), gib),
                state(disk),
            ]
        };
        if disks.iter().all(|disk| disk.label.is_empty()) {
            return table(
                ["DISK", "NODE", "DIRECTORY", "GIB", "USED", "FREE", "STATE"],
                &disks.iter().map(row).collect::<Vec<_>>(),
            );
        }
        let rows = disks.iter().map(|disk| {
            let [number, node, directory, size, used, free, state] = row(disk);
            let label = if disk.label.is_empty() { "-" } else { &disk.label };
            [number, node, directory, size, used, free, label.to_owned(), state]
        });
        table(["DISK", "NODE", "DIRECTORY", "GIB", "USED", "FREE", "LABEL", "STATE"], &rows.collect::<Vec<_>>())
    })
}

/// Returns the text for the column STATE. A `fenced` disk has failed a write or a sync, and now only serves reads.
fn state(disk: &DiskSummary) -> String {
    // A disk is empty when no placement group uses it, and no other disk is still taking over its data.
    let is_empty = disk.places == 0 && disk.successors == 0;
    match (disk.missing_minutes, disk.state.as_str()) {
        (Some(minutes), _) => format!("missing for {minutes} min"),
        (None, "draining") if is_empty && disk.holds_metadata => "draining: it still holds metadata".to_owned(),
        (None, "draining") if is_empty && disk.awaits_restore => "draining: it waits for finish-restore".to_owned(),
        (None, "draining") if is_empty => "drained: it can be removed".to_owned(),
        (None, "draining") => "draining".to_owned(),
        (None, "fenced") => "fenced".to_owned(),
        (None, _) if disk.foreign_places > 0 => "hands over the data of its former pool".to_owned(),
        (None, _) if disk.places_not_whole > 0 => format!("gets {}", size_text(disk.left_bytes)),
        (None, "active") if !disk.takes_writes => "takes no writes".to_owned(),
        (None, state) => state.to_owned(),
    }
}

pub(super) fn run(client: &SignedClient, output: OutputFormat, verb: &str, matches: &ArgMatches) -> Result<()> {
    let number = |name| *matches.get_one::<u64>(name).expect("the argument is required or has a default");
    let name = |new: &DiskAdded| format!("disk {} ({}, {})", new.disk, new.node_name, new.directory);
    if verb == "add" {
        let add = AddDisk {
            node: number("node"),
            directory: required(matches, "directory").to_owned(),
            unmounted: matches.get_flag("unmounted"),
        };
        return output.print(&client.call(&add)?, |new| {
            format!(
                "{} is in use, and gets its share of the data in the background\nnow add the directory to `data` in \
                 the configuration: until then, only the other disks know where it is\n",
                name(new)
            )
        });
    }
    if matches!(verb, "label" | "unlabel") {
        let label = if verb == "label" { required(matches, "label") } else { "" };
        let disks = matches.get_many("disk").into_iter().flatten().copied().collect();
        let request = LabelDisks { disks, label: label.to_owned(), narrower: matches.get_flag("narrower") };
        return output.print(&client.call(&request)?, |_| {
            format!("these are now {}: `cairn admin disk list` shows which still hand over data\n", disks_text(label))
        });
    }
    let disk = number("disk");
    match verb {
        "replace" => {
            let replace = ReplaceDisk { disk, unmounted: matches.get_flag("unmounted"), lose: number("lose") };
            output.print(&client.call(&replace)?, |replaced| {
                let left = match replaced.left_bytes {
                    Some(bytes) => format!("{} left to rebuild", size_text(bytes)),
                    None => "rebuilding has not begun: see `cairn admin heal status`".to_owned(),
                };
                format!("{} replaces disk {disk}; {left}\n", name(&replaced.new))
            })
        }
        "drain" => output.print(&client.call(&DrainDisk { disk, narrower: matches.get_flag("narrower") })?, |_| {
            format!("disk {disk} is being drained: `cairn admin disk list` says when it can be removed\n")
        }),
        "admit" => output.print(&client.call(&AdmitDisk { disk })?, |_| format!("disk {disk} is used again\n")),
        "remove" => output.print(&client.call(&RemoveDisk { disk, lose: number("lose") })?, |_| {
            format!("disk {disk} is removed and can be pulled\n")
        }),
        other => unreachable!("clap knows no admin disk {other}"),
    }
}

#[cfg(test)]
mod tests {
    use super::{DiskSummary, state};

    fn disk(state: &str, places: u64) -> DiskSummary {
        DiskSummary {
            disk: 4,
            node: 2,
            node_name: "storage-2".into(),
            directory: "/mnt/disk4".into(),
            state: state.into(),
            missing_minutes: None,
            takes_writes: true,
            capacity_bytes: 0,
            used_bytes: 0,
            free_bytes: None,
            places,
            places_not_whole: 0,
            left_bytes: 0,
            successors: 0,
            unchecked: false,
            holds_metadata: false,
            awaits_restore: false,
            label: String::new(),
            foreign_places: 0,
        }
    }

    #[test]
    fn a_drained_disk_can_be_removed_when_no_other_disk_reads_from_it() {
        assert_eq!(state(&disk("draining", 3)), "draining");
        assert_eq!(state(&DiskSummary { successors: 1, ..disk("draining", 0) }), "draining");
        assert_eq!(state(&disk("draining", 0)), "drained: it can be removed");
        assert!(state(&DiskSummary { holds_metadata: true, ..disk("draining", 0) }).starts_with("draining"));
        assert!(state(&DiskSummary { awaits_restore: true, ..disk("draining", 0) }).starts_with("draining"));
        assert_eq!(state(&DiskSummary { missing_minutes: Some(5), ..disk("active", 3) }), "missing for 5 min");
        assert_eq!(state(&disk("active", 3)), "active");
        assert_eq!(state(&DiskSummary { places_not_whole: 1, ..disk("fenced", 3) }), "fenced");
    }
}
