//! The question of `cairn admin durability`, and its answer in the form that `--json` prints.

use anyhow::Result;
use serde::Serialize;

use crate::cluster::{Changes, Cluster, Pool, Shape, distinct};
use crate::groups::Groups;
use crate::inputs::{InputLine, Inputs, Rates};
use crate::limits::{AVAILABILITY_MAX, NINES_MAX};
use crate::model::{Model, loss_of_two_regions, outage_of_two_regions};
use crate::running::{self, Answers};

const LEFT_OUT: [&str; 4] = [
    "failures with a common cause: a bad batch of disks, firmware, a flood, or a fire beyond the rates above",
    "bugs in Cairn, the kernel or the file system, and disks that lie about flushes",
    "operators and attackers: wrong commands, deletions, ignored alerts, a lost cluster key",
    "full disks, overload, elections, the network and the load balancer",
];

const BACKUPS: &str = "backups do not improve the figures: lost metadata counts as lost objects, although a backup on \
                       other hardware brings back those that are older than the backup";

pub enum Subject {
    Running(Box<Answers>),
    Described(Shape),
}

pub struct Question {
    pub subject: Subject,
    pub changes: Changes,
    /// Counts a second region, even if no bucket replicates.
    pub assumes_second_region: bool,
    pub inputs: Inputs,
}

/// A cluster, and the remarks on it that an estimate must repeat.
pub(crate) struct Facts {
    pub(crate) cluster: Cluster,
    pub(crate) warnings: Vec<String>,
    pub(crate) notes: Vec<String>,
    /// The number of buckets whose replication to another region works.
    pub(crate) replicated_buckets: usize,
    /// The bytes that the largest disk of a running cluster can hold.
    pub(crate) disk_capacity: Option<f64>,
}

