//! `cairn admin heal status`: shows how much data is at risk, and the progress of rebuilding it.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use anyhow::{Result, ensure};
use cairn_admin_listener::{DiskSummary, HealPage, NodeSummary, ShowHealing, StuckLine, Verify};
use cairn_text::output::OutputFormat;
use cairn_types::{MIB, part_text, size_text};
use clap::{Arg, ArgAction, Command};

use super::arguments::api_command;
use super::signed_client::SignedClient;

pub(super) fn command() -> Command {
    let about = "Shows how much data is at risk, and the progress of rebuilding it";
    Command::new("heal")
        .about("Shows the rebuilding of lost data")
        .subcommand_required(true)
        .subcommand(api_command("status", about))
        .subcommand(
            api_command(
                "verify",
                "Checks which fragments the disks really hold. It should print the same counts as `heal status`",
            )
            .arg(
                Arg::new("read")
                    .long("read")
                    .action(ArgAction::SetTrue)
                    .help("also read all data, to find damaged fragments"),
            ),
        )
}

/// Returns the healer's summary.
pub(super) fn page(client: &SignedClient) -> Result<HealPage> {
    client.call(&ShowHealing)
}

pub(super) fn status(client: &SignedClient, output: OutputFormat) -> Result<()> {
    output.print(&page(client)?, text)
}

/// Asks the server to check every blob against the fragments on the disks, and prints the result. With `read`, the
/// disks read all data, in as many steps as that takes.
pub(super) fn verify(client: &SignedClient, output: OutputFormat, read: bool) -> Result<()> {
    let mut verified = client.call(&Verify { read, ..Verify::default() })?;
    while let Some(next) = verified.next.take() {
        verified.add(client.call(&next)?);
    }
    ensure!(verified.read == read, "the server cannot read the data: it runs an older release");
    output.print(&verified, |verified| {
        let mut text =
            format!("{} blobs {} the disks\n", verified.blobs, if read { "read from" } else { "compared with" });
        if verified.disks_down > 0 {
            let _ = writeln!(text, "{} disks did not answer: their fragments count as lost", verified.disks_down);
        }
        if verified.on_tiers > 0 {
            let _ = writeln!(text, "{} versions are on tiers and were not checked", verified.on_tiers);
        }
        if verified.unrecorded > 0 {
            let _ = writeln!(text, "{} lost fragments could not be recorded: run this again", verified.unrecorded);
        }
        text + &numbers(verified.unreadable, &verified.can_lose)
    })
}

/// Names the disks that have not been compared with the others. Returns `None` if there are none.
fn unchecked(page: &HealPage) -> Option<String> {
    let disks: Vec<String> =
        page.disks.iter().filter(|disk| disk.unchecked).map(|disk| disk.disk.to_string()).collect();
    (!disks.is_empty()).then(|| format!("disks are not yet compared with all others: {}", disks.join(", ")))
}

/// Describes a missing disk. Returns `None` if the disk is present or was removed.
fn missing(disk: &DiskSummary) -> Option<String> {
    let minutes = disk.missing_minutes.filter(|_| disk.state != "removed")?;
    let rebuilt = match disk.successors {
        0 if disk.places == 0 => "rebuilt elsewhere".to_owned(),
        0 => "not rebuilt yet".to_owned(),
        1 => "being rebuilt on 1 disk".to_owned(),
        disks => format!("being rebuilt on {disks} disks"),
    };
    Some(format!("disk {} ({}, {}) missing for {minutes} min, {rebuilt}\n", disk.disk, disk.node_name, disk.directory))
}

fn text(page: &HealPage) -> String {
    let mut text: String = page.disks.iter().filter_map(missing).collect();
    text.extend(page.nodes.iter().filter_map(|NodeSummary { node, name, held_minutes, .. }| {
        held_minutes
            .map(|left| format!("node {node} ({name}) is held for {left} min: its disks are not rebuilt elsewhere\n"))
    }));
    text += &blobs(page);
    if let Some(unchecked) = unchecked(page).filter(|_| page.unreadable.is_some()) {
        let _ = writeln!(text, "the number may be higher, because {unchecked}");
    }
    if page.left_bytes > 0 {
        let all = page.rebuilt_bytes + page.left_bytes;
        let rate = page.bytes_per_second / MIB;
        let unknown = || "time left unknown".to_owned();
        let left = page.left_seconds.map_or_else(unknown, |left| format!("{} min left", left / 60));
        let done = part_text(page.rebuilt_bytes, all);
        let _ = writeln!(text, "rebuilt {done} of {} at {rate} MiB/s, {left}", size_text(all));
    }
    text.extend(page.notices.iter().chain(&page.waits).map(|notice| format!("{notice}\n")));
    text.extend(page.stuck.iter().map(|stuck| {
        let StuckLine { bucket, key, version, blob, reason } = stuck;
        let (Some(bucket), Some(key)) = (bucket, key) else {
            return format!("cannot be rebuilt: blob {blob}: {reason}\n");
        };
        let version = version.as_deref().unwrap_or("unknown");
        format!("cannot be rebuilt: bucket {bucket}, key {key:?}, version {version}, blob {blob}: {reason}\n")
    }));
    text
}

