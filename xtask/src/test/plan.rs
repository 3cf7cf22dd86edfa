//! The choices of one test command: which tests run, and with which seed.

use std::path::PathBuf;

use anyhow::{Context, Result, bail};

use super::part::Part;
use crate::seed;

#[derive(Debug)]
pub(super) struct Plan {
    pub parts: Vec<Part>,
    pub seed: u64,
    pub depth: Depth,
    pub form: Form,
    /// Selects Python tests by name, as pytest's `-k` does.
    pub scenario: Option<String>,
    /// Selects the Python tests that have this mark.
    pub mark: Option<&'static str>,
    /// The folder in which the tests of the console save pictures.
    pub screenshots: Option<PathBuf>,
}

/// How much the simulations of the part `rust` run.
#[derive(Debug, Clone, Copy)]
pub(super) enum Depth {
    /// Each simulation runs its first seed. The slow proofs are left out.
    OneSeed,
    /// Each simulation runs its usual seeds, and those of whole clusters run some more, from the plan's seed on.
    ManySeeds,
}

/// The length of the Python tests that have two.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Form {
    Short,
    Full,
}

impl Plan {
    /// Returns the plan to run `parts` with a random seed.
    pub(super) fn of(parts: &[Part]) -> Self {
        Self {
            parts: parts.to_vec(),
            seed: seed::random(),
            depth: Depth::ManySeeds,
            form: Form::Short,
            scenario: None,
            mark: None,
            screenshots: None,
        }
    }

    pub(super) fn with_options(mut self, arguments: &[String]) -> Result<Self> {
        let mut rest = arguments.iter();
        while let Some(flag) = rest.next() {
            let value = rest.next().with_context(|| format!("{flag} needs a value"))?;
            match (flag.as_str(), value.as_str()) {
                ("--only", names) => self.parts = names.split(',').map(Part::parse).collect::<Result<_>>()?,
                ("--scenario", names) => self.scenario = Some(names.to_owned()),
                ("--seed", seed) => self.seed = seed::parse(seed)?,
                ("--form", "full") => self.form = Form::Full,
                _ => bail!("unknown option {flag} {value}"),
            }
        }
        if self.scenario.is_some() {
            self.parts.retain(|part| part.is_python());
        }
        Ok(self)
    }
}

#[cfg(test)]
mod tests {
    use super::{Part, Plan};

    fn plan(options: &str) -> anyhow::Result<Plan> {
        Plan::of(&Part::ALL).with_options(&options.split(' ').map(str::to_owned).collect::<Vec<_>>())
    }

    #[test]
    fn options_choose_the_parts_and_the_seed() {
        let plan = plan("--only kubernetes,rust --seed 7").unwrap();
        assert_eq!((plan.parts, plan.seed), (vec![Part::Kubernetes, Part::Rust], 7));
    }

    #[test]
    fn the_part_arm64_runs_only_when_it_is_named() {
        assert!(!plan("--seed 7").unwrap().parts.contains(&Part::Arm64));
        assert_eq!(plan("--only arm64").unwrap().parts, [Part::Arm64]);
    }

    #[test]
    fn a_misspelt_part_is_refused_with_the_names_of_all_parts() {
        let error = plan("--only kubernets").unwrap_err().to_string();
        assert!(error.contains("\"kubernets\"") && error.contains("containers, kubernetes"), "{error}");
    }
}
