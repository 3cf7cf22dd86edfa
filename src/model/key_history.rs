//! Decides how the cluster key changes: the steps of a rotation, and the replacement of a lost key. Nothing here does
//! I/O. `docs/internals/formats/secrets.md` describes the steps.
//!
//! # Invariants
//! A key is stored only under a later key, so an old key never opens a newer one. No step removes an earlier key.

use bytes::Bytes;
use cairn_catalog::command::SetClusterKeys;
use cairn_catalog::rows::{ClusterKeys, ClusterRow, EarlierKey, KeyHolder, NextKey};
use cairn_runtime::Entropy;
use cairn_types::{NodeId, SessionId, UnixMillis};

use crate::limits::KEY_ROTATIONS_MAX;
use crate::single_key::SingleKey;

/// The keys of a cluster as its row describes them.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct KeyHistory {
    /// Id of the key that encrypts new secrets.
    pub present: Bytes,
    pub keys: ClusterKeys,
}

/// The keys that a process has in its memory.
#[derive(Clone, PartialEq)]
pub struct HeldKeys {
    pub present: SingleKey,
    pub next: Option<SingleKey>,
    /// The earlier keys, newest first. Each has the time until which it issued session tokens, or 0 if none is valid.
    pub earlier: Vec<(SingleKey, UnixMillis)>,
    /// Keys that the process was given, and that the cluster's row does not name. After a restore, one of them may
    /// open the newest objects on a tier.
    pub spare: Vec<SingleKey>,
    /// Ids of the earlier keys that cannot be opened.
    pub lost: Vec<Bytes>,
}

/// A gateway or replicator that has an open session.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct RunningProcess {
    pub session: SessionId,
    pub node: NodeId,
}

/// Why a key cannot become the next one.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum AnnounceError {
    #[error("the cluster has used this key before: choose a new one")]
    UsedBefore,
    #[error("the cluster has {KEY_ROTATIONS_MAX} earlier keys, which is the limit")]
    TooManyKeys,
}

impl HeldKeys {
    /// Returns the keys that the cluster's row names.
    pub fn named(&self) -> impl Iterator<Item = &SingleKey> {
        std::iter::once(&self.present).chain(&self.next).chain(self.earlier.iter().map(|(key, _)| key))
    }

    pub fn all(&self) -> impl Iterator<Item = &SingleKey> {
        self.named().chain(&self.spare)
    }
}

impl KeyHistory {
    pub fn of(cluster: &ClusterRow) -> Self {
        Self { present: cluster.cluster_key_id.clone(), keys: cluster.keys.clone().unwrap_or_default() }
    }

    /// Returns the command that stores this history in place of the one from which it was made.
    pub fn command(&self) -> SetClusterKeys {
        let keys = ClusterKeys { version: self.keys.version + 1, ..self.keys.clone() };
        SetClusterKeys { present: self.present.clone(), keys, ..SetClusterKeys::default() }
    }

    pub fn is_rotating(&self) -> bool {
        self.keys.next.is_some() || self.keys.is_switching
    }

    pub fn earlier(&self, id: &[u8]) -> Option<&EarlierKey> {
        self.keys.earlier.iter().find(|earlier| earlier.id == id)
    }

    /// Decrypts all keys that the `known` keys lead to. Returns `None` if the present key is not among them.
    pub fn open(&self, known: &[SingleKey]) -> Option<HeldKeys> {
        let find = |id: &Bytes| known.iter().find(|key| key.id() == *id).cloned();
        let next = self.keys.next.as_ref().and_then(|next| find(&next.id));
        let through_next = || next.as_ref()?.unwrap_key(&self.present, &self.keys.next.as_ref()?.wrapped_present);
        let present = find(&self.present).or_else(through_next)?;
        let mut held = HeldKeys { present, next, earlier: Vec::new(), spare: Vec::new(), lost: Vec::new() };
        for earlier in self.keys.earlier.iter().rev() {
            let unwrapped = held.named().find_map(|later| later.unwrap_key(&earlier.id, &earlier.wrapped));
            match unwrapped.or_else(|| find(&earlier.id)) {
                Some(key) if earlier.has_ended_sessions => held.earlier.push((key, UnixMillis(0))),
                Some(key) => held.earlier.push((key, earlier.retired)),
                None => held.lost.push(earlier.id.clone()),
            }
        }
        for key in known {
            if !held.all().any(|other| other == key) {
                held.spare.push(key.clone());
            }
        }
        Some(held)
    }

