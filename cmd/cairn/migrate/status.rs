//! Shows migrations to people.

use cairn_config::size_text;
use cairn_migration::admin::{MigrationLine, MigrationList, MigrationState};
use cairn_migration::hidden::HiddenCopies;
use cairn_migration::verify::Summary;
use cairn_text::output::{fields, printable, table};

use super::batch::Remarks;

pub(super) const NOTHING_SELECTED: &str = "the source has no version that the prefix and the options select";

pub(super) fn text(list: &MigrationList) -> String {
    let body = match &list.migrations[..] {
        [] => "no bucket has a migration\n".to_owned(),
        [line] => details(line),
        lines => overview(lines),
    };
    body + &notes(list)
}

/// Returns a line for each note. A note that several buckets have is shown once.
pub(super) fn notes(list: &MigrationList) -> String {
    let mut general = String::new();
    let mut remarks = Remarks::default();
    for note in &list.notes {
        let of_bucket =
            note.split_once(": ").filter(|(name, _)| list.migrations.iter().any(|line| line.bucket == *name));
        match of_bucket {
            Some((bucket, text)) => remarks.add(bucket, [text.to_owned()]),
            None => {
                let line = format!("note: {}\n", printable(note));
                general += if general.contains(&line) { "" } else { &line };
            }
        }
    }
    general + &remarks.text("note: ", list.migrations.len())
}

/// Returns a text such as `3 versions of 2 keys, 1.5 MiB`.
pub(super) fn hidden_amount(HiddenCopies { keys, versions, bytes }: HiddenCopies) -> String {
    let counted = |count: u64, noun: &str| format!("{count} {noun}{}", if count == 1 { "" } else { "s" });
    format!("{} of {}, {}", counted(versions, "version"), counted(keys, "key"), rounded(bytes))
}

fn hidden(line: &MigrationLine) -> Option<String> {
    let fate = match line.state {
        MigrationState::Held => "The source no longer has them. Clients see them while the migration is held",
        _ => "The source no longer has them. They stay until `finish`",
    };
    (line.hidden.versions > 0).then(|| format!("{}. {fate}", hidden_amount(line.hidden)))
}

pub(super) fn state_word(state: MigrationState) -> String {
    format!("{state:?}").to_lowercase()
}

/// Returns one line for a command that waits.
pub(super) fn brief(line: &MigrationLine) -> String {
    let end = line.problem.clone().unwrap_or_else(|| match &line.write_back_status {
        Some(status) if line.state.has_ended() => format!("changes to write back: {}", status.lag_versions),
        _ => format!("time left: {}", time_left(line)),
    });
    printable(&format!("{}: {}, {}; {end}", line.bucket, state_word(line.state), progress(line)))
}

fn overview(lines: &[MigrationLine]) -> String {
    let row = |line: &MigrationLine| {
        let (state, failures) = (state_word(line.state), (line.set_aside + line.conflicts).to_string());
        let hidden = line.hidden.keys.to_string();
        [line.bucket.clone(), line.source.clone(), state, progress(line), rate(line), time_left(line), hidden, failures]
    };
    let rows: Vec<_> = lines.iter().map(row).collect();
    let mut problems = Remarks::default();
    for line in lines {
        problems.add(&line.bucket, line.problem.clone());
    }
    table(["BUCKET", "SOURCE", "STATE", "PROGRESS", "RATE", "TIME LEFT", "HIDDEN KEYS", "FAILURES"], &rows)
        + &problems.text("", lines.len())
}

