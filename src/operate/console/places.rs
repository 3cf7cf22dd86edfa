//! Bounds the costly calls that a gateway answers at a time, so that one visitor cannot keep the others out.

use std::sync::{Arc, Weak};

use cairn_types::CanonicalId;
use parking_lot::Mutex;

use crate::session::Session;

#[derive(Default)]
pub(crate) struct Places(Mutex<Vec<Weak<Holder>>>);

/// Is free again once it is dropped.
pub(crate) struct Place {
    _holder: Arc<Holder>,
}

/// The number of places. One account gets half of `all`.
#[derive(Clone, Copy)]
pub(crate) struct Room {
    pub(crate) all: usize,
    pub(crate) for_one_visitor: usize,
}

#[derive(PartialEq)]
struct Holder {
    account: CanonicalId,
    arn: Option<String>,
}

impl Places {
    /// Returns `None` if the gateway, the account or the visitor has no place left.
    pub(crate) fn take(&self, session: &Session, room: Room) -> Option<Place> {
        let holder =
            Arc::new(Holder { account: session.token().account.clone(), arn: session.identity.principal().arn() });
        let mut places = self.0.lock();
        places.retain(|place| place.strong_count() > 0);
        let holders = || places.iter().filter_map(Weak::upgrade);
        if places.len() >= room.all
            || holders().filter(|other| other.account == holder.account).count() >= room.all / 2
            || holders().filter(|other| *other == holder).count() >= room.for_one_visitor
        {
            return None;
        }
        places.push(Arc::downgrade(&holder));
        Some(Place { _holder: holder })
    }
}