    /// Begins a rotation from the present key of `held` to `next`.
    pub fn announce(mut self, held: &HeldKeys, next: &SingleKey, entropy: &Entropy) -> Result<Self, AnnounceError> {
        if next.id() == self.present || self.earlier(&next.id()).is_some() {
            return Err(AnnounceError::UsedBefore);
        }
        if self.keys.earlier.len() >= KEY_ROTATIONS_MAX {
            return Err(AnnounceError::TooManyKeys);
        }
        let wrapped_present = next.wrap_key(&held.present, entropy);
        self = self.settle();
        self.keys.next = Some(NextKey { id: next.id(), wrapped_present, ..NextKey::default() });
        Ok(self)
    }

    /// Notes the report of a process. Forgets the reports of the ended sessions of its node, and a report that says
    /// nothing outside a rotation.
    pub fn report(mut self, holder: KeyHolder, running: &[RunningProcess]) -> Self {
        let is_running = |old: &KeyHolder| running.iter().any(|process| process.session == old.session);
        self.keys.holders.retain(|old| old.session != holder.session && (old.node != holder.node || is_running(old)));
        if self.is_rotating() || holder.lacks_key {
            self.keys.holders.push(holder);
        }
        self
    }

    /// Returns the node of each running process that has no report for which `is_ready` holds.
    pub fn lagging(&self, running: &[RunningProcess], is_ready: impl Fn(&KeyHolder) -> bool) -> Vec<NodeId> {
        let has_reported = |session| self.keys.holders.iter().any(|one| one.session == session && is_ready(one));
        running.iter().filter(|process| !has_reported(process.session)).map(|process| process.node).collect()
    }

    /// Returns the node of each running process that has a report for which `matches` holds.
    pub fn reporting(&self, running: &[RunningProcess], matches: impl Fn(&KeyHolder) -> bool) -> Vec<NodeId> {
        let is_running = |holder: &KeyHolder| running.iter().any(|process| process.session == holder.session);
        self.keys.holders.iter().filter(|one| matches(one) && is_running(one)).map(|one| one.node).collect()
    }

    /// Returns whether a node had stored the announced key when it last reported.
    pub fn had_stored_next(&self, node: NodeId) -> bool {
        self.keys.holders.iter().rfind(|holder| holder.node == node).is_some_and(|holder| holder.stores_next)
    }

    /// Makes the announced key the present one.
    pub fn switch(mut self, now: UnixMillis) -> Self {
        if let Some(next) = self.keys.next.take() {
            self.retire(next.id, next.wrapped_present, now);
            self.keys.is_switching = true;
        }
        self
    }

    /// Ends a rotation. If the rotation has not switched yet, this cancels it.
    pub fn settle(mut self) -> Self {
        self.keys.next = None;
        self.keys.is_switching = false;
        self.keys.holders.clear();
        self
    }

    /// Refuses the session tokens under all earlier keys from now on.
    pub fn end_sessions(mut self) -> Self {
        self.keys.earlier.iter_mut().for_each(|earlier| earlier.has_ended_sessions = true);
        self
    }

    /// Makes `new` the present key, and notes the old one as lost.
    pub fn replace(mut self, new: &SingleKey, now: UnixMillis) -> Self {
        // An announced key opens the present one, so either of them may turn up.
        self = self.switch(now);
        self.retire(new.id(), Bytes::new(), now);
        self.settle()
    }

    /// Stores `keys` for decrypting, under the present key `present`.
    pub fn add(self, present: &SingleKey, keys: &[SingleKey], entropy: &Entropy) -> Self {
        keys.iter().fold(self, |history, key| history.add_wrapped(key, present.wrap_key(key, entropy)))
    }

    fn add_wrapped(mut self, key: &SingleKey, wrapped: Bytes) -> Self {
        match self.keys.earlier.iter_mut().find(|earlier| earlier.id == key.id()) {
            Some(earlier) => earlier.wrapped = wrapped,
            None => self.keys.earlier.push(EarlierKey { id: key.id(), wrapped, ..EarlierKey::default() }),
        }
        self
    }

    fn retire(&mut self, new: Bytes, wrapped: Bytes, retired: UnixMillis) {
        let id = std::mem::replace(&mut self.present, new);
        self.keys.earlier.push(EarlierKey { id, wrapped, retired, ..EarlierKey::default() });
    }
}

#[cfg(test)]
mod tests {
    use cairn_runtime::sim;

