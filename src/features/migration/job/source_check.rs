//! Checks who answers at the source's address: at both ends of a pass, while it runs, and while it is stopped.

use std::convert::Infallible;

use cairn_imports::progress::{Control, PassState, Stage};
use cairn_model::buckets::Migration;
use cairn_remotes::limits::REMOTE_LIST_AGE_MAX;
use cairn_remotes::{Astray, StorePin};
use cairn_runtime::boxed;
use cairn_sources::S3Address;

use super::Halt;
use super::step::Duty;
use super::worker::MigrationView;
use crate::identity::{self, Sighting, Verdict, is_astray, judge};
use crate::limits::{SOURCE_CHECK_PAUSE, TROUBLED_SOURCE_CHECK_PAUSE};
use crate::progress::Progress;

/// Returns whether the leader asks who answers before it does `duty`. `checked_pass` is the pass of its last check.
pub(super) fn is_check_due(control: &Control, duty: Duty, checked_pass: u64) -> bool {
    match (duty, control.pass.stage) {
        (Duty::TakeLead, _) | (_, Stage::Idle | Stage::Detaching) => false,
        // The end of these stages draws conclusions from the keys that the listings lack.
        (Duty::Advance, Stage::Copying | Stage::Verifying | Stage::Confirming) => true,
        _ => control.pass.id != checked_pass || control.problem.is_some(),
    }
}

/// Returns whether the passes or the gateways wait for the right store.
pub(super) fn awaits_source(migration: &Migration, control: &Control) -> bool {
    let pin = migration.source.as_s3().and_then(|address| address.pin.as_ref());
    is_astray(control) || pin.is_some_and(|pin| !pin.wrong_endpoint.is_empty())
}

#[derive(Clone, PartialEq, Eq, Debug)]
enum Reaction {
    /// Store the pin, and lift a stop.
    GoOn(StorePin),
    Stop(Astray),
    /// Go on with a pass, but lift no stop.
    KeepState,
    /// The address was wrong, and the store that answers now does not prove that it is the right one.
    StayStopped,
}

fn reaction(verdict: Verdict, pin: Option<&StorePin>, endpoint: &str) -> Reaction {
    match (verdict, pin) {
        (Verdict::Astray(astray), _) => Reaction::Stop(astray),
        (Verdict::Same(signs), Some(pin)) => {
            Reaction::GoOn(StorePin { signs, wrong_endpoint: String::new(), ..pin.clone() })
        }
        (Verdict::Same(signs), None) => Reaction::GoOn(StorePin::to(signs)),
        (Verdict::Unsure, Some(pin)) if pin.wrong_endpoint == endpoint => Reaction::StayStopped,
        // The operator has given the remote another address.
        (Verdict::Unsure, Some(pin)) if !pin.wrong_endpoint.is_empty() => {
            Reaction::GoOn(StorePin { wrong_endpoint: String::new(), ..pin.clone() })
        }
        (Verdict::Unsure, _) => Reaction::KeepState,
    }
}

impl MigrationView {
    /// Fails with `Overtaken` if the migration is stopped, or has got a new pin. Safe to cancel.
    #[boxed]
    pub(super) async fn check_source(&self, pass: &PassState) -> Result<(), Halt> {
        let Some(address) = self.attached.migration.source.as_s3() else { return Ok(()) };
        let mut seen = self.look_at_source(address).await?;
        if matches!(seen.1, Reaction::Stop(_) | Reaction::StayStopped) {
            // This process may not know yet of a `remote set` that has just succeeded.
            self.crew.clock().sleep(REMOTE_LIST_AGE_MAX).await;
            seen = self.look_at_source(address).await?;
        }
        let (sighting, reaction) = seen;
        let bucket = self.attached.name();
        let reason = match reaction {
            Reaction::KeepState => return Ok(()),
            Reaction::GoOn(pin) => {
                let stored = self.store_pin(Some(pin)).await;
                self.change_in(pass, &|progress| identity::lift_stop(&mut progress.control)).await?;
                return stored;
            }
            Reaction::Stop(astray) => sighting.reason(astray, address, &bucket),
            Reaction::StayStopped => sighting.reason(Astray::AnotherStore, address, &bucket),
        };
        let stop = |progress: &mut Progress| {
            if !is_astray(&progress.control) {
                tracing::warn!(bucket, reason, "a migration is stopped");
            }
            identity::stop(progress, self.attached.migration.phase, &reason);
        };
        self.change_in(pass, &stop).await?;
        self.store_pin(address.pin.clone().map(|pin| StorePin { wrong_endpoint: sighting.endpoint, ..pin })).await?;
        Err(Halt::Overtaken)
    }