fn details(line: &MigrationLine) -> String {
    let counted = |count: u64, noun: &str| (count > 0).then(|| format!("{count} {noun}"));
    let verdict = |proof: &Summary| match proof.equal {
        true if line.proof_is_outdated => "outdated".to_owned(),
        _ => proof.verdict().to_lowercase(),
    };
    let write_back = match line.write_back {
        true => ", with write-back",
        false if line.options.iter().any(|option| option == "--write-back") => "; write-back is disabled",
        false => "",
    };
    let all = [
        ("bucket", Some(line.bucket.clone())),
        ("prefix", Some(line.prefix.clone()).filter(|prefix| !prefix.is_empty())),
        ("source", Some(line.source.clone() + write_back)),
        ("options", Some(line.options.join(" ")).filter(|options| !options.is_empty())),
        ("state", Some(state_word(line.state))),
        ("problem", line.problem.clone()),
        ("to write back", line.write_back_status.as_ref().and_then(|status| counted(status.lag_versions, "changes"))),
        ("progress", Some(progress(line))),
        ("warning", (line.total_versions == Some(0)).then(|| NOTHING_SELECTED.to_owned())),
        ("rate", is_in_pass(line).then(|| rate(line))),
        ("time left", is_in_pass(line).then(|| time_left(line))),
        ("copied", Some(format!("{} versions, {}", line.copied_versions, rounded(line.copied_bytes)))),
        ("hidden", hidden(line)),
        ("removed", counted(line.removed_versions, "versions")),
        ("set aside", counted(line.set_aside, "keys")),
        ("conflicts", counted(line.conflicts, "keys")),
        ("bandwidth", line.bytes_per_second_limit.map(|limit| format!("at most {}/s", size_text(limit)))),
        ("requests", line.requests_per_second_limit.map(|limit| format!("at most {limit}/s"))),
        ("started", Some(line.started.clone())),
        ("last pass", line.last_pass_ended.as_ref().map(|at| format!("number {}, ended {at}", line.complete_pass))),
        ("ended", line.ended.clone()),
        ("proof", line.proof.as_ref().map(|proof| format!("{}, in {}", verdict(proof), proof.report))),
    ];
    let present: Vec<_> = all.iter().filter_map(|(name, value)| Some((*name, value.as_deref()?))).collect();
    let mut text = fields(&present);
    if !line.failures.is_empty() {
        let rows: Vec<_> =
            line.failures.iter().map(|key| [&key.key, &key.kind, &key.reason].map(String::clone)).collect();
        text += &format!("\n{}", table(["KEY", "FAILURE", "REASON"], &rows));
    }
    if (line.failures.len() as u64) < line.set_aside + line.conflicts {
        text += &format!("the report of `cairn migrate verify {}` names all of them\n", line.bucket);
    }
    text
}

fn is_in_pass(line: &MigrationLine) -> bool {
    matches!(line.state, MigrationState::Copying | MigrationState::Finishing | MigrationState::Verifying)
        || line.seconds_left.is_some()
}

fn progress(line: &MigrationLine) -> String {
    let (versions, bytes) = (line.done_versions, rounded(line.done_bytes));
    let aside = if line.set_aside > 0 { format!(" ({} keys set aside)", line.set_aside) } else { String::new() };
    let is_later_pass =
        line.complete_pass > 0 && !matches!(line.state, MigrationState::Finishing | MigrationState::Verifying);
    match line.total_versions.zip(line.total_bytes.map(rounded)) {
        // A later pass begins at 0, although the copies are there.
        Some((all, _)) if is_later_pass && versions < all => {
            format!("pass {} has compared {versions} of {all} versions{aside}", line.pass)
        }
        Some((all, all_bytes)) => format!("{versions} of {all} versions, {bytes} of {all_bytes}{aside}"),
        None => format!("{versions} versions, {bytes}, total unknown{aside}"),
    }
}

fn rate(line: &MigrationLine) -> String {
    match is_in_pass(line) {
        true => format!("{} versions/s, {}/s", line.versions_per_second, rounded(line.bytes_per_second)),
        false => "-".to_owned(),
    }
}

fn time_left(line: &MigrationLine) -> String {
    match line.seconds_left {
        None => if is_in_pass(line) { "unknown" } else { "-" }.to_owned(),
        Some(seconds @ ..120) => format!("{seconds} s"),
        Some(seconds @ ..7_200) => format!("{} min", seconds / 60),
        Some(seconds) => format!("{:.1} h", seconds as f64 / 3_600.0),
    }
}

/// Formats bytes with one decimal place, such as `1.5 GiB`.
pub(crate) fn rounded(bytes: u64) -> String {
    match bytes.checked_ilog(1_024).unwrap_or(0) {
        0 => format!("{bytes} B"),
        power => {
            let unit = ["KiB", "MiB", "GiB", "TiB", "PiB", "EiB"][power as usize - 1];
            format!("{:.1} {unit}", bytes as f64 / 1_024_u64.pow(power) as f64)
        }
    }
}
