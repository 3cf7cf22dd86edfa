//! Measures replication between two servers (docs/internals/benchmarks-features.md).
//!
//! The result is a table. Each row of the table is measured with its own bucket, which is replicated in one direction:
//! from the source to the destination.

mod figures;
mod regions;
mod rows;

use std::fs;
use std::time::Instant;

use anyhow::{Context, Result, ensure};
use cairn_types::{KIB, MIB};

pub(crate) use self::regions::Regions;
use self::rows::{BacklogPlan, Bench};
use crate::arguments::ReplicationArguments;
use crate::size::ByteSize;

/// The rows that measure the delivery of a backlog: the objects that were written while replication was paused. There
/// is one row for each object size. A row writes at most `share` × `--seconds` objects. With
/// `--seconds 10`, each row makes the two servers write between 0.5 and 0.9 GB.
const BACKLOGS: [BacklogPlan; 3] = [
    BacklogPlan { size: ByteSize(4 * KIB), share: 800.0 },
    BacklogPlan { size: ByteSize(MIB), share: 24.0 },
    BacklogPlan { size: ByteSize(64 * MIB), share: 0.4 },
];

#[derive(Clone, Copy)]
enum TableRow {
    Feed,
    Backlog(BacklogPlan),
    LagIdle,
    LagUnderLoad,
    Verify,
}

impl TableRow {
    /// Returns the rows whose name contains one of `texts`, or all rows if `texts` is empty. The row "feed" must come
    /// first, because it compares the CPU time of the two servers. That is fair only while both are still empty.
    fn selected(texts: &[String]) -> Result<Vec<Self>> {
        let all = [&[Self::Feed][..], &BACKLOGS.map(Self::Backlog), &[Self::LagIdle, Self::LagUnderLoad, Self::Verify]];
        let mut rows = all.concat();
        let names: Vec<_> = rows.iter().map(|row| row.name()).collect();
        for text in texts {
            let is_known = names.iter().any(|name| name.contains(text));
            ensure!(is_known, "no row has {text:?} in its name; the rows are: {}", names.join(", "));
        }
        rows.retain(|row| texts.is_empty() || texts.iter().any(|text| row.name().contains(text)));
        Ok(rows)
    }

    fn name(self) -> String {
        match self {
            Self::Feed => "feed".to_owned(),
            Self::Backlog(plan) => format!("backlog {}", plan.size),
            Self::LagIdle => "lag idle".to_owned(),
            Self::LagUnderLoad => "lag under load".to_owned(),
            Self::Verify => "verify".to_owned(),
        }
    }
}

/// Runs `cairn bench replication` and prints its table. If a row fails, still prints the rows before it.
pub(crate) fn run(arguments: &ReplicationArguments) -> Result<()> {
    let (rows, start) = (TableRow::selected(&arguments.only)?, Instant::now());
    fs::create_dir_all(&arguments.dir).with_context(|| format!("could not create {}", arguments.dir.display()))?;
    let directory = tempfile::Builder::new().prefix("replication-").tempdir_in(&arguments.dir)?;
    let binary = arguments.binary.clone().map_or_else(std::env::current_exe, Ok)?;
    let regions = Regions::start(&binary, directory.path())?;
    let mut bench = Bench::new(&regions, arguments.seconds);

    let mut table = String::from("| Replication | Measured | Goal |\n|---|---|---|\n");
    let measured = rows.into_iter().try_for_each(|row| {
        let name = row.name();
        eprintln!("{name} …");
        let lines = match row {
            TableRow::Feed => bench.feed().map(|feed| feed.render(&name)),
            TableRow::Backlog(plan) => bench.backlog(plan).map(|backlog| backlog.render(&name)),
            TableRow::LagIdle => bench.lag_idle().map(|lag| lag.render(&name, "p99 under 1 s")),
            TableRow::LagUnderLoad => bench.lag_under_load(BACKLOGS[0]).map(|lag| lag.render(&name, "p99 under 5 s")),
            TableRow::Verify => bench.verify(arguments.versions).map(|verified| verified.render(&name)),
        };
        lines.map(|lines| table.push_str(&lines)).with_context(|| format!("could not measure the row {name:?}"))
    });
    println!("{table}");
    measured?;
    let written = regions.written_bytes()? / 1e9;
    println!("The run took {} s, and the two servers wrote {written:.1} GB.", start.elapsed().as_secs());
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::TableRow;

    #[test]
    fn rows_are_selected_by_parts_of_their_names() {
        let names = |texts: &[&str]| {
            let texts: Vec<_> = texts.iter().map(ToString::to_string).collect();
            TableRow::selected(&texts).map(|rows| rows.into_iter().map(TableRow::name).collect::<Vec<_>>())
        };
        assert_eq!(names(&["lag", "64"]).unwrap(), ["backlog 64 MiB", "lag idle", "lag under load"]);
        assert_eq!(names(&[]).unwrap().len(), 7);
        assert!(names(&["lag", "verfy"]).is_err());
    }
}