/// Describes how many blobs are below full redundancy, or why that number is unknown.
fn blobs(page: &HealPage) -> String {
    let (Some(unreadable), Some(can_lose)) = (page.unreadable, &page.can_lose) else {
        if let Some(unchecked) = unchecked(page).filter(|_| page.silent_shards.is_empty()) {
            return format!("blobs below full redundancy: unknown, because {unchecked}\n");
        }
        if page.silent_shards.is_empty() {
            return "blobs below full redundancy: unknown\n".to_owned();
        }
        let silent: Vec<String> = page.silent_shards.iter().map(ToString::to_string).collect();
        return format!("blobs below full redundancy: unknown, because shards do not answer: {}\n", silent.join(", "));
    };
    let all = unreadable + can_lose.values().sum::<u64>();
    if all == 0 {
        // Print 0 only if no metadata shard is waiting for a new voting member. When operators see 0, they assume that
        // it is safe to take out the next disk.
        let voters = match page.fewest_voters {
            _ if page.awaits_voter => return "not healed yet: a shard of the metadata lacks a voter\n".to_owned(),
            None => return "not known to be healed: the voters of a shard are not counted yet\n".to_owned(),
            Some(fewest @ 3..) if fewest == page.wanted_voters.unwrap_or(3) => format!("{fewest} voters each"),
            Some(fewest) => format!("fewest voters in a shard: {fewest}"),
        };
        // A place on a missing disk has no published blob here, but it may have the blobs of an upload.
        let away = page.disks.iter().filter(|disk| disk.missing_minutes.is_some() || disk.state == "removed");
        let places = match (page.places_not_whole, away.map(|disk| disk.places).sum::<u64>()) {
            (0, 0) => "all places whole".to_owned(),
            (0, places) => format!("{places} places are on missing or removed disks"),
            (places, _) => format!("{places} places are being filled"),
        };
        return format!(
            "blobs below full redundancy: 0 ({places}, {0} of {0} shards answered, {voters})\n",
            page.shards
        );
    }
    numbers(unreadable, can_lose)
}

/// Formats the numbers of blobs below full redundancy. An entry `1 => 500` in `can_lose` means that 500 blobs can each
/// lose one more fragment and stay readable.
fn numbers(unreadable: u64, can_lose: &BTreeMap<u8, u64>) -> String {
    let all = unreadable + can_lose.values().sum::<u64>();
    let mut text = format!("blobs below full redundancy: {all}\n");
    if all > 0 {
        let _ = writeln!(text, "  {:<16} {unreadable:>12}", "unreadable now");
        let _ = writeln!(text, "  {:<16} {:>12}", "can lose no more", can_lose.get(&0).unwrap_or(&0));
    }
    for (spare, blobs) in can_lose.range(1..) {
        let line = format!("can lose {spare} more");
        let _ = writeln!(text, "  {line:<16} {blobs:>12}");
    }
    text
}

#[cfg(test)]
mod tests {
    use cairn_admin_listener::HealPage;
    use cairn_metadata::{
        DiskHealth, DomainNeeded, EndangeredBlobs, Health, NodeHealth, Notice, RebuildProgress, Redundancy,
        SilentShards, StuckBlob, TooManyMissing, VoterNeeded, Wait, WaitReason,
    };
    use cairn_placement::FailureDomain;
    use cairn_types::{DiskId, GIB, Geometry, NodeId, ObjectKey, ShardId, UnixMillis};

    use super::{MIB, text};

