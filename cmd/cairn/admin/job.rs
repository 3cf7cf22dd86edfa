//! `cairn admin job`: shows, starts and pauses the background jobs.

use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use cairn_admin_listener::{JobLine, JobList, ListJobs, PauseJob, ResumeJob, RunJob};
use cairn_text::output::{OutputFormat, printable, table};
use clap::{Arg, ArgAction, ArgMatches, Command};

use super::arguments::{api_command, name_argument, required};
use super::signed_client::SignedClient;

/// The pause between two looks at a requested pass grows from the first value to the second.
const FIRST_LOOK_PAUSE: Duration = Duration::from_millis(50);
const LOOK_PAUSE_MAX: Duration = Duration::from_secs(5);

pub(super) fn command() -> Command {
    let order = |verb, about| {
        api_command(verb, about)
            .arg(name_argument("name of the job in `cairn admin job list`; `lifecycle` and `inventory` mean `walk`"))
    };
    let wait = Arg::new("wait")
        .long("wait")
        .action(ArgAction::SetTrue)
        .help("wait until the pass has ended, and exit with status 1 if it has failed");
    Command::new("job")
        .about("Shows, starts and pauses background jobs")
        .subcommand_required(true)
        .subcommand(api_command("list", "Shows each job's state, progress, last success and last error"))
        .subcommand(order("run", "Asks for a pass of a job now").arg(wait))
        .subcommand(order("pause", "Stops a job until it is resumed, also across restarts"))
        .subcommand(order("resume", "Lets a paused job go on"))
}

pub(super) fn run(client: &SignedClient, output: OutputFormat, verb: &str, matches: &ArgMatches) -> Result<()> {
    if verb == "list" {
        return output.print(&client.call(&ListJobs {})?, |list: &JobList| text(&list.jobs));
    }
    let name = match required(matches, "name") {
        "lifecycle" | "inventory" => "walk".to_owned(),
        name => name.to_owned(),
    };
    let waits = verb == "run" && matches.get_flag("wait");
    let job = match verb {
        "pause" => client.call(&PauseJob { name })?,
        "resume" => client.call(&ResumeJob { name })?,
        _ if waits => wait(client, client.call(&RunJob { name })?)?,
        _ => client.call(&RunJob { name })?,
    };
    output.print(&job, |job| text(std::slice::from_ref(job)))?;
    if waits && job.failing {
        bail!("the pass has failed: {}", printable(job.last_error.as_deref().unwrap_or_default()));
    }
    if let Some((bucket, reason)) = job.failed_buckets.first_key_value().filter(|_| waits) {
        bail!("the pass has failed for {}: {}", printable(bucket), printable(reason));
    }
    Ok(())
}

/// Waits until every process that runs the job has served the request.
fn wait(client: &SignedClient, mut job: JobLine) -> Result<JobLine> {
    let (request, mut pause) = (job.requested, FIRST_LOOK_PAUSE);
    while job.served < request && !job.is_unused() {
        ensure!(!job.is_paused(), "the job was paused: the pass runs when the job is resumed");
        ensure!(!job.lacks_replicator(), "no replicator runs: the pass begins when you start `cairn replicator`");
        cairn_process::run_client(async |context| {
            context.clock.sleep(pause).await;
            Ok(())
        })?;
        pause = (pause + pause / 4).min(LOOK_PAUSE_MAX);
        let list = client.call(&ListJobs {}).context("the pass is requested, but its state cannot be read")?;
        job = list.jobs.into_iter().find(|other| other.name == job.name).context("the job is no longer listed")?;
    }
    Ok(job)
}

fn text(jobs: &[JobLine]) -> String {
    let rows: Vec<_> = jobs.iter().map(row).collect();
    let mut text = table(["JOB", "RUNS ON", "STATE", "LAST SUCCESS", "PROGRESS"], &rows);
    for job in jobs {
        if let (Some(at), Some(error)) = (&job.last_error_at, &job.last_error) {
            text += &format!("{}: last error at {at}: {}\n", job.name, printable(error));
        }
        for (bucket, reason) in &job.failed_buckets {
            text += &format!("{} fails for {}: {}\n", job.name, printable(bucket), printable(reason));
        }
    }
    text
}

fn row(job: &JobLine) -> [String; 5] {
    let mut state = vec![job.state.as_str()];
    state.extend((job.served < job.requested && !job.is_unused()).then_some("requested"));
    state.extend(job.overdue.then_some("overdue"));
    let progress: Vec<_> = job.progress.iter().map(|(what, count)| format!("{what}: {count}")).collect();
    let last_success = job.last_success.clone().unwrap_or_else(|| "-".to_owned());
    [job.name.clone(), job.runs_on.clone(), state.join(", "), last_success, progress.join(", ")]
}