#[derive(Serialize, Debug)]
pub struct Estimate {
    /// `running`, `changed` (running, with facts from flags) or `described`.
    pub(crate) cluster: &'static str,
    /// Reasons why the cluster is, or may be, less safe now than the figures say.
    pub(crate) warnings: Vec<String>,
    pub(crate) hardware: Hardware,
    pub(crate) pools: Vec<PoolEstimate>,
    /// For an object up to `inline-limit`, which is stored in the metadata.
    pub(crate) small_object_loss: Loss,
    /// A bound for all objects together. A second region does not count.
    pub(crate) any_loss: Loss,
    pub(crate) notes: Vec<String>,
    pub(crate) inputs: Vec<InputLine>,
    pub(crate) left_out: [&'static str; 4],
}

#[derive(Serialize, Debug)]
pub(crate) struct Hardware {
    pub(crate) disks: usize,
    /// The devices of these disks.
    pub(crate) devices: usize,
    pub(crate) machines: usize,
    pub(crate) zones: usize,
    /// The fewest members of a shard, with a learner.
    pub(crate) metadata_copies: usize,
    pub(crate) gateways: usize,
}

#[derive(Serialize, Debug)]
pub(crate) struct PoolEstimate {
    pub(crate) class: String,
    pub(crate) geometry: String,
    pub(crate) across: &'static str,
    pub(crate) groups: usize,
    /// Without loss of data, as `cairn admin status` counts while all parts work.
    pub(crate) may_fail: MayFail,
    pub(crate) disk_repair_hours: f64,
    pub(crate) disk_repair_needs_operator: bool,
    #[serde(flatten)]
    pub(crate) figures: Figures,
    /// `object_loss`, if no machine, zone or region is ever destroyed.
    pub(crate) object_loss_by_disks: Loss,
    /// `object_loss` once the disks of a running cluster are full, and so take longer to rebuild.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) object_loss_when_full: Option<Loss>,
    /// The figures for an object that a rule replicates to a second region.
    pub(crate) replicated: Option<Figures>,
}

#[derive(Serialize, Debug)]
pub(crate) struct MayFail {
    pub(crate) disks: u8,
    pub(crate) nodes: u8,
    pub(crate) zones: u8,
}

#[derive(Serialize, Clone, Copy, Debug)]
pub(crate) struct Figures {
    pub(crate) object_loss: Loss,
    /// The share of time in which reads work.
    pub(crate) read_availability: f64,
    pub(crate) write_availability: f64,
}

#[derive(Serialize, Clone, Copy, PartialEq, Debug)]
pub(crate) struct Loss {
    /// The chance of a loss within a year.
    pub(crate) chance: f64,
    /// The leading nines in the chance of no loss.
    pub(crate) nines: u8,
}

impl Loss {
    pub(crate) fn at(per_year: f64) -> Self {
        let chance = -(-per_year).exp_m1();
        let nines = (-chance.log10()).floor().clamp(0.0, NINES_MAX.into()) as u8;
        Self { chance: chance.max(1.0 / 10_f64.powi(NINES_MAX.into())), nines }
    }
}

fn availability(outage_share: f64) -> f64 {
    (1.0 - outage_share).clamp(0.0, AVAILABILITY_MAX)
}

impl Question {
    pub fn answer(self) -> Result<Estimate> {
        let Self { subject, changes, assumes_second_region, mut inputs } = self;
        let is_changed = changes.geometry.is_some() || changes.metadata_copies.or(changes.gateways).is_some();
        let (kind, mut facts) = match subject {
            Subject::Described(shape) => ("described", described(shape)?),
            Subject::Running(answers) => {
                (if is_changed { "changed" } else { "running" }, running::facts(*answers, &mut inputs)?)
            }
        };
        facts.cluster.change(changes)?;
        let has_second_region = assumes_second_region || facts.replicated_buckets > 0;
        let Facts { cluster, warnings, mut notes, disk_capacity, .. } = facts;
        let rates = inputs.rates();
        let pools =
            cluster.pools.iter().map(|pool| PoolLosses::of(&cluster, pool, rates, disk_capacity, has_second_region));
        let pools: Vec<PoolLosses> = pools.collect::<Result<_>>()?;
        let any_loss = pools[0].of_any_shard + pools.iter().map(|pool| pool.of_any_fragments).sum::<f64>();
        if has_second_region {
            notes.push(second_region_note(assumes_second_region));
        } else {
            let unused = inputs.given_for_second_region();
            notes.extend(unused.map(|flag| format!("--{flag} has no effect on one region. Add --second-region")));
        }
        notes.push(BACKUPS.to_owned());
        Ok(Estimate {
            cluster: kind,
            warnings,
            hardware: Hardware::of(&cluster),
            small_object_loss: Loss::at(pools[0].of_small_object),
            any_loss: Loss::at(any_loss),
            pools: pools.into_iter().map(|pool| pool.estimate).collect(),
            notes,
            inputs: inputs.lines(has_second_region),
            left_out: LEFT_OUT,
        })
    }
}

fn described(shape: Shape) -> Result<Facts> {
    let cluster = Cluster::described(shape)?;
    let mut notes = vec!["each disk is taken to have its own device, and the others room for its data".to_owned()];
    if !cluster.is_server {
        let shared = "metadata nodes and gateways are taken to run on the machines of storage nodes, spread over the \
                      zones. Each metadata node has its own device";
        notes.push(shared.to_owned());
    }
    Ok(Facts { cluster, warnings: Vec::new(), notes, replicated_buckets: 0, disk_capacity: None })
}

fn second_region_note(is_assumed: bool) -> String {
    let origin = if is_assumed { "--second-region assumes a region" } else { "the second region is taken to be" };
    format!(
        "{origin} like this one, on independent hardware. Its loss is for an object's first year, and its availability \
         needs a person who fails over and moves the clients"
    )
}

/// The estimate of a pool, and the yearly losses that add up to those of the cluster.
struct PoolLosses {
    estimate: PoolEstimate,
    of_small_object: f64,
    of_any_shard: f64,
    /// The losses in the pool beyond `of_small_object`.
    of_any_fragments: f64,
}

impl PoolLosses {
    fn of(
        cluster: &Cluster,
        pool: &Pool,
        rates: Rates,
        disk_capacity: Option<f64>,
        has_second_region: bool,
    ) -> Result<Self> {
        let groups = Groups::build(cluster, pool)?;
        let model = Model::new(cluster, pool, &groups, rates);
        let of_disks = Rates { machine_losses: 0.0, zone_losses: 0.0, region_losses: 0.0, ..rates };
        let when_full =
            disk_capacity.filter(|bytes| *bytes > rates.disk_data).map(|disk_data| Rates { disk_data, ..rates });
        let loss_with = |rates| Loss::at(Model::new(cluster, pool, &groups, rates).object_loss());
        let loss = model.object_loss();
        let reads = model.read_outages();
        let writes = model.write_outages();
        let repair = model.disk_repair();
        let [disks, nodes, zones] = groups.may_fail().map(|margin| margin.count);
        let estimate = PoolEstimate {
            class: pool.class.clone(),
            geometry: pool.geometry.to_string(),
            across: groups.target.domain.plural(),
            groups: groups.count,
            may_fail: MayFail { disks, nodes, zones },
            disk_repair_hours: repair.hours,
            disk_repair_needs_operator: repair.needs_operator,
            figures: Figures {
                object_loss: Loss::at(loss),
                read_availability: availability(reads.share),
                write_availability: availability(writes.share),
            },
            object_loss_by_disks: loss_with(of_disks),
            object_loss_when_full: when_full.map(loss_with),
            replicated: has_second_region.then(|| Figures {
                object_loss: Loss::at(loss_of_two_regions(loss, rates)),
                read_availability: availability(outage_of_two_regions(reads, rates)),
                write_availability: availability(outage_of_two_regions(writes, rates)),
            }),
        };
        let of_small_object = model.small_object_loss();
        // The pool has at least the one object, even if its disks are nearly empty.
        let of_any_fragments = (model.pool_loss().max(loss) - of_small_object).max(0.0);
        Ok(Self { estimate, of_small_object, of_any_shard: model.metadata_loss(), of_any_fragments })
    }
}

impl Hardware {
    fn of(cluster: &Cluster) -> Self {
        Self {
            disks: cluster.disks.len(),
            devices: distinct(cluster.disks.iter().map(|disk| disk.location.device)),
            machines: distinct(cluster.locations().map(|location| location.machine)),
            zones: distinct(cluster.locations().map(|location| location.zone)),
            metadata_copies: cluster.shards.iter().map(Vec::len).fold(cluster.root_shard.len(), usize::min),
            gateways: cluster.gateways.len(),
        }
    }
}

#[cfg(test)]
impl Question {
    /// Returns a question with all defaults.
    pub(crate) fn about(subject: Subject) -> Self {
        Self { subject, changes: Changes::default(), assumes_second_region: false, inputs: Inputs::default() }
    }
}

#[cfg(test)]
mod tests {
    use super::{Loss, Question, Shape, Subject};
    use crate::INPUTS;

