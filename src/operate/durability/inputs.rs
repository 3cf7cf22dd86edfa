//! The rates, times and sizes that the model needs. One table gives their flags, defaults and sources.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::Serialize;

use crate::limits::{HOURS_MAX, PER_YEAR_MAX};

/// The values of all inputs. Rates are events per year, times are hours, and sizes are bytes.
#[derive(Clone, Copy, Default)]
pub(crate) struct Rates {
    pub(crate) disk_failures: f64,
    /// For each TB.
    pub(crate) bad_sectors: f64,
    pub(crate) scrub_every: f64,
    pub(crate) rebuild_after: f64,
    pub(crate) operator_delay: f64,
    /// Bytes per second.
    pub(crate) rebuild_speed: f64,
    pub(crate) disk_data: f64,
    pub(crate) object_size: f64,
    pub(crate) metadata_size: f64,
    pub(crate) metadata_damage_lasts: f64,
    pub(crate) machine_losses: f64,
    pub(crate) zone_losses: f64,
    pub(crate) region_losses: f64,
    pub(crate) machine_outages: f64,
    pub(crate) machine_outage_lasts: f64,
    pub(crate) zone_outages: f64,
    pub(crate) zone_outage_lasts: f64,
    pub(crate) replication_lag: f64,
    pub(crate) failover_after: f64,
    pub(crate) region_repair: f64,
}

#[derive(Clone, Copy)]
enum Kind {
    Rate,
    Time,
    Size,
}

/// One input of the model.
pub struct Input {
    pub flag: &'static str,
    pub meaning: &'static str,
    pub default: &'static str,
    /// The origin of the default. docs/reference/durability.md has the full references.
    pub(crate) source: &'static str,
    kind: Kind,
    field: fn(&mut Rates) -> &mut f64,
}

const ASSUMPTION: &str = "assumption";
const LEFT_OUT: &str = "left out";
const GIVEN: &str = "your flag";

pub(crate) const DISK_DATA: &str = "disk-data";
pub(crate) const REPLICATION_LAG: &str = "replication-lag";

/// The inputs that matter only with a second region.
const OF_SECOND_REGION: [&str; 3] = [REPLICATION_LAG, "failover-after", "region-repair"];

macro_rules! inputs {
    ($($field:ident $flag:literal $kind:ident $default:literal, $source:expr, $meaning:literal;)+) => {
        pub const INPUTS: &[Input] = &[$(Input {
            flag: $flag,
            meaning: $meaning,
            default: $default,
            source: $source,
            kind: Kind::$kind,
            field: |rates| &mut rates.$field,
        },)+];
    };
}

inputs! {
    disk_failures "disk-failures" Rate "1.57%", "Backblaze, 2024", "failures of a device in a year";
    bad_sectors "bad-sectors" Rate "0.42", "from a Seagate manual", "new unreadable sectors in a TB and a year";
    scrub_every "scrub-every" Time "7d", "Cairn's interval", "time between two scrubs of a disk";
    rebuild_after "rebuild-after" Time "15min", "default of the setting", "time until other disks take over";
    operator_delay "operator-delay" Time "24h", ASSUMPTION, "time until a person has replaced dead hardware";
    rebuild_speed "rebuild-speed" Size "50MiB", "Cairn's benchmark", "bytes that are rebuilt in a second";
    disk_data "disk-data" Size "10TB", ASSUMPTION, "bytes on each disk";
    object_size "object-size" Size "16MiB", ASSUMPTION, "size of the object";
    metadata_size "metadata-size" Size "10GB", ASSUMPTION, "size of one copy of the metadata";
    metadata_damage_lasts "metadata-damage-lasts" Time "30d", ASSUMPTION, "time until bad metadata is noticed";
    machine_losses "machine-losses" Rate "0.1%", ASSUMPTION, "losses of a machine with all its disks in a year";
    zone_losses "zone-losses" Rate "0", LEFT_OUT, "losses of a zone with all its disks in a year";
    region_losses "region-losses" Rate "0", LEFT_OUT, "losses of the whole cluster in a year";
    machine_outages "machine-outages" Rate "4", ASSUMPTION, "outages of a machine in a year, with restarts";
    machine_outage_lasts "machine-outage-lasts" Time "30min", ASSUMPTION, "mean time of a machine's outage";
    zone_outages "zone-outages" Rate "0.4", "from Google, 2008", "outages of a zone in a year";
    zone_outage_lasts "zone-outage-lasts" Time "6h", "Google, 2008", "mean time of a zone's outage";
    replication_lag "replication-lag" Time "60s", ASSUMPTION, "time until an object is in the second region";
    failover_after "failover-after" Time "1h", ASSUMPTION, "time until a person has moved the clients there";
    region_repair "region-repair" Time "30d", ASSUMPTION, "time until a person has mended a region's loss";
}

impl Input {
    /// Returns the word for the flag's value in the help.
    pub fn value_name(&self) -> &'static str {
        match self.kind {
            Kind::Rate => "RATE",
            Kind::Time => "DURATION",
            Kind::Size => "SIZE",
        }
    }

    /// Returns the value in the unit of the model, or a message for the user.
    pub fn parse(&self, text: &str) -> Result<f64, String> {
        match self.kind {
            Kind::Rate => rate(text),
            Kind::Time => hours(text),
            Kind::Size => cairn_config::size(text, 1, u64::MAX).map(|bytes| bytes as f64),
        }
    }
}