    /// Repeats the check beside a turn, which can last for days and waits out every failure. The turn ends by itself
    /// when it sees a stop or a new pin.
    #[boxed]
    pub(super) async fn watch_source(&self, pass: &PassState) -> Infallible {
        let clock = self.crew.clock();
        let mut checked = clock.now();
        loop {
            clock.sleep_about(TROUBLED_SOURCE_CHECK_PAUSE).await;
            let Ok(Progress { control, .. }) = self.ledger().read().await else { continue };
            let is_due = control.problem.is_some() || clock.now() >= checked + SOURCE_CHECK_PAUSE;
            if is_due && control.leader == self.crew.me {
                // The turn reports an outage of the source.
                let _ = self.check_source(pass).await;
                checked = clock.now();
            }
        }
    }

    async fn look_at_source(&self, address: &S3Address) -> Result<(Sighting, Reaction), Halt> {
        let target = Some(self.attached.bucket.id);
        let sighting = self.unless_outdated(Sighting::of(&self.crew.model, address, target)).await?;
        let verdict = judge(address.pin.as_ref().map(|pin| &pin.signs), &sighting.found);
        let reaction = reaction(verdict, address.pin.as_ref(), &sighting.endpoint);
        Ok((sighting, reaction))
    }

    /// Fails with `Overtaken` after a change. A pin that the operator has set meanwhile stays.
    async fn store_pin(&self, pin: Option<StorePin>) -> Result<(), Halt> {
        let source = &self.attached.migration.source;
        let Some(pin) = pin.filter(|pin| source.as_s3().is_some_and(|address| address.pin.as_ref() != Some(pin)))
        else {
            return Ok(());
        };
        if !identity::stores_pins(&self.crew.model).await? {
            return Ok(());
        }
        let set = |migration: &mut Migration| {
            if migration.source == *source {
                identity::set_pin(migration, &pin);
            }
        };
        self.attached.clone().change(&set).await?;
        Err(Halt::Overtaken)
    }
}

#[cfg(test)]
mod tests {
    use cairn_imports::progress::{Control, Stage};
    use cairn_remotes::{Astray, StorePin, StoreSigns};

    use super::{Duty, Reaction, Verdict, is_check_due, reaction};

    #[test]
    fn a_pass_is_checked_at_its_start_before_its_conclusions_and_after_a_failure() {
        let at = |stage| {
            let mut control = Control::default();
            control.pass.id = 7;
            control.pass.stage = stage;
            control
        };
        assert!(is_check_due(&at(Stage::Preparing), Duty::Advance, 6));
        assert!(is_check_due(&at(Stage::Verifying), Duty::Walk, 6));
        assert!(!is_check_due(&at(Stage::Copying), Duty::Walk, 7));
        assert!(!is_check_due(&at(Stage::Idle), Duty::Advance, 6));
        for stage in [Stage::Copying, Stage::Verifying, Stage::Confirming] {
            assert!(is_check_due(&at(stage), Duty::Advance, 7));
        }
        let failing = Control { problem: Some(Default::default()), ..at(Stage::Copying) };
        assert!(is_check_due(&failing, Duty::Walk, 7));
    }

    #[test]
    fn an_address_that_was_wrong_needs_proof_or_a_remote_set() {
        let right = StorePin::to(StoreSigns { id: "a".into(), ..StoreSigns::default() });
        let wrong = StorePin { wrong_endpoint: "http://moved".into(), ..right.clone() };
        let go_on = Reaction::GoOn(right.clone());
        assert_eq!(reaction(Verdict::Same(right.signs.clone()), Some(&wrong), "http://moved"), go_on);
        assert_eq!(reaction(Verdict::Same(right.signs.clone()), None, "http://moved"), go_on);
        assert_eq!(reaction(Verdict::Unsure, Some(&wrong), "http://moved"), Reaction::StayStopped);
        assert_eq!(reaction(Verdict::Unsure, Some(&wrong), "http://fixed"), go_on);
        assert_eq!(reaction(Verdict::Unsure, Some(&right), "http://fixed"), Reaction::KeepState);
        let astray = Astray::ThisCluster;
        assert_eq!(reaction(Verdict::Astray(astray), Some(&right), "http://fixed"), Reaction::Stop(astray));
    }
}
