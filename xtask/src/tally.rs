//! Counts passed and failed tests in the output of `cargo test` and of pytest, and notes how long the tests took.

use std::fmt;
use std::io::{BufRead, BufReader};
use std::ops::AddAssign;
use std::process::{Command, ExitStatus, Stdio};

use anyhow::{Context, Result};

use crate::command::shown;

/// The exit status of pytest when no test was selected.
const NO_TEST_SELECTED: i32 = 5;

/// A program that runs tests.
#[derive(Clone, Copy)]
pub(crate) enum Runner {
    Cargo,
    Pytest,
}

impl Runner {
    fn tally(self, line: &str) -> Option<Tally> {
        match self {
            Self::Cargo => Tally::from_cargo(line),
            Self::Pytest => Tally::from_pytest(line),
        }
    }

    /// Parses a line such as `test a::b ... ok <1.250s>` from cargo, or `1.25s call test_a.py::test_b` from pytest.
    fn timing(self, line: &str) -> Option<Timing> {
        let (name, seconds) = match self {
            Self::Cargo => {
                let (name, outcome) = line.trim_end().strip_prefix("test ")?.split_once(" ... ")?;
                (name.to_owned(), outcome.rsplit_once('<')?.1.strip_suffix("s>")?)
            }
            Self::Pytest => {
                let (seconds, rest) = line.trim_end().split_once("s ")?;
                match rest.split_once(' ')? {
                    ("call", name) => (name.trim().to_owned(), seconds),
                    (phase @ ("setup" | "teardown"), name) => (format!("{} ({phase})", name.trim()), seconds),
                    _ => return None,
                }
            }
        };
        Some(Timing { name, seconds: seconds.parse().ok()? })
    }

    /// Returns whether the runner ended normally. A part of the tests may have no test for one of its pytest runs.
    fn has_succeeded(self, status: ExitStatus) -> bool {
        status.success() || matches!((self, status.code()), (Self::Pytest, Some(NO_TEST_SELECTED)))
    }
}

/// The time that a test or a stage took.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Timing {
    pub name: String,
    pub seconds: f64,
}

/// Counts of passed and failed tests. `Display` gives the last line of `make test`, which CI reads.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Tally {
    pub passed: u64,
    pub failed: u64,
    /// Python tests that this machine cannot run.
    pub skipped: u64,
}

impl Tally {
    /// Stands for a failure outside any test, such as a build error.
    pub(crate) const ONE_FAILURE: Self = Self { passed: 0, failed: 1, skipped: 0 };

    /// Runs a command of `runner`, such as `cargo test`, and shows its output. Adds up the summary lines, and appends
    /// the times of tests to `timings`. A runner can fail without any failed test, for example on a build error. That
    /// counts as one failure.
    pub(crate) fn of(command: &mut Command, runner: Runner, timings: &mut Vec<Timing>) -> Result<Self> {
        let shown = shown(command);
        let mut child = command.stdout(Stdio::piped()).spawn().with_context(|| format!("cannot start {shown}"))?;
        let stdout = child.stdout.take().context("the output of the runner cannot be read")?;
        let mut tally = Self::default();
        let mut lines = BufReader::new(stdout);
        let mut line = Vec::new();
        while lines.read_until(b'\n', &mut line)? > 0 {
            let text = String::from_utf8_lossy(&line);
            print!("{text}");
            tally += runner.tally(&text).unwrap_or_default();
            timings.extend(runner.timing(&text));
            line.clear();
        }
        let status = child.wait()?;
        if !runner.has_succeeded(status) && tally.failed == 0 {
            println!("{shown}: {status}");
            tally += Self::ONE_FAILURE;
        }
        Ok(tally)
    }

    /// Parses a line such as `test result: ok. 12 passed; 0 failed; 1 ignored; …`.
    fn from_cargo(line: &str) -> Option<Self> {
        let counts = line.strip_prefix("test result: ")?.split_once(". ")?.1;
        Some(Self::sum(counts.split(';')))
    }

