//! The shape of a run's cluster and the operator's steps. Both follow from the seed, before the run begins.

use std::time::Duration;

use cairn_runtime::sim::Random;

use crate::cluster::Shape;

/// Number of steps in a run.
const STEPS: usize = 3;

/// A procedure of `docs/operate/`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Step {
    /// Adds disks or nodes to a cluster with a single disk, and takes that disk away.
    OutgrowFirstDisk,
    AddDisk,
    AddNode,
    /// Drains a disk, removes it and pulls it.
    TakeDiskAway,
    /// A disk dies, and an empty one replaces it.
    ReplaceDisk,
    /// A disk dies, and is removed without a replacement.
    RemoveDeadDisk,
    /// A disk is unmounted for a while. Sometimes the node restarts meanwhile, or the disk is removed by mistake.
    UnmountDisk,
    /// Carries a disk to another node, or all disks of a node to a new machine.
    MoveDisk,
    /// Puts an old copy of a disk in its place.
    PutBackOldCopy,
    /// Stops a storage node for a while, starts it, and waits until it is ready.
    RestartNode,
    /// Stops two storage nodes in order, one after the other, each as soon as it says that it may stop.
    RestartInTurn,
    /// Removes a metadata node. Often another one is killed just after the command.
    RemoveMetadataNode,
    /// Two of three metadata nodes are lost, and the last one continues alone.
    RecoverMetadata,
    /// All metadata nodes are lost, and one is restored from a backup.
    RestoreMetadata,
}

const ON_A_SERVER: &[Step] =
    &[Step::AddDisk, Step::TakeDiskAway, Step::ReplaceDisk, Step::RemoveDeadDisk, Step::UnmountDisk];
const ON_ONE_NODE: &[Step] = &[
    Step::AddDisk,
    Step::TakeDiskAway,
    Step::ReplaceDisk,
    Step::RemoveDeadDisk,
    Step::UnmountDisk,
    Step::PutBackOldCopy,
];
const ON_MANY_NODES: &[Step] = &[Step::AddNode, Step::MoveDisk, Step::MoveDisk, Step::RestartNode, Step::RestartInTurn];
const ON_METADATA: &[Step] =
    &[Step::RemoveMetadataNode, Step::RemoveMetadataNode, Step::RecoverMetadata, Step::RestoreMetadata];

#[derive(Clone)]
pub(crate) struct Script {
    pub(crate) shape: Shape,
    pub(crate) steps: Vec<Step>,
}

impl Script {
    pub(crate) fn of(seed: u64) -> Self {
        let mut random = Random::new(seed);
        // With the long time, only the operator's commands end the wait for a missing disk.
        let rebuild_after = Duration::from_secs(if random.chance(1, 2) { 4 } else { 900 });
        // Idle shards and nodes take most of a run's time, so a cluster has few of them.
        let one = Shape { metadata: 1, data_shards: 1, storage: 1, gateways: 1, rebuild_after, ..Shape::WHOLE };
        let (shape, choices) = match seed % 5 {
            0 => (one, ON_ONE_NODE.to_vec()),
            1 if seed % 10 == 6 => {
                (Shape { disks_per_node: 3 + random.index(5), rebuild_after, ..Shape::SERVER }, ON_A_SERVER.to_vec())
            }
            1 => (Shape { disks_per_node: 3 + random.index(5), ..one }, ON_ONE_NODE.to_vec()),
            2 => (Shape { storage: 6 + random.index(2), ..one }, [ON_ONE_NODE, ON_MANY_NODES].concat()),
            3 => {
                let shape = Shape { storage: 3 + random.index(3), disks_per_node: 1 + random.index(2), ..one };
                (shape, [ON_ONE_NODE, ON_MANY_NODES].concat())
            }
            _ => {
                let shape = Shape { storage: 3 + random.index(4), metadata: 3, data_shards: 2, ..one };
                (shape, [ON_ONE_NODE, ON_MANY_NODES, ON_METADATA, ON_METADATA, ON_METADATA].concat())
            }
        };
        let mut steps: Vec<Step> = (0..STEPS).map(|_| choices[random.index(choices.len())]).collect();
        if shape.storage * shape.disks_per_node == 1 {
            steps[0] = Step::OutgrowFirstDisk;
        }
        // A recovery or a restore uses up two spare metadata nodes, and a removal uses up one.
        let spare_metadata = steps.iter().map(|step| match step {
            Step::RecoverMetadata | Step::RestoreMetadata => 2,
            Step::RemoveMetadataNode => 1,
            _ => 0,
        });
        Self { shape: Shape { spare_metadata: spare_metadata.sum(), ..shape }, steps }
    }
}
