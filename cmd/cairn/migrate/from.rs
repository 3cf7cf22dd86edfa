//! `cairn migrate from`: starts to move everything that one S3 server has.

use anyhow::{Result, anyhow, ensure};
use cairn_admin::identity_import::{IdentityLine, IdentityOutcome};
use cairn_admin::remote_identities::{ImportRemoteIdentities, RemoteIdentities};
use cairn_migration::admin::{Selection, Standing, StartMigration};
use cairn_text::output::{OutputFormat, print_text, printable, printable_lines};
use clap::builder::Resettable;
use clap::{Arg, ArgMatches, Command};
use serde_json::json;

use super::address::SourceRemote;
use super::batch::{Batch, conclude};
use super::consent::{self, Consent};
use super::survey::{self, Candidate, Counting, Survey};
use super::{flag, identities, places, start, status, unmoved};
use crate::admin::arguments::{api_command, ask_for, option, required};
use crate::admin::remote;
use crate::admin::signed_client::SignedClient;

const KEY_HELP: &str = "\
At a terminal, the command asks for the source's key pair. A script gives it with --key-file, or in
CAIRN_REMOTE_ACCESS_KEY and CAIRN_REMOTE_SECRET_KEY. To bring the users of a MinIO, use an administrator's key.
The command is safe to interrupt and to repeat. A repeat also starts the buckets that the source has gained.";

const NO_MINIO: &str = "Users: the source is no MinIO, so its users and keys cannot be read. Create them with \
                        `cairn admin user` and `cairn admin key` before their clients switch.\n";

pub(super) fn command() -> Command {
    let url = Arg::new("remote-endpoint")
        .value_name("URL")
        .required(true)
        .help("the S3 server, such as https://minio:9000. Give an address that will not move to Cairn");
    let of_remote = remote::setting_arguments().into_iter().filter(|argument| {
        !["remote-endpoint", "azure", "bandwidth", "requests"].contains(&argument.get_id().as_str())
    });
    let of_places = places::arguments().into_iter();
    let of_places = of_places.filter(|argument| !["source", "target", "urls"].contains(&argument.get_id().as_str()));
    api_command("from", "Shows the plan for an S3 server, asks, and starts to move all its buckets, users and keys")
        .args([url, option("name", "NAME", "name of the remote [default: from the host, such as minio-internal]")])
        .args(of_remote)
        .mut_arg("credentials-file", |file| file.conflicts_with(Resettable::Reset).conflicts_with("key-file"))
        .args(of_places)
        .args(start::arguments())
        .args([
            unmoved::argument(),
            flag("no-identities", "leave out the users, groups, policies and keys"),
            identities::root_argument().conflicts_with("no-identities"),
            consent::argument("start without asking. A script needs this"),
        ])
        .after_help(KEY_HELP)
}

/// The state of the source before anything is changed.
struct Plan {
    start: StartMigration,
    candidates: Vec<Candidate>,
    /// `None` with `--no-identities`.
    import: Option<ImportRemoteIdentities>,
    text: String,
}

pub(super) fn run(client: &SignedClient, output: OutputFormat, matches: &ArgMatches) -> Result<()> {
    let consent = Consent::of(matches);
    let remote = SourceRemote::find_or_add(client, matches)?;
    let plan = Plan::of(client, matches, &remote);
    // While the question is open, Cairn has no trace of the command. So Ctrl-C leaves nothing behind either.
    let is_withdrawn = (plan.is_err() || consent != Consent::Given) && remote.withdraw(client);
    let plan = plan?;
    match output {
        OutputFormat::Text if consent != Consent::AtTerminal => print_text(&plan.text)?,
        _ => eprint!("{}", printable_lines(&plan.text)),
    }
    let answer = match consent {
        Consent::Given => Ok(()),
        Consent::AtTerminal => ask_for("yes", "start"),
        Consent::Absent => Err(anyhow!("nothing was changed: run the command in a terminal, or add --yes")),
    };
    if answer.is_err() && is_withdrawn {
        eprintln!(
            "The remote is not stored. To look closer without a start, run `cairn admin remote add {0} --url {1} \
             --key-file FILE`, and then `cairn migrate plan {0} --all`.",
            remote.name,
            required(matches, "remote-endpoint")
        );
    }
    answer?;
    if is_withdrawn {
        remote.put_back(client)?;
    }
    plan.carry_out(client, output, consent)
}

