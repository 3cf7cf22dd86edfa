//! The job `quotas`: finds quotas that the shards do not obey, and divides them.
//!
//! Such a quota has one of three causes: a gateway crashed while it set the quota; a linked region sent the quota
//! during an upgrade; or a restore of the metadata brought back slices of different moments.

use std::collections::BTreeSet;

use cairn_catalog::format::QUOTA_FORMAT;
use cairn_catalog::query::{ListAccounts, ListBuckets};
use cairn_catalog::rows::{Quota, QuotaHolder};
use cairn_jobs::{InDoubt, Inquiry, Job, JobError, Pass, Plan, Problem, ProblemSource, RunsOn};
use cairn_metadata::{MetadataError, Route, quota};
use cairn_runtime::boxed;
use cairn_types::{ErrorKind, HasKind, ShardId};

use super::deadline;
use crate::Model;
use crate::limits::{BUCKETS_PER_QUERY, QUOTA_ACCOUNTS_PER_QUERY, QUOTA_CHECK_OVERDUE_AFTER, QUOTA_CHECK_PAUSE};

pub struct QuotaJob(pub Model);

impl ProblemSource for QuotaJob {
    #[boxed]
    async fn problems(&self, inquiry: &Inquiry) -> Result<Vec<Problem>, JobError> {
        Ok(inquiry.job_failures())
    }
}

impl Job for QuotaJob {
    fn plan(&self) -> Plan {
        Plan {
            name: "quotas",
            runs_on: RunsOn::OldestGateway,
            first_pause: QUOTA_CHECK_PAUSE,
            pause: QUOTA_CHECK_PAUSE,
            retry_pause: QUOTA_CHECK_PAUSE,
            overdue_after: QUOTA_CHECK_OVERDUE_AFTER,
            busy_percent: 100,
            in_doubt: InDoubt::GoesOn { why: "quotas must hold for the writes of clients" },
        }
    }

    #[boxed]
    async fn has_work(&self) -> Result<bool, JobError> {
        Ok(true)
    }

    #[boxed]
    async fn next_steps(&self) -> Result<Vec<String>, JobError> {
        Ok(Vec::new())
    }

    #[boxed]
    async fn run(&self, pass: &Pass) -> Result<(), JobError> {
        if self.0.metadata().format(ShardId::ROOT, deadline(&self.0)).await?.format < QUOTA_FORMAT {
            return Ok(());
        }
        // One shard that is down must not stop the repair of quotas in the other shards.
        let mut result: Result<(), MetadataError> = Ok(());
        for holder in self.holders().await? {
            result = result.and(self.check(pass, holder).await);
        }
        Ok(result?)
    }
}

impl QuotaJob {
    /// Returns all holders of quotas. Accounts come last, because each of them waits for every shard.
    async fn holders(&self) -> Result<Vec<QuotaHolder>, MetadataError> {
        let (mut accounts, mut namespaces, mut next) = (Vec::new(), BTreeSet::new(), Some(String::new()));
        while let Some(after) = next {
            let list = ListAccounts { after, max: QUOTA_ACCOUNTS_PER_QUERY, ..ListAccounts::default() };
            let page = self.0.metadata().query(Route::ROOT, list, deadline(&self.0)).await?;
            next = page.entries.last().filter(|_| page.more).map(|account| account.row.name.clone());
            for account in page.entries {
                namespaces.insert(account.row.namespace);
                if account.row.quota.is_some() {
                    accounts.push(QuotaHolder::Account(account.id));
                }
            }
        }
        let mut holders = Vec::new();
        for namespace in namespaces {
            holders.extend(self.buckets_with_quotas(namespace).await?);
        }
        holders.extend(accounts);
        Ok(holders)
    }

    async fn buckets_with_quotas(&self, namespace: String) -> Result<Vec<QuotaHolder>, MetadataError> {
        let mut buckets = Vec::new();
        let mut list = ListBuckets { namespace, max: BUCKETS_PER_QUERY, ..ListBuckets::default() };
        loop {
            let page = self.0.metadata().query(Route::ROOT, list.clone(), deadline(&self.0)).await?;
            for entry in page.entries {
                if Quota::of_bucket(&entry.row.settings) != Quota::default() {
                    buckets.push(QuotaHolder::Bucket(entry.bucket));
                }
            }
            let Some(after) = page.next else { return Ok(buckets) };
            list.after = after;
        }
    }

    async fn check(&self, pass: &Pass, holder: QuotaHolder) -> Result<(), MetadataError> {
        let checked = async {
            if !quota::is_enforced(self.0.metadata(), &holder).await? {
                quota::enforce(self.0.objects().session(), &holder).await?;
                pass.count("quotas divided", 1);
            }
            pass.count("quotas checked", 1);
            Ok::<_, MetadataError>(())
        };
        match checked.await {
            // The holder was deleted after it was listed.
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
            checked => checked,
        }
    }
}

#[cfg(test)]
mod tests {
    use cairn_catalog::format::QUOTA_FORMAT;
    use cairn_catalog::query::{AccountPage, Answer, BucketPage, NamedAccount, Query};
    use cairn_catalog::rows::{AccountRow, FormatRow};
    use cairn_jobs::{Job, Pass};
    use cairn_metadata::ServiceError;
    use cairn_runtime::sim;

    use super::QuotaJob;
    use crate::fake_root::FakeRoot;

    const HOLDERS: usize = 50;

    /// Lists accounts with quotas, and fails the first query of each check.
    fn only_lists(query: &Query) -> Result<Answer, ServiceError> {
        let row = AccountRow { quota: Some(Box::default()), ..AccountRow::default() };
        let entries = vec![NamedAccount { row, ..NamedAccount::default() }; HOLDERS];
        match query {
            Query::Format => Ok(Answer::Format(FormatRow { format: QUOTA_FORMAT, ..FormatRow::default() })),
            Query::ListAccounts(_) => Ok(Answer::Accounts(AccountPage { entries, ..AccountPage::default() })),
            Query::ListBuckets(_) => Ok(Answer::Buckets(BucketPage::default())),
            _ => Err(ServiceError::Invalid),
        }
    }

    #[test]
    fn a_pass_tries_every_holder_before_it_fails() {
        sim::run(1, |context| async move {
            let root = FakeRoot::new(only_lists);
            let job = QuotaJob(root.model(&context).await);
            let pass = Pass::alone(job.plan(), job.0.objects().session().clone());
            assert!(job.run(&pass).await.is_err());
            assert!(root.asked() > HOLDERS);
        });
    }
}