    /// Parses a line such as `==== 12 passed, 1 failed, 1 error in 3.21s ====`. The `=` signs are optional.
    fn from_pytest(line: &str) -> Option<Self> {
        let counts = line.trim().trim_matches('=').trim().rsplit_once(" in ")?.0;
        let is_summary = counts.split(',').all(|count| number_and_word(count).is_some());
        is_summary.then(|| Self::sum(counts.split(',')))
    }

    fn sum<'a>(counts: impl Iterator<Item = &'a str>) -> Self {
        let mut tally = Self::default();
        for (number, word) in counts.filter_map(number_and_word) {
            match word {
                "passed" | "xpassed" => tally.passed += number,
                "failed" | "error" | "errors" => tally.failed += number,
                "skipped" => tally.skipped += number,
                _ => {}
            }
        }
        tally
    }
}

fn number_and_word(count: &str) -> Option<(u64, &str)> {
    let (number, word) = count.trim().split_once(' ')?;
    Some((number.parse().ok()?, word))
}

impl AddAssign for Tally {
    fn add_assign(&mut self, other: Self) {
        self.passed += other.passed;
        self.failed += other.failed;
        self.skipped += other.skipped;
    }
}

impl fmt::Display for Tally {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} passed, {} failed", self.passed, self.failed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn tally(passed: u64, failed: u64) -> Tally {
        Tally { passed, failed, skipped: 0 }
    }

    #[test]
    fn summaries_of_cargo_are_counted() {
        let line =
            "test result: FAILED. 12 passed; 2 failed; 1 ignored; 0 measured; 0 filtered out; finished in 0.00s\n";
        assert_eq!(Tally::from_cargo(line), Some(tally(12, 2)));
        assert_eq!(Tally::from_cargo("test a::passes ... ok"), None);
    }

    #[test]
    fn summaries_of_pytest_are_counted_with_errors_as_failures() {
        let line = "===== 1 failed, 12 passed, 3 skipped, 2 warnings, 1 error in 3.21s (0:00:03) =====\n";
        assert_eq!(Tally::from_pytest(line), Some(Tally { skipped: 3, ..tally(12, 2) }));
        assert_eq!(Tally::from_pytest("7 passed in 0.10s"), Some(tally(7, 0)));
        assert_eq!(Tally::from_pytest("tests in a line"), None);
        assert_eq!(Tally::from_pytest("5 files found in 3 places"), Some(tally(0, 0)));
    }

    #[test]
    fn a_runner_that_dies_without_a_summary_counts_as_one_failure() {
        let mut runner = Command::new("sh");
        runner.args(["-c", "echo 'test result: ok. 3 passed; 0 failed; 0 ignored'; exit 101"]);
        assert_eq!(Tally::of(&mut runner, Runner::Cargo, &mut Vec::new()).unwrap(), tally(3, 1));
    }

    #[test]
    fn pytest_may_select_no_test_but_may_not_be_misused() {
        let ending_with =
            |status: &str| Tally::of(Command::new("sh").args(["-c", status]), Runner::Pytest, &mut Vec::new()).unwrap();
        assert_eq!(ending_with("exit 5"), tally(0, 0));
        assert_eq!(ending_with("exit 4"), tally(0, 1));
    }

    #[test]
    fn the_times_of_tests_are_read_from_both_runners() {
        let timing = |name: &str, seconds| Some(Timing { name: name.to_owned(), seconds });
        assert_eq!(Runner::Cargo.timing("test a::b ... ok <1.250s>\n"), timing("a::b", 1.25));
        assert_eq!(Runner::Cargo.timing("test a::b ... ignored\n"), None);
        assert_eq!(Runner::Pytest.timing("1.25s call     a.py::b[c d]\n"), timing("a.py::b[c d]", 1.25));
        assert_eq!(Runner::Pytest.timing("3.00s setup    a.py::b\n"), timing("a.py::b (setup)", 3.0));
        assert_eq!(Runner::Pytest.timing("tests call a function\n"), None);
    }

    #[test]
    fn the_closing_line_has_the_form_that_ci_reads() {
        assert_eq!(tally(3, 0).to_string(), "3 passed, 0 failed");
    }
}