fn rate(text: &str) -> Result<f64, String> {
    let number = match text.strip_suffix('%') {
        Some(percent) => percent.trim_end().parse().map(|percent: f64| percent / 100.0),
        None => text.parse(),
    };
    let valid = number.ok().filter(|rate| (0.0..=PER_YEAR_MAX).contains(rate));
    valid.ok_or_else(|| format!("{text:?} is not a yearly rate from 0 to {PER_YEAR_MAX}, such as 0.02 or 2%"))
}

fn hours(text: &str) -> Result<f64, String> {
    let hours = cairn_config::duration(text, Duration::ZERO)?.as_secs_f64() / 3_600.0;
    if hours > HOURS_MAX { Err(format!("{text} is too long: the maximum is {}d", HOURS_MAX / 24.0)) } else { Ok(hours) }
}

/// An input, as an estimate names it.
#[derive(Serialize, Clone, Debug)]
pub(crate) struct InputLine {
    pub(crate) flag: &'static str,
    /// A valid value of the flag.
    pub(crate) value: String,
    pub(crate) source: &'static str,
    pub(crate) meaning: &'static str,
}

/// The inputs of one question: the defaults, and the values that replace them.
#[derive(Clone, Default)]
pub struct Inputs {
    replaced: BTreeMap<&'static str, InputLine>,
}

impl Inputs {
    /// Replaces the default of `flag` with the user's value.
    pub fn give(&mut self, flag: &str, value: &str) -> Result<(), String> {
        let input = INPUTS.iter().find(|input| input.flag == flag).ok_or_else(|| format!("--{flag} is unknown"))?;
        input.parse(value)?;
        self.replaced.insert(input.flag, InputLine { value: value.to_owned(), source: GIVEN, ..line_of(input) });
        Ok(())
    }

    /// Replaces the default of `flag` with a value of the running cluster, unless the user has given one.
    pub(crate) fn measure(&mut self, flag: &str, value: String) {
        let input = INPUTS.iter().find(|input| input.flag == flag).expect("the flag is in the table");
        self.replaced.entry(input.flag).or_insert_with(|| InputLine {
            value,
            source: "this cluster",
            ..line_of(input)
        });
    }

    pub(crate) fn rates(&self) -> Rates {
        let mut rates = Rates::default();
        for input in INPUTS {
            *(input.field)(&mut rates) = input.parse(&self.line(input).value).expect("only valid values are kept");
        }
        rates
    }

    /// Returns the flags that the user has given, and that matter only with a second region.
    pub(crate) fn given_for_second_region(&self) -> impl Iterator<Item = &'static str> {
        OF_SECOND_REGION.into_iter().filter(|flag| self.replaced.get(flag).is_some_and(|line| line.source == GIVEN))
    }

    /// Lists the inputs of an estimate.
    pub(crate) fn lines(&self, has_second_region: bool) -> Vec<InputLine> {
        let used = INPUTS.iter().filter(|input| has_second_region || !OF_SECOND_REGION.contains(&input.flag));
        used.map(|input| self.line(input)).collect()
    }

    fn line(&self, input: &Input) -> InputLine {
        self.replaced.get(input.flag).cloned().unwrap_or_else(|| line_of(input))
    }
}

fn line_of(input: &Input) -> InputLine {
    InputLine { flag: input.flag, value: input.default.to_owned(), source: input.source, meaning: input.meaning }
}

#[cfg(test)]
mod tests {
    use cairn_config::{Role, keys_of};

    use super::{DISK_DATA, Inputs, REPLICATION_LAG};

    #[test]
    fn values_arrive_in_the_units_of_the_model() {
        let mut inputs = Inputs::default();
        for (flag, value) in [("disk-failures", "50%"), ("machine-outages", "2"), ("operator-delay", "90min")] {
            inputs.give(flag, value).unwrap();
        }
        let rates = inputs.rates();
        let found = [rates.disk_failures, rates.machine_outages, rates.operator_delay, rates.disk_data];
        assert_eq!(found, [0.5, 2.0, 1.5, 1e13]);
    }

    #[test]
    fn values_without_a_meaning_are_refused() {
        let rates = ["-1", "NaN", "inf", "1001", "", "%", "often"].map(|value| ("disk-failures", value));
        let others = [("rebuild-speed", "0"), ("scrub-every", "7"), ("scrub-every", "3651d"), ("luck", "1")];
        for (flag, value) in rates.into_iter().chain(others) {
            assert!(Inputs::default().give(flag, value).is_err(), "--{flag} {value}");
        }
    }

    #[test]
    fn a_flag_wins_over_the_cluster_and_the_cluster_over_the_default() {
        let mut inputs = Inputs::default();
        inputs.give(DISK_DATA, "1TB").unwrap();
        inputs.measure(DISK_DATA, "2TB".to_owned());
        inputs.measure(REPLICATION_LAG, "2h".to_owned());
        assert_eq!([inputs.rates().disk_data, inputs.rates().replication_lag], [1e12, 2.0]);
    }

    #[test]
    fn rebuild_after_has_the_default_of_the_setting() {
        let key = keys_of(Role::Server).find(|key| key.name == "rebuild-after").unwrap();
        let lines = Inputs::default().lines(false);
        assert_eq!(lines.iter().find(|line| line.flag == key.name).map(|line| line.value.as_str()), key.default);
    }
}