impl Plan {
    fn of(client: &SignedClient, matches: &ArgMatches, remote: &SourceRemote) -> Result<Self> {
        let name = &remote.name;
        let start = start::order(matches, Selection { source: name.clone(), ..places::options(matches)? });
        let left_behind = &unmoved::left_behind(matches);
        let candidates = Survey { client, start: &start, counting: Counting::Glance, left_behind }.run()?;
        let import = (!matches.get_flag("no-identities")).then(|| ImportRemoteIdentities {
            remote: name.clone(),
            account: start.selection.account.clone(),
            root_user: matches.get_one("root-user").cloned(),
            dry_run: true,
        });
        let users = import.as_ref().map(|import| client.call(import));
        let is_user = |line: &IdentityLine| line.kind == "user";
        ensure!(
            !candidates.is_empty() || users.iter().flatten().any(|found| found.identities.iter().any(is_user)),
            "there is nothing to move: the key sees no {}bucket at {}. Check that this is the old server's address, \
             not Cairn's, and that the key may list its buckets",
            if left_behind.is_empty() { "" } else { "other " },
            required(matches, "remote-endpoint")
        );
        let mut text = survey::text(&candidates) + "\n";
        text.extend(users.map(|users| match users {
            Ok(found) => users_text("to import", &found, name),
            Err(error) => format!("Users: CANNOT BE IMPORTED: {}\n", printable(&users_failure(&error))),
        }));
        text.extend(remote.notes.iter().map(|note| format!("{note}.\n")));
        text += "\n";
        if candidates.iter().any(Candidate::is_fresh) {
            text += &format!(
                "Warning: Cairn reads from {} until the migration is finished, so this address must stay with the old \
                 server. If its host name or load balancer will move to Cairn, give a fixed address of the old server \
                 instead, now or with `cairn admin remote set {name} --url URL`.\n\n",
                required(matches, "remote-endpoint")
            );
        }
        let effects = survey::effects(&candidates);
        if !effects.is_empty() {
            text += &format!("This cannot be undone:\n{effects}\n");
        }
        Ok(Self { start, candidates, import, text })
    }

    fn carry_out(self, client: &SignedClient, output: OutputFormat, consent: Consent) -> Result<()> {
        let remote = &self.start.selection.source;
        // The users come first, so that their keys work as soon as a bucket is there.
        let users = self.import.map(|import| client.call(&ImportRemoteIdentities { dry_run: false, ..import }));
        let mut batch = start::start_each(client, &self.start, &self.candidates, consent);
        let mut text = started_text(&batch, &self.candidates);
        let mut lines = Vec::new();
        match users {
            Some(Ok(found)) => {
                text.extend(found.is_minio.then(|| users_text("imported", &found, remote)));
                lines = found.identities;
            }
            Some(Err(error)) => batch.fail(&format!("the users of {remote}"), users_failure(&error)),
            None => {}
        }
        for line in lines.iter().filter(|line| line.outcome == IdentityOutcome::Skipped) {
            batch.fail(&format!("{} {}", line.kind, line.name), line.notes.join("; "));
        }
        text += match batch.failures.is_empty() {
            true => "\nOnce clients use Cairn, their writes win over the source. Next: cairn migrate status --wait\n",
            false => "\nMend the failures and repeat this command. Then: cairn migrate status --wait\n",
        };
        let answer = json!({
            "remote": remote,
            "plan": self.candidates,
            "identities": lines,
            "migrations": batch.list.migrations,
            "notes": batch.list.notes,
            "failures": batch.failures,
        });
        output.print(&answer, |_| text)?;
        conclude(&batch.failures, "not moved")
    }
}

fn started_text(batch: &Batch, candidates: &[Candidate]) -> String {
    let migrating = batch.list.migrations.len() + candidates.iter().filter(|one| one.migrates_otherwise()).count();
    let finished = match candidates.iter().filter(|one| one.standing == Standing::Finished).count() {
        0 => String::new(),
        count => format!(", and {count} finished"),
    };
    format!("Buckets: {migrating} of {} are migrating{finished}.\n{}", candidates.len(), status::notes(&batch.list))
}

fn users_failure(error: &anyhow::Error) -> String {
    format!(
        "{error:#}. Give the remote a key with the right admin:ExportIAM, or import an export with `cairn migrate \
         identities DIR` and add --no-identities"
    )
}

/// Counts the identities that arrive, and names those that do not. `verb` follows the word "Users".
fn users_text(verb: &str, found: &RemoteIdentities, remote: &str) -> String {
    if !found.is_minio {
        return NO_MINIO.to_owned();
    }
    let (skipped, arriving): (Vec<&IdentityLine>, Vec<_>) =
        found.identities.iter().partition(|line| line.outcome == IdentityOutcome::Skipped);
    let count = |kind: &str| arriving.iter().filter(|line| line.kind == kind).count();
    let mut text = format!(
        "Users {verb}: {}, with service accounts: {}, groups: {}, policies: {}. MinIO's root key is not among them.\n",
        count("user"),
        count("service account"),
        count("group"),
        count("policy")
    );
    let present = arriving.iter().filter(|line| line.outcome == IdentityOutcome::Present).count();
    if present > 0 {
        text += &format!("  {present} of these were in Cairn already\n");
    }
    let adapted = arriving.iter().filter(|line| !line.notes.is_empty()).count();
    if adapted > 0 {
        text += &format!(
            "  {adapted} of these are adapted: `cairn migrate identities --remote {remote} --dry-run` says how\n"
        );
    }
    for line in skipped {
        text += &printable(&format!("  skipped: {} {}: {}", line.kind, line.name, line.notes.join("; ")));
        text += "\n";
    }
    text
}
