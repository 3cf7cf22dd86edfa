//! `make sim` and `make sim-meta`: run the simulator with a given or random seed. The seed is printed first, because it
//! is needed to reproduce a failure.

use std::time::{SystemTime, UNIX_EPOCH};

use anyhow::{Context, Result, bail};

use crate::command::cargo;
use crate::packages;
use crate::places::Places;
use crate::rocksdb;
use crate::tally::Tally;

/// Name filter for the tests that run the whole cluster with the seed in `CAIRN_SIM_SEED`.
const ONE_SEED: &str = "one_seed_keeps_every_promise";
/// Name filter for the tests that run the seed twice and compare the logs byte by byte.
const SAME_SEED_TWICE: &str = "one_seed_gives_one_log";

pub(crate) fn one_seed(places: &Places, arguments: &[String]) -> Result<()> {
    simulate(places, ONE_SEED, arguments)
}

pub(crate) fn same_seed_twice(places: &Places, arguments: &[String]) -> Result<()> {
    simulate(places, SAME_SEED_TWICE, arguments)
}

fn simulate(places: &Places, test: &str, arguments: &[String]) -> Result<()> {
    let seed = seed(arguments)?;
    println!("seed {seed}");
    packages::ensure_build()?;
    rocksdb::ensure(places)?;
    let mut tests = cargo(places);
    tests.args(["test", "--profile", "sim", "--package", "cairn-tests", "--", "--nocapture", test]);
    let tally = Tally::of(tests.env("CAIRN_SIM_SEED", seed.to_string()), Tally::from_cargo)?;
    if tally.passed == 0 {
        bail!("no test named {test} passed; seed {seed}");
    }
    if tally.failed > 0 {
        bail!("seed {seed} failed. To repeat the failure, run the same command with SEED={seed}");
    }
    Ok(())
}

fn seed(arguments: &[String]) -> Result<u64> {
    match arguments {
        [] => Ok(u64::from(SystemTime::now().duration_since(UNIX_EPOCH)?.subsec_nanos())),
        [flag, value] if flag == "--seed" => {
            value.parse().with_context(|| format!("{value:?} is not a seed: it must be a whole number"))
        }
        other => bail!("unknown options {other:?}: only --seed N is possible"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_seed_is_taken_as_given() {
        assert_eq!(seed(&["--seed".to_owned(), "7".to_owned()]).unwrap(), 7);
        assert!(seed(&["--seed".to_owned(), "x".to_owned()]).is_err());
        assert!(seed(&["7".to_owned()]).is_err());
    }
}