    use super::{
        AnnounceError, ClusterKeys, Entropy, HeldKeys, KEY_ROTATIONS_MAX, KeyHistory, KeyHolder, NodeId,
        RunningProcess, SessionId, SingleKey, UnixMillis,
    };

    fn key(seed: u8) -> SingleKey {
        SingleKey::parse(&format!("{seed:02x}").repeat(32)).unwrap()
    }

    fn held(history: &KeyHistory, seed: u8) -> HeldKeys {
        history.open(&[key(seed)]).unwrap()
    }

    /// Returns the history of a cluster that began with key 0, and has rotated up to key `last`.
    fn rotated(last: u8, entropy: &Entropy) -> KeyHistory {
        let first = KeyHistory { present: key(0).id(), keys: ClusterKeys::default() };
        (1..=last).fold(first, |history, seed| {
            let held =
                HeldKeys { present: key(seed - 1), next: None, earlier: vec![], spare: vec![], lost: Vec::new() };
            history.announce(&held, &key(seed), entropy).unwrap().switch(UnixMillis(seed.into())).settle()
        })
    }

    #[test]
    fn the_newest_key_opens_all_earlier_ones_and_no_earlier_key_opens_a_later_one() {
        sim::run(1, |context| async move {
            let history = rotated(2, &context.entropy);
            assert!(held(&history, 2).earlier == [(key(1), UnixMillis(2)), (key(0), UnixMillis(1))]);
            assert!(history.open(&[key(0), key(1)]).is_none());
        });
    }

    #[test]
    fn a_process_starts_with_either_key_until_the_switch() {
        sim::run(2, |context| async move {
            let before = rotated(1, &context.entropy);
            let history = before.clone().announce(&held(&before, 1), &key(2), &context.entropy).unwrap();
            assert!(held(&history, 1).named().eq(&[key(1), key(0)]));
            assert!(held(&history, 2).named().eq(&[key(1), key(2), key(0)]));
            assert_eq!(history.settle(), before);
        });
    }

    #[test]
    fn used_keys_and_too_many_keys_are_refused() {
        sim::run(3, |context| async move {
            let refusal = |last: u8, next: u8| {
                let history = rotated(last, &context.entropy);
                history.clone().announce(&held(&history, last), &key(next), &context.entropy).err()
            };
            assert_eq!(refusal(1, 0), Some(AnnounceError::UsedBefore));
            assert_eq!(refusal(1, 1), Some(AnnounceError::UsedBefore));
            assert_eq!(refusal(KEY_ROTATIONS_MAX as u8, 255), Some(AnnounceError::TooManyKeys));
        });
    }

    #[test]
    fn a_lost_key_that_turns_up_opens_its_own_earlier_keys_again() {
        sim::run(4, |context| async move {
            let history = rotated(1, &context.entropy).replace(&key(2), UnixMillis(5));
            assert_eq!(held(&history, 2).lost, [key(1).id(), key(0).id()]);
            let with_oldest = history.clone().add(&key(2), &[key(0)], &context.entropy);
            assert_eq!(held(&with_oldest, 2).lost, [key(1).id()]);
            let with_lost = history.clone().add(&key(2), &[key(1)], &context.entropy);
            assert!(held(&with_lost, 2).named().eq(&[key(2), key(1), key(0)]));
        });
    }

    #[test]
    fn each_process_of_a_node_must_report_for_itself() {
        sim::run(5, |context| async move {
            let node = NodeId(7);
            let running = [1, 2].map(|session| RunningProcess { session: SessionId(session), node });
            let ready =
                |session| KeyHolder { session: SessionId(session), node, stores_next: true, ..KeyHolder::default() };
            let settled = rotated(0, &context.entropy);
            let lacking = settled.clone().report(KeyHolder { lacks_key: true, ..ready(1) }, &running);
            assert_eq!(lacking.reporting(&running, |holder| holder.lacks_key), [node]);
            assert_eq!(lacking.report(ready(1), &running), settled);

            let announced = settled.clone().announce(&held(&settled, 0), &key(1), &context.entropy).unwrap();
            let history = announced.report(ready(9), &running).report(ready(1), &running);
            assert_eq!(history.keys.holders, [ready(1)], "session 9 has ended");
            assert_eq!(history.lagging(&running, |holder| holder.stores_next), [node]);
            let history = history.report(ready(2), &running);
            assert!(history.lagging(&running, |holder| holder.stores_next).is_empty());
            assert!(history.had_stored_next(node) && !history.had_stored_next(NodeId(8)));
        });
    }
}
