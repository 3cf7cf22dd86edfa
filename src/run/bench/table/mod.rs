//! Defines the rows of the table that `cairn bench table` prints. Each row measures one load, such as PUTs of 4 KiB.
//! The order of the rows matters, because later rows use the keys that earlier ones create.

mod render;

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Result, bail};
use cairn_types::{KIB, MIB};

use crate::keys::KeySet;
use crate::load::{Load, Pace, PolicyChoice, Stop, Workload};
use crate::outcome::LoadOutcome;
use crate::payload::{LoadPayload, PayloadSigning};
use crate::size::ByteSize;

pub(crate) use render::render;
pub(crate) use render::render_memory;

/// Number of connections for most rows: enough to keep two cores busy.
const CONNECTIONS: usize = 16;
/// Number of connections for rows with large objects, listings or DeleteObjects.
const CONNECTIONS_LARGE: usize = 4;
/// For objects of at least this size, four connections are enough to saturate the machine.
const LARGE_BYTES: u64 = 8 * MIB;

#[derive(Debug, Clone)]
pub(crate) struct TableRow {
    pub(crate) outcome: LoadOutcome,
    /// Whether the rates count keys instead of requests. True only for DeleteObjects.
    pub(crate) counts_items: bool,
    /// Whether the load stores objects. If so, the row also shows how many bytes were written to disk per uploaded
    /// byte.
    pub(crate) stores: bool,
}

impl TableRow {
    pub(crate) fn new(load: &Load, outcome: LoadOutcome) -> Self {
        let counts_items = load.workload == Workload::DeleteObjects;
        Self { outcome, counts_items, stores: matches!(load.workload, Workload::Put | Workload::Copy) }
    }

    /// Returns the divisor for per-operation costs: the number of keys for DeleteObjects, otherwise the number of
    /// requests.
    pub(crate) fn count(&self) -> u64 {
        if self.counts_items { self.outcome.items } else { self.outcome.operations }
    }
}

/// Settings for all rows of the table.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Plan {
    /// Duration of each row.
    pub(crate) time: Duration,
    /// Number of keys to list.
    pub(crate) list_keys: u64,
    pub(crate) payload: PayloadSigning,
}

/// Returns the loads of the table in their order. A load that deletes keys comes after all loads that read these keys.
pub(crate) fn canonical_rows(plan: &Plan) -> Vec<Load> {
    let mut rows = Vec::new();
    let sizes = [4 * KIB, 64 * KIB, MIB, 16 * MIB].map(ByteSize);
    for size in sizes {
        let put = row(plan, &format!("PUT {size}"), Workload::Put, size, KeySet::new(&format!("size-{}", size.0)));
        let get = Load { name: format!("GET {size}"), workload: Workload::Get, ..put.clone() };
        rows.extend([put, get]);
    }
    let small = rows[0].clone();
    rows.push(Load { name: "HEAD".to_owned(), workload: Workload::Head, ..small.clone() });
    rows.extend(policy_rows(plan));
    rows.push(Load { name: "DELETE".to_owned(), workload: Workload::Delete, ..small });
    rows.extend(list_rows(plan));
    rows.push(row(plan, "mixed 10 MiB", Workload::Mixed, ByteSize(10 * MIB), KeySet::new("mixed")));
    rows
}

/// Returns the rows that show the cost of authorisation: the same requests without a bucket policy and with a 20 KiB
/// policy.
fn policy_rows(plan: &Plan) -> [Load; 3] {
    let put = row(plan, "PUT 1 KiB", Workload::Put, ByteSize(KIB), KeySet::new("decided"));
    let head = Load { name: "HEAD 1 KiB".to_owned(), workload: Workload::Head, ..put.clone() };
    let with_policy =
        Load { name: "HEAD 1 KiB, policy of 20 KiB".to_owned(), policy: PolicyChoice::Largest, ..head.clone() };
    [put, head, with_policy]
}

fn list_rows(plan: &Plan) -> [Load; 4] {
    let put = row(plan, "PUT 1 B", Workload::Put, ByteSize(1), KeySet::new("list"));
    let put = Load { stop: Stop::Operations(plan.list_keys), ..put };
    let list = Load { connections: CONNECTIONS_LARGE, stop: Stop::After(plan.time), ..put.clone() };
    [
        put,
        Load { name: "LIST flat, page of 1,000".to_owned(), workload: Workload::List, ..list.clone() },
        Load { name: "LIST delimiter, 1,000 prefixes".to_owned(), workload: Workload::ListDelimiter, ..list.clone() },
        Load { name: "DeleteObjects, per key".to_owned(), workload: Workload::DeleteObjects, ..list },
    ]
}

pub(crate) fn row(plan: &Plan, name: &str, workload: Workload, size: ByteSize, keys: KeySet) -> Load {
    Load {
        name: name.to_owned(),
        workload,
        keys: Arc::new(keys),
        payload: LoadPayload::new(size, plan.payload),
        connections: if size.0 >= LARGE_BYTES { CONNECTIONS_LARGE } else { CONNECTIONS },
        threads: 1,
        pace: Pace::Closed,
        stop: Stop::After(plan.time),
        policy: PolicyChoice::None,
    }
}

pub(crate) fn fail_on_errors(rows: &[TableRow]) -> Result<()> {
    let failed = |outcome: &LoadOutcome| outcome.errors + outcome.missed;
    let faults: Vec<String> = rows
        .iter()
        .filter(|row| failed(&row.outcome) > 0)
        .map(|row| {
            let LoadOutcome { name, errors, missed, first_error, .. } = &row.outcome;
            format!(
                "{name}: {errors} operations failed, {missed} never started; first error: {}",
                first_error.as_deref().unwrap_or("none")
            )
        })
        .collect();
    if !faults.is_empty() {
        bail!("{}", faults.join("\n"));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_row_that_reads_or_deletes_follows_the_one_that_makes_its_keys() {
        let plan = Plan { time: Duration::from_secs(1), list_keys: 10, payload: PayloadSigning::Unsigned };
        let rows = canonical_rows(&plan);
        for (place, load) in rows.iter().enumerate() {
            if matches!(load.workload, Workload::Put | Workload::Mixed) {
                continue;
            }
            let made = rows[..place]
                .iter()
                .any(|before| before.workload == Workload::Put && Arc::ptr_eq(&before.keys, &load.keys));
            let deleted = rows[..place].iter().any(|before| {
                matches!(before.workload, Workload::Delete | Workload::DeleteObjects)
                    && Arc::ptr_eq(&before.keys, &load.keys)
            });
            assert!(made && !deleted, "{}", load.name);
        }
    }

    #[test]
    fn the_table_has_the_documented_rows() {
        let plan = Plan { time: Duration::from_secs(1), list_keys: 10, payload: PayloadSigning::Unsigned };
        let names: Vec<String> = canonical_rows(&plan).into_iter().map(|load| load.name).collect();
        assert_eq!(
            names,
            [
                "PUT 4 KiB",
                "GET 4 KiB",
                "PUT 64 KiB",
                "GET 64 KiB",
                "PUT 1 MiB",
                "GET 1 MiB",
                "PUT 16 MiB",
                "GET 16 MiB",
                "HEAD",
                "PUT 1 KiB",
                "HEAD 1 KiB",
                "HEAD 1 KiB, policy of 20 KiB",
                "DELETE",
                "PUT 1 B",
                "LIST flat, page of 1,000",
                "LIST delimiter, 1,000 prefixes",
                "DeleteObjects, per key",
                "mixed 10 MiB"
            ]
        );
    }
}
