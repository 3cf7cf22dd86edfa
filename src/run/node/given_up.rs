//! Lets a storage node remember two lists across restarts: the revoked certificates, and the metadata members that were
//! given up. A member is given up when `cairn admin metadata recover` or `restore` excludes it for good.
//!
//! Two given-up members could return and elect a leader of their own. Their metadata lacks all writes that were made
//! after the recovery. If a storage node trusted these members, it could delete the fragments of those writes, because
//! no row would refer to the fragments.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use cairn_directories as directories;
use cairn_runtime::OnExit;
use cairn_runtime::select::select;
use cairn_tls::{Credentials, Refusals};
use cairn_types::NodeId;
use parking_lot::Mutex;

use super::directory_use::ExaminedDirectory;
use super::examine::in_directory;
use super::local_disks::LocalDisks;

/// Pause between two checks of the lists on each disk. An outdated list is written again. This is also the longest wait
/// for one write.
const STORE_INTERVAL: Duration = Duration::from_secs(1);
/// Pause after a failed write, for example to a full disk.
const RETRY_PAUSE: Duration = Duration::from_secs(60);

/// The members that were given up. The task in `finder.rs` adds members, and never removes one.
pub(super) type GivenUp = Arc<Mutex<GivenUpMembers>>;

#[derive(Clone, Default)]
pub(super) struct GivenUpMembers {
    pub(super) listed: BTreeSet<NodeId>,
    /// All members with ids below this one are given up too. A restore uses this bound instead of a list, because its
    /// backup does not name the nodes that joined later.
    pub(super) below: NodeId,
}

impl GivenUpMembers {
    pub(super) fn contains(&self, node: &NodeId) -> bool {
        *node < self.below || self.listed.contains(node)
    }
}

/// Returns the given-up members that are stored on any of the disks. Adds the revoked certificates that are stored
/// there to `credentials`.
pub(super) fn recall(data: &[ExaminedDirectory], credentials: &Credentials) -> GivenUp {
    let revoked = data.iter().flat_map(|one| &one.revoked).cloned().collect();
    credentials.add_refusals(Refusals { revoked, ..Refusals::default() });
    let listed = data.iter().flat_map(|one| &one.given_up).copied().collect();
    let below = data.iter().map(|one| one.given_up_below).max().unwrap_or_default();
    Arc::new(Mutex::new(GivenUpMembers { listed, below }))
}

/// Starts a task that writes the given-up members and the revoked certificates to each open disk, whenever one of these
/// lists has grown.
pub(super) fn keep(given_up: GivenUp, credentials: Credentials, disks: Arc<LocalDisks>) {
    disks.options.context.tasks.clone().spawn("store given-up members", OnExit::Report, async move {
        select(disks.options.context.tasks.shutdown_requested(), store_always(&given_up, &credentials, &disks)).await;
    });
}

async fn store_always(given_up: &GivenUp, credentials: &Credentials, disks: &LocalDisks) {
    let clock = &disks.options.context.clock;
    let (mut stored, mut retries) = (BTreeMap::<_, (NodeId, usize)>::new(), BTreeMap::new());
    loop {
        for directory in disks.directories() {
            let Some(disk) = directory.open.try_lock().ok().and_then(|open| Some(open.as_ref()?.id)) else { continue };
            let (members, revoked) = (given_up.lock().clone(), credentials.refusals().revoked);
            // The lists only grow, so their total length shows whether they have changed.
            let state = (members.below, members.listed.len() + revoked.len());
            let is_paused = retries.get(&disk).is_some_and(|at| clock.now() < *at);
            if is_paused || stored.get(&disk).copied().unwrap_or_default() == state {
                continue;
            }
            let write = move |path: &Path| {
                // Each file is written even if another one fails.
                let listed = directories::keep_given_up(path, members.listed);
                let below = directories::keep_given_up_below(path, members.below);
                let revocations = directories::keep_revocations(path, &revoked);
                listed.and(below).and(revocations)
            };
            // After the timeout, a slow write still goes on in its thread. It counts as failed, and is repeated later.
            let written = clock.within(STORE_INTERVAL, in_directory(&directory.path, write)).await;
            if let Err(error) = written.unwrap_or_else(|elapsed| Err(elapsed.into())) {
                tracing::warn!(%disk, "cannot record the given-up members and revoked certificates: {error:#}");
                retries.insert(disk, clock.now() + RETRY_PAUSE);
            } else {
                stored.insert(disk, state);
            }
        }
        clock.sleep_about(STORE_INTERVAL).await;
    }
}
