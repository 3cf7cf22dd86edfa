//! The table of which roles may call which methods of metadata and storage nodes (docs/reference/security-roles.md).
//! Calls to a method that is not in the table are refused. The rights for individual commands and queries are in
//! `src/meta/metadata/service/rights.rs`.

use cairn_rpc::{Method, MethodRight};
use cairn_types::Role::{self, Gateway, Metadata, Operator, Storage};

pub(super) const METHOD_RIGHTS: &[MethodRight] = &[
    // A removed metadata node may still call the next two methods. It needs them to learn that it was removed.
    MethodRight { roles_after_removal: &[Metadata], ..allow("metadata/status", &Role::ALL) },
    MethodRight { roles_after_removal: &[Metadata], ..allow("metadata/query", &Role::ALL) },
    allow("metadata/submit", &Role::ALL),
    allow("metadata/health", &Role::ALL),
    allow("metadata/renew", &[Gateway, Operator]),
    allow("metadata/join", &[Gateway, Operator]),
    allow("metadata/oldest-reads", &[Gateway]),
    allow("metadata/export", &[Gateway]),
    allow("metadata/activity", &[Gateway]),
    allow("metadata/report", &[Storage]),
    allow("metadata/hello", &[Metadata]),
    allow("metadata/host", &[Metadata]),
    allow("metadata/change-members", &[Metadata]),
    allow("metadata/append", &[Metadata]),
    allow("metadata/vote", &[Metadata]),
    allow("metadata/pre-vote", &[Metadata]),
    allow("metadata/snapshot", &[Metadata]),
    allow("metadata/transfer", &[Metadata]),
    allow("storage/status", &Role::ALL),
    // A storage node reads from other nodes to rebuild fragments. It writes and deletes only on its own disks.
    allow("storage/read", &[Storage, Gateway]),
    allow("storage/list", &[Storage, Gateway]),
    allow("storage/contains", &[Storage, Gateway]),
    allow("storage/verify", &[Storage, Gateway]),
    allow("storage/raise-epochs", &[Storage]),
    allow("storage/reserve", &[Gateway]),
    allow("storage/release", &[Gateway]),
    allow("storage/put", &[Gateway]),
    allow("storage/put-batch", &[Gateway]),
    allow("storage/delete", &[Gateway]),
    allow("disks/order", &[Gateway]),
];

const fn allow(method: Method, roles: &'static [Role]) -> MethodRight {
    MethodRight { method, roles, roles_after_removal: &[] }
}
