//! Decides whether the source's address still leads to the store that `start` has found there.

use cairn_catalog::format::SOURCE_PIN_FORMAT;
use cairn_imports::progress::{Control, Stage};
use cairn_metadata::MetadataError;
use cairn_model::admin::AdminError;
use cairn_model::buckets::{Migration, Phase};
use cairn_model::{Model, unfinished_upgrade};
use cairn_remotes::{Answerer, Astray, BucketIdentity, CallError, StorePin, StoreSigns, printable};
use cairn_runtime::boxed;
use cairn_sources::{S3Address, SourceAddress};
use cairn_types::BucketId;
use cairn_types::planted::Bug;

use crate::ProofError;
use crate::phases::Attached;
use crate::progress::Progress;

/// Begins the reason of each stop that ends when the right store answers again.
const ASTRAY: &str = "the source's address leads to ";

/// The store at the endpoint of the source's remote, at one moment.
pub(crate) struct Sighting {
    pub(crate) endpoint: String,
    pub(crate) found: Found,
}

#[derive(Clone, Debug)]
pub(crate) enum Found {
    /// A migrating bucket of this cluster has refused the request, or the target itself has answered.
    Loop,
    Store(Answerer),
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum Verdict {
    /// Holds all signs that are known by now.
    Same(StoreSigns),
    /// No sign speaks against the store, and too few speak for it.
    Unsure,
    Astray(Astray),
}

impl Sighting {
    /// Asks who answers. `target` is `None` for a bucket that does not exist yet.
    #[boxed]
    pub(crate) async fn of(model: &Model, address: &S3Address, target: Option<BucketId>) -> Result<Self, ProofError> {
        let remote = model.remotes().get(&address.remote).await?;
        let cluster = model.replication().cluster;
        let found = match remote.answerer(&address.bucket).await {
            Err(CallError::Astray(_)) => Found::Loop,
            Err(error) => return Err(error.into()),
            Ok(mut answerer) => {
                // The identity still shows the cluster if a proxy has dropped the mark of the request.
                let own = BucketIdentity::parse(&answerer.signs.id).filter(|identity| identity.cluster == cluster);
                answerer.signs.is_own_cluster |= own.is_some();
                if own.is_some_and(|own| Some(own.bucket) == target) { Found::Loop } else { Found::Store(answerer) }
            }
        };
        Ok(Self { endpoint: remote.row.endpoint.clone(), found })
    }

