//! `make sim` and `make sim-meta`: run the simulator with a given or random seed. The seed is printed first, because it
//! is needed to reproduce a failure.

use anyhow::{Result, bail};

use crate::packages;
use crate::places::Places;
use crate::rocksdb::RocksDb;
use crate::seed;
use crate::tally::{Runner, Tally};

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
    let rocksdb = RocksDb::quickest(places)?;
    rocksdb.ensure(places)?;
    let mut tests = rocksdb.cargo(places);
    tests.args(["test", "--profile", "sim", "--package", "cairn-tests", "--", "--nocapture", test]);
    let tally = Tally::of(tests.env("CAIRN_SIM_SEED", seed.to_string()), Runner::Cargo, &mut Vec::new())?;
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
        [] => Ok(seed::random()),
        [flag, value] if flag == "--seed" => seed::parse(value),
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