    #[test]
    fn nines_are_rounded_down_and_capped() {
        let nines = |per_year| Loss::at(per_year).nines;
        assert_eq!([1e9, 0.2, 0.09, 1.1e-12, 0.9e-12, 1e-40, 0.0].map(nines), [0, 0, 1, 11, 12, 15, 15]);
        assert_eq!([Loss::at(0.0).chance, Loss::at(1e9).chance], [1e-15, 1.0]);
    }

    #[test]
    fn an_estimate_for_one_region_names_the_flags_that_need_two() {
        let notes_about_the_flag = |assumes_second_region| {
            let about = Question::about(Subject::Described(Shape { nodes: 3, disks_per_node: 2, zones: 1 }));
            let mut question = Question { assumes_second_region, ..about };
            question.inputs.give("replication-lag", "1h").unwrap();
            question.answer().unwrap().notes.into_iter().filter(|note| note.contains("no effect")).collect::<Vec<_>>()
        };
        assert_eq!(notes_about_the_flag(false), ["--replication-lag has no effect on one region. Add --second-region"]);
        assert!(notes_about_the_flag(true).is_empty());
    }

    #[test]
    fn the_extremes_of_all_inputs_give_numbers() {
        for [rate, time, size] in [["0", "0s", "1"], ["1000", "3650d", "1"], ["1000", "0s", "16000PB"]] {
            let mut question = Question::about(Subject::Described(Shape { nodes: 3, disks_per_node: 2, zones: 2 }));
            question.assumes_second_region = true;
            for input in INPUTS {
                let value = match input.value_name() {
                    "RATE" => rate,
                    "DURATION" => time,
                    _ => size,
                };
                question.inputs.give(input.flag, value).unwrap();
            }
            let estimate = question.answer().unwrap();
            // JSON has no form for NaN or infinity, and writes null.
            assert!(!serde_json::to_string(&estimate).unwrap().contains("null"), "{estimate:?}");
            assert_eq!(estimate.any_loss.nines, if rate == "0" { 15 } else { 0 });
        }
    }
}