    /// Says where the address leads, and how the operator mends that.
    pub(crate) fn reason(&self, astray: Astray, address: &S3Address, bucket: &str) -> String {
        let endpoint = &self.endpoint;
        let mend = format!(
            "Give the source an address that does not move: `cairn admin remote set {} --url URL`. The migration \
             then goes on by itself",
            address.remote
        );
        match (astray, &self.found, &address.pin) {
            (Astray::AnotherStore, Found::Store(found), Some(pin)) => format!(
                "{ASTRAY}{astray}: {endpoint} was {}, and is now {}. {mend}. If the objects have moved to that store, \
                 run `cairn migrate resume {bucket} --accept-source`",
                pin.signs, found.signs
            ),
            (_, Found::Loop, Some(pin)) if pin.signs.is_own_cluster => format!(
                "{ASTRAY}{astray}, where {} is a migrating bucket. Finish or cancel the migration into that bucket. \
                 This one then goes on by itself",
                printable(&address.bucket)
            ),
            _ => format!("{ASTRAY}{astray}: the name in {endpoint} has probably moved to Cairn. {mend}"),
        }
    }
}

/// Compares the store that answers with the pinned one. A migration that release 0.2.0 has started has no pin, so the
/// first store that admits its key counts as the source. That can be another bucket of this cluster.
pub(crate) fn judge(pinned: Option<&StoreSigns>, found: &Found) -> Verdict {
    if Bug::SourceNotChecked.is_planted() {
        return Verdict::Unsure;
    }
    let Found::Store(Answerer { signs, has_admitted }) = found else { return Verdict::Astray(Astray::ThisCluster) };
    match pinned {
        None if *has_admitted => Verdict::Same(signs.clone()),
        None if signs.is_own_cluster => Verdict::Astray(Astray::ThisCluster),
        None => Verdict::Unsure,
        Some(pinned) if signs.is_own_cluster && !pinned.is_own_cluster => Verdict::Astray(Astray::ThisCluster),
        Some(pinned) if pinned.is_contradicted_by(signs) => Verdict::Astray(Astray::AnotherStore),
        Some(pinned) if !pinned.is_confirmed_by(signs) => Verdict::Unsure,
        Some(pinned) if *has_admitted => Verdict::Same(pinned.completed_by(signs)),
        Some(pinned) => Verdict::Same(pinned.clone()),
    }
}

/// Returns whether the migration is stopped because its source's address leads astray.
pub(crate) fn is_astray(control: &Control) -> bool {
    control.stopped.as_ref().is_some_and(|reason| reason.starts_with(ASTRAY))
}

/// Lifts such a stop. The next pass stops again if the address is still wrong.
pub(crate) fn lift_stop(control: &mut Control) {
    if is_astray(control) {
        control.stopped = None;
        control.is_pass_requested |= control.pass.stage == Stage::Idle;
    }
}

/// Stops the migration, and gives its pass up, because a part of the pass may have read the wrong store. An order to
/// finish must not outlive the command that has failed. An audit would end with its pass, so that pass waits.
pub(crate) fn stop(progress: &mut Progress, phase: Phase, reason: &str) {
    if progress.control.stopped.is_none() && phase != Phase::Auditing {
        progress.close_pass();
    }
    progress.control.stopped = Some(reason.to_owned());
}

/// Returns whether the cluster stores pins. Before that, it still recognises itself.
pub(crate) async fn stores_pins(model: &Model) -> Result<bool, MetadataError> {
    Ok(unfinished_upgrade(model, SOURCE_PIN_FORMAT).await?.is_none())
}

pub(crate) fn set_pin(migration: &mut Migration, pin: &StorePin) {
    if let SourceAddress::S3(address) = &mut migration.source {
        address.pin = Some(pin.clone());
    }
}

/// Pins the store that answers for a migration which is about to start.
#[boxed]
pub(crate) async fn pin_at_start(
    model: &Model,
    migration: &mut Migration,
    target: Option<BucketId>,
) -> Result<(), AdminError> {
    let Some(address) = migration.source.as_s3() else { return Ok(()) };
    let refused = |reason: &str| AdminError::Refused(format!("cannot migrate {}: {reason}", migration.source));
    let sighting = Sighting::of(model, address, target).await.map_err(|error| refused(&error.0))?;
    let Found::Store(found) = sighting.found else { return Err(refused(&format!("{ASTRAY}this cluster"))) };
    if stores_pins(model).await? && !Bug::SourceNotChecked.is_planted() {
        set_pin(migration, &StorePin::to(found.signs));
    }
    Ok(())
}

/// Makes the store that answers now the source.
#[boxed]
pub(crate) async fn accept_source(attached: &mut Attached) -> Result<(), AdminError> {
    let source = attached.migration.source.clone();
    let refused = |reason: &str| AdminError::Refused(format!("cannot accept the store behind {source}: {reason}"));
    let address = source.as_s3().ok_or_else(|| refused("only an S3 source is tied to a store"))?;
    let sighting = Sighting::of(&attached.model, address, Some(attached.bucket.id)).await;
    let sighting = sighting.map_err(|error| refused(&error.0))?;
    let signs = match &sighting.found {
        Found::Store(found) if found.has_admitted || !found.signs.is_own_cluster => found.signs.clone(),
        _ => return Err(refused(&sighting.reason(Astray::ThisCluster, address, &attached.name()))),
    };
    tracing::info!(bucket = attached.name(), store = %signs, "a migration has a new source");
    if stores_pins(&attached.model).await? {
        let pin = StorePin::to(signs);
        attached.change(&|migration| set_pin(migration, &pin)).await?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use cairn_imports::progress::{PassKind, PassState, Stage};
    use cairn_model::buckets::Phase;
    use cairn_remotes::{Answerer, Astray, StoreSigns};

    use super::{ASTRAY, Found, Verdict, is_astray, judge, lift_stop, stop};
    use crate::progress::Progress;

    const THIS_CLUSTER: Verdict = Verdict::Astray(Astray::ThisCluster);

    fn store(kind: &str, id: &str) -> StoreSigns {
        StoreSigns { kind: kind.into(), id: id.into(), ..StoreSigns::default() }
    }

    fn own(id: &str) -> StoreSigns {
        StoreSigns { is_own_cluster: true, ..store("Cairn", id) }
    }

    fn admits(signs: StoreSigns) -> Found {
        Found::Store(Answerer { signs, has_admitted: true })
    }

    fn denies(signs: StoreSigns) -> Found {
        Found::Store(Answerer { signs, has_admitted: false })
    }

    #[test]
    fn the_own_cluster_is_astray_whatever_it_answers() {
        for found in [Found::Loop, denies(own("")), admits(own("here/7"))] {
            assert_eq!(judge(Some(&store("MinIO", "a")), &found), THIS_CLUSTER, "{found:?}");
        }
    }

    #[test]
    fn a_bucket_of_the_own_cluster_can_be_chosen() {
        let chosen = own("here/7");
        assert_eq!(judge(Some(&chosen), &admits(own("here/7"))), Verdict::Same(chosen.clone()));
        assert_eq!(judge(Some(&chosen), &admits(own("here/8"))), Verdict::Astray(Astray::AnotherStore));
        assert_eq!(judge(Some(&chosen), &Found::Loop), THIS_CLUSTER);
    }

    #[test]
    fn a_refusal_can_show_another_store_but_teaches_no_sign() {
        let pinned = store("MinIO", "");
        assert_eq!(judge(Some(&pinned), &denies(store("Cairn", ""))), Verdict::Astray(Astray::AnotherStore));
        assert_eq!(judge(Some(&pinned), &denies(store("MinIO", "a"))), Verdict::Same(pinned.clone()));
        assert_eq!(judge(Some(&pinned), &admits(store("MinIO", "a"))), Verdict::Same(store("MinIO", "a")));
        assert_eq!(judge(Some(&pinned), &denies(StoreSigns::default())), Verdict::Unsure);
    }

    #[test]
    fn a_migration_without_a_pin_takes_the_first_store_that_admits_its_key() {
        assert_eq!(judge(None, &admits(store("MinIO", "a"))), Verdict::Same(store("MinIO", "a")));
        assert_eq!(judge(None, &denies(store("MinIO", ""))), Verdict::Unsure);
        assert_eq!([Found::Loop, denies(own(""))].map(|found| judge(None, &found)), [THIS_CLUSTER; 2]);
    }

    #[test]
    fn a_stop_drops_an_order_to_finish_and_keeps_an_audit() {
        let stopped = |kind, phase| {
            let mut progress = Progress::default();
            progress.control.pass = PassState { id: 1, kind, stage: Stage::Verifying, ..PassState::default() };
            stop(&mut progress, phase, &format!("{ASTRAY}nowhere"));
            assert!(is_astray(&progress.control));
            lift_stop(&mut progress.control);
            progress.control
        };
        let finish = stopped(PassKind::Finish, Phase::Finishing);
        assert!(finish.stopped.is_none() && finish.is_pass_requested && !finish.pass.is_finishing());
        let audit = stopped(PassKind::Verify, Phase::Auditing).pass;
        assert_eq!((audit.id, audit.kind, audit.stage), (1, PassKind::Verify, Stage::Verifying));
    }

    #[test]
    fn other_stops_wait_for_the_operator() {
        let mut progress = Progress::default();
        progress.control.stopped = Some("the server's listing is not sorted".into());
        lift_stop(&mut progress.control);
        assert!(progress.control.stopped.is_some());
    }
}