    #[test]
    fn a_missing_disk_and_the_time_left_are_shown() {
        let disk = DiskHealth {
            disk: DiskId(4),
            node: NodeId(2),
            directory: "/mnt/disk4".into(),
            missing_since: Some(UnixMillis(60_000)),
            places: 3,
            successors: 9,
            ..DiskHealth::default()
        };
        let blobs = EndangeredBlobs { by_spare_fragments: [(1, 1_212_408)].into(), ..EndangeredBlobs::default() };
        let rebuild = RebuildProgress {
            done_bytes: 512 * GIB,
            left_bytes: 1536 * GIB,
            bytes_per_second: 412 * MIB,
            left_seconds: Some(1_800),
            ..RebuildProgress::default()
        };
        let health = Health {
            made: UnixMillis(67 * 60_000),
            redundancy: Redundancy::Known(blobs),
            disks: vec![disk],
            nodes: vec![NodeHealth { node: NodeId(2), name: "storage-2".into(), ..NodeHealth::default() }],
            rebuild: Some(rebuild),
            ..Health::default()
        };
        assert_eq!(
            text(&HealPage::from(&health)),
            "disk 4 (storage-2, /mnt/disk4) missing for 66 min, being rebuilt on 9 disks\n\
             blobs below full redundancy: 1212408\n\
             \x20 unreadable now              0\n\
             \x20 can lose no more            0\n\
             \x20 can lose 1 more       1212408\n\
             rebuilt 0.5 of 2.0 TiB at 412 MiB/s, 30 min left\n"
        );
    }

    #[test]
    fn a_lacking_node_and_a_blob_that_cannot_be_rebuilt_are_named() {
        let geometry = Geometry::new(4, 2).unwrap();
        let needed = DomainNeeded { geometry, domain: FailureDomain::Node, usable: 5, ..DomainNeeded::default() };
        let mut stuck = StuckBlob { bucket: "photos".into(), version: Some("null".into()), ..StuckBlob::default() };
        stuck.label.key = ObjectKey::parse("cat.jpg").unwrap();
        let health = Health { notices: vec![Notice::DomainNeeded(needed)], stuck: vec![stuck], ..Health::default() };
        let shown = text(&HealPage::from(&health));
        assert!(shown.contains("4+2 needs 6 nodes, but only 5 can take data: add a disk in another node"), "{shown}");
        assert!(shown.contains("cannot be rebuilt: bucket photos, key \"cat.jpg\", version null"), "{shown}");
    }

    #[test]
    fn a_number_that_a_shard_did_not_confirm_is_unknown() {
        let silent = SilentShards { shards: vec![ShardId(3)], ..SilentShards::default() };
        let missing = TooManyMissing { missing: 3, disks: 6, ..TooManyMissing::default() };
        let notices = vec![Notice::TooManyMissing(missing)];
        let health = Health { redundancy: Redundancy::Unknown(silent), notices, ..Health::default() };
        let shown = text(&HealPage::from(&health));
        assert!(shown.starts_with("blobs below full redundancy: unknown, because shards do not answer: 3\n"));
        assert!(shown.contains("3 of 6 disks are missing: nothing is rebuilt until some are back"));
    }

    #[test]
    fn an_unchecked_disk_is_named() {
        let disks = vec![DiskHealth { disk: DiskId(6), is_unchecked: true, ..DiskHealth::default() }];
        assert_eq!(
            text(&HealPage::from(&Health { disks, ..Health::default() })),
            "blobs below full redundancy: unknown, because disks are not yet compared with all others: 6\n"
        );
    }

    #[test]
    fn places_on_a_missing_disk_are_not_called_whole_and_say_why_they_wait() {
        let health = Health {
            redundancy: Redundancy::Known(EndangeredBlobs::default()),
            fewest_voters: Some(3),
            disks: vec![DiskHealth { missing_since: Some(UnixMillis(1)), places: 3, ..DiskHealth::default() }],
            waits: vec![Wait { reason: WaitReason::OnlyCopy, places: 3, disks: vec![DiskId(4)], ..Wait::default() }],
            ..Health::default()
        };
        let shown = text(&HealPage::from(&health));
        assert!(shown.contains("0 (3 places are on missing or removed disks, "), "{shown}");
        assert!(shown.contains("no other copy exists for 3 places of disk 4"), "{shown}");
    }

    #[test]
    fn zero_is_shown_only_when_no_shard_waits_for_a_voter() {
        let redundancy = Redundancy::Known(EndangeredBlobs::default());
        let calm = Health { redundancy, shards: 9, fewest_voters: Some(3), ..Health::default() };
        let expected = "blobs below full redundancy: 0 (all places whole, 9 of 9 shards answered, 3 voters each)\n";
        assert_eq!(text(&HealPage::from(&calm)), expected);
        let of_five =
            |fewest| text(&HealPage::from(&Health { fewest_voters: Some(fewest), wanted_voters: 5, ..calm.clone() }));
        assert!(of_five(5).contains("5 voters each") && of_five(3).contains("fewest voters in a shard: 3"));
        let needed = Notice::VoterNeeded(VoterNeeded { voters: 2, is_coming: true, ..VoterNeeded::default() });
        let waiting = Health { fewest_voters: Some(2), notices: vec![needed], ..calm };
        assert!(text(&HealPage::from(&waiting)).starts_with("not healed yet"));
    }
}
