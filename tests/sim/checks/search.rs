//! Decides whether a history is linearizable. A history lists the operations of all clients, with their answers and
//! times. It is linearizable if some order of the operations explains every answer. The search uses the Wing and Gong
//! algorithm, with a cache of visited states.
//!
//! The search builds an order step by step. If operation A ended before operation B began, A must come before B. When
//! an answer contradicts the state, the search backtracks. An operation with unknown outcome might take effect at any
//! time after it began, or never.
//!
//! There is one shortcut. Answered reads and refused writes never change the state. So if one of them is allowed to
//! come next and agrees with the state, the search takes it and tries no alternatives.

use std::collections::BTreeSet;
use std::time::Duration;

/// Number of states after which the search gives up. The runs of our simulator need a few thousand.
const STATES_MAX: usize = 500_000;

/// An operation with its answer.
pub(super) trait Operation {
    /// The state that operations read and change.
    type State: Clone + Ord;

    /// When the client sent the request.
    fn began(&self) -> Duration;

    /// When the client received the answer.
    fn ended(&self) -> Duration;

    /// Whether the outcome is unknown: the operation may or may not have taken effect.
    fn is_unknown(&self) -> bool;

    /// Whether the operation never changes the state, at any position in the order. This is false for a delete, even if
    /// the key is absent now: at a later position, that delete might remove a concurrent write.
    fn only_observes(&self) -> bool;

    /// Returns the possible states after the operation. There are none if the answer contradicts `state`.
    fn after(&self, state: &Self::State) -> Vec<Self::State>;
}

/// A point in the search. The first field is a bit set of the operations that are already placed in the order
/// ("taken"). The second is the state after these operations.
type Reached<S> = (Vec<u64>, S);

/// A search for an order that explains all answers.
pub(super) struct Search<'a, O: Operation> {
    /// Sorted by `began`.
    operations: &'a [O],
    visited: BTreeSet<Reached<O::State>>,
}

impl<'a, O: Operation> Search<'a, O> {
    /// `operations` must be sorted by `began`.
    pub(super) fn new(operations: &'a [O]) -> Self {
        Self { operations, visited: BTreeSet::new() }
    }

    /// Returns whether some order explains all answers.
    ///
    /// # Errors
    /// If the search visits more than [`STATES_MAX`] states.
    pub(super) fn succeeds(&mut self, start: O::State) -> Result<bool, String> {
        let mut open: Vec<Reached<O::State>> = vec![(vec![0; self.operations.len().div_ceil(64)], start)];
        while let Some((taken, state)) = open.pop() {
            if self.is_done(&taken) {
                return Ok(true);
            }
            // The operation that began first is pushed last, so it is tried first.
            for (index, after) in self.next(&taken, &state).into_iter().rev() {
                let mut taken = taken.clone();
                taken[index / 64] |= 1 << (index % 64);
                let reached = (taken, after);
                if self.visited.insert(reached.clone()) {
                    open.push(reached);
                }
            }
            if self.visited.len() > STATES_MAX {
                return Err("too many concurrent operations: the search for an order was given up".to_owned());
            }
        }
        Ok(false)
    }

    /// Returns whether every operation with a known outcome is in the order. The other operations can be left out,
    /// because they might never have taken effect.
    fn is_done(&self, taken: &[u64]) -> bool {
        let is_remaining = |(index, operation): (usize, &O)| !operation.is_unknown() && !is_taken(taken, index);
        !self.operations.iter().enumerate().any(is_remaining)
    }

    /// Returns the operations that may come next, each with a possible state after it.
    fn next(&self, taken: &[u64], state: &O::State) -> Vec<(usize, O::State)> {
        let untaken = || self.operations.iter().enumerate().filter(|(index, _)| !is_taken(taken, *index));
        let answered = untaken().filter(|(_, operation)| !operation.is_unknown());
        let first_end = answered.map(|(_, operation)| operation.ended()).min().unwrap_or(Duration::MAX);
        let possible = untaken().take_while(|(_, operation)| operation.began() <= first_end);
        let mut next = Vec::new();
        for (index, operation) in possible {
            let after = operation.after(state);
            if !operation.is_unknown() && operation.only_observes() && after.len() == 1 && after[0] == *state {
                return vec![(index, after.into_iter().next().expect("there is one"))];
            }
            next.extend(after.into_iter().map(|after| (index, after)));
        }
        next
    }
}

fn is_taken(taken: &[u64], index: usize) -> bool {
    taken[index / 64] & (1 << (index % 64)) != 0
}
