//! The certificates and names that a cluster refuses.

use std::collections::BTreeSet;

use crate::certificate::{CertificateFacts, Identity, Serial};
use crate::verify::Untrusted;

#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct Refusals {
    pub revoked: BTreeSet<Serial>,
    pub removed: BTreeSet<Identity>,
    /// The version of `removed`. It rises with each registration and removal of a node. Two lists of removed names
    /// cannot be merged, because a removed name can be admitted again. So `merge` uses this number to pick the newer
    /// list.
    pub node_changes: u64,
}

impl Refusals {
    /// Fails if the certificate is revoked, or else if its holder was removed.
    pub fn check(&self, certificate: &CertificateFacts) -> Result<(), Untrusted> {
        let CertificateFacts { identity, serial, .. } = certificate;
        if self.revoked.contains(serial) {
            return Err(Untrusted::Revoked { holder: identity.clone(), serial: serial.clone() });
        }
        if self.removed.contains(identity) {
            return Err(Untrusted::Removed(identity.clone()));
        }
        Ok(())
    }

    /// Adds the revocations of `other`, and takes its removed names if they are newer.
    pub(crate) fn merge(&mut self, other: Self) {
        self.revoked.extend(other.revoked);
        if other.node_changes > self.node_changes {
            (self.removed, self.node_changes) = (other.removed, other.node_changes);
        }
    }
}
