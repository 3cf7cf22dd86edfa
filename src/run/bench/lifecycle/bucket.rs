//! A bucket of the lifecycle benchmark, with its objects and rules.

use std::sync::Arc;

use anyhow::{Result, ensure};

use crate::drive::{checked, make_bucket, run_request};
use crate::keys::{FOLDERS, KeySet};
use crate::load::{Load, Pace, PolicyChoice, Stop, Workload};
use crate::payload::{LoadPayload, PayloadSigning};
use crate::size::ByteSize;
use crate::target::BenchTarget;

/// Number of connections that fill a bucket. It is high, so that many writes share each sync.
const FILL_CONNECTIONS: usize = 64;

pub(super) struct Bucket {
    pub(super) target: BenchTarget,
    /// A load that stores one object. The other loads are variations of it.
    pub(super) puts: Load,
}

impl Bucket {
    pub(super) fn create(server: BenchTarget, name: &str, object_size: ByteSize) -> Result<Self> {
        let puts = Load {
            name: name.to_owned(),
            workload: Workload::Put,
            keys: Arc::new(KeySet::new("keys")),
            payload: LoadPayload::new(object_size, PayloadSigning::Chunked),
            connections: 16,
            threads: 1,
            pace: Pace::Closed,
            stop: Stop::Operations(1),
            policy: PolicyChoice::None,
        };
        let target = BenchTarget { bucket: name.to_owned(), ..server };
        make_bucket(&puts, &target)?;
        Ok(Self { target, puts })
    }

    pub(super) fn fill(&self, objects: u64) -> Result<()> {
        let load = Load { connections: FILL_CONNECTIONS, stop: Stop::Operations(objects), ..self.puts.clone() };
        checked(&load, &self.target).map(drop)
    }

    /// Sends large requests over a few connections.
    pub(super) fn send(&self, workload: Workload, operations: u64) -> Result<()> {
        let load = Load { workload, connections: 4, stop: Stop::Operations(operations), ..self.puts.clone() };
        checked(&load, &self.target).map(drop)
    }

    /// Sets 1,000 rules, one for each prefix of the keys. Every object has a rule, and none is due.
    pub(super) fn set_distant_rules(&self) -> Result<()> {
        let action = "<Expiration><Days>3650</Days></Expiration>";
        let rules = (0..FOLDERS).map(|number| rule(&format!("{}{number:04}/", self.puts.keys.prefix()), action));
        self.set_rules(&rules.collect::<String>())
    }

    pub(super) fn set_rules(&self, rules: &str) -> Result<()> {
        run_request(&self.puts, &self.target, async |worker| worker.set_lifecycle(rules).await)
    }

    /// Lists all versions, and checks their number.
    pub(super) fn expect_versions(&self, expected: u64) -> Result<()> {
        let found = run_request(&self.puts, &self.target, async |worker| worker.count_versions().await)?;
        ensure!(found == expected, "the bucket {} has {found} versions instead of {expected}", self.target.bucket);
        Ok(())
    }

    /// Returns a header of the answer to a HEAD request. A missing header is an error.
    pub(super) fn header(&self, object: u64, name: &str) -> Result<String> {
        let answer = run_request(&self.puts, &self.target, async |worker| worker.describe(object).await)?;
        Ok(answer.header(name)?.to_owned())
    }
}

pub(super) fn rule(prefix: &str, action: &str) -> String {
    format!("<Rule><Filter><Prefix>{prefix}</Prefix></Filter><Status>Enabled</Status>{action}</Rule>")
}
