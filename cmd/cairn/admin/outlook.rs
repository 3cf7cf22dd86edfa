//! The first part of `check-restore` and `finish-restore`: the work that follows the end of the restore, and the
//! partners that have seen a newer state of this cluster.

use anyhow::{Context as _, Result, ensure};
use cairn_admin::tier::ReclaimTier;
use cairn_admin_listener::{IncompleteBucket, ReclaimBackups, RestoreOutlook, ShowRestoreOutlook, StandingRule};
use cairn_regions::admin::reclaim::ReclaimRegion;
use cairn_text::output::{printable, table};
use serde::Serialize;

use super::signed_client::{NoSuchOperation, SignedClient};

#[derive(Serialize, Default)]
pub(super) struct Outlook {
    standing_rules: Vec<StandingRule>,
    incomplete_buckets: Vec<IncompleteBucket>,
    is_rehearsal: bool,
    contested: Vec<Finding>,
    unchecked_partners: Vec<Finding>,
}

#[derive(Serialize)]
struct Finding {
    #[serde(flatten)]
    partner: Partner,
    /// The consequences of a takeover, or the reason why the partner could not be asked.
    detail: String,
    command: String,
}

#[derive(Serialize, PartialEq, Eq)]
#[serde(tag = "kind", content = "name", rename_all = "lowercase")]
enum Partner {
    Tier(String),
    Region(String),
    Backups,
}

impl Outlook {
    /// Changes nothing. A partner that does not answer is no failure: the cluster finds a contest by itself later.
    pub(super) fn ask(client: &SignedClient) -> Result<Self> {
        let answer = match client.call(&ShowRestoreOutlook {}) {
            Err(error) if error.is::<NoSuchOperation>() => {
                eprintln!("the server runs an earlier release, which cannot list its standing rules");
                return Ok(Self::default());
            }
            answer => answer.context("the standing rules could not be listed: run this command again")?,
        };
        let RestoreOutlook { is_under_way, standing_rules, incomplete_buckets, tiers, regions, is_rehearsal } = answer;
        let mut outlook = Self { standing_rules, incomplete_buckets, is_rehearsal, ..Self::default() };
        if !is_under_way || is_rehearsal {
            return Ok(outlook);
        }
        let named = tiers.into_iter().map(Partner::Tier).chain(regions.into_iter().map(Partner::Region));
        for partner in named.chain([Partner::Backups]) {
            let command = partner.command();
            match partner.examine(client) {
                Ok(None) => {}
                Ok(Some(detail)) => outlook.contested.push(Finding { partner, detail, command }),
                Err(error) => {
                    outlook.unchecked_partners.push(Finding { partner, detail: format!("{error:#}"), command })
                }
            }
        }
        Ok(outlook)
    }

    /// Returns paragraphs that each end with an empty line.
    pub(super) fn text(&self) -> String {
        let row = |rule: &StandingRule| {
            [rule.bucket.clone().unwrap_or_else(|| "-".to_owned()), rule.kind.clone(), printable(&rule.action)]
        };
        let rows: Vec<_> = self.standing_rules.iter().map(row).collect();
        let mut paragraphs = Vec::new();
        if !rows.is_empty() {
            paragraphs.push(table(["BUCKET", "RULE", "AFTER FINISH-RESTORE"], &rows));
        }
        if self.is_rehearsal {
            paragraphs.push("this cluster is a rehearsal, so no rule changes anything outside it\n".to_owned());
        }
        for IncompleteBucket { bucket, cause } in &self.incomplete_buckets {
            paragraphs.push(format!("bucket {bucket} is incomplete by an unknown amount: {cause}\n"));
        }
        for Finding { partner, detail, command } in &self.contested {
            paragraphs.push(format!(
                "{} has seen a newer state of this cluster, so changes there wait for a takeover.\n{detail}\
                 Unless this cluster is a copy, end the restore with `finish-restore --reclaim`. Once the restore is \
                 finished, run `{command}` instead.\n",
                partner.words()
            ));
        }
        for Finding { partner, detail, .. } in &self.unchecked_partners {
            paragraphs.push(format!("it is unknown whether {} has seen a newer state: {detail}\n", partner.words()));
        }
        paragraphs.into_iter().map(|paragraph| paragraph + "\n").collect()
    }

    /// Takes the contested tiers and links over while the restore is unfinished. So the carried accounts are up to date
    /// when the rules begin to run.
    pub(super) fn reclaim_before_the_end(&self, client: &SignedClient) -> Result<()> {
        let mut partners = self.contested.iter().map(|found| &found.partner);
        partners.try_for_each(|partner| if *partner == Partner::Backups { Ok(()) } else { partner.reclaim(client) })
    }

    /// Takes the place of the backups over, which needs a finished restore. Fails if any partner is left.
    pub(super) fn reclaim_after_the_end(&self, client: &SignedClient) -> Result<()> {
        let mut failures = Vec::new();
        if let Some(found) = self.contested.iter().find(|found| found.partner == Partner::Backups)
            && let Err(error) = found.partner.reclaim(client)
        {
            failures.push(format!("{error:#}: run `{}`", found.command));
        }
        for Finding { partner, command, .. } in &self.unchecked_partners {
            failures.push(format!("{} could not be asked: run `{command}` later", partner.words()));
        }
        ensure!(failures.is_empty(), "the restore is finished, but {}", failures.join("; "));
        Ok(())
    }
}

impl Partner {
    fn in_the_gate(&self) -> cairn_metadata::Partner {
        match self {
            Self::Tier(name) => cairn_metadata::Partner::Tier(name.clone()),
            Self::Region(name) => cairn_metadata::Partner::Region(name.clone()),
            Self::Backups => cairn_metadata::Partner::Backups,
        }
    }

    fn words(&self) -> String {
        self.in_the_gate().to_string()
    }

    fn command(&self) -> String {
        self.in_the_gate().reclaim_command().expect("these partners can be contested")
    }

    /// Returns the consequences of a takeover, as whole lines; `None` if no takeover is needed.
    fn examine(&self, client: &SignedClient) -> Result<Option<String>> {
        Ok(match self {
            Self::Tier(name) => {
                let found = client.call(&ReclaimTier { name: name.clone(), confirm: false })?;
                found.contest.as_ref().map(|contest| super::tier::reclaim_losses(name, contest, &found))
            }
            Self::Region(name) => {
                let plan =
                    client.call(&ReclaimRegion { name: name.clone(), keep_own_accounts: false, dry_run: true })?;
                plan.is_needed().then(|| super::region::reclaim_effects(&plan))
            }
            Self::Backups => {
                let contest = client.call(&ReclaimBackups { confirm: false })?.contest;
                contest.map(|contest| format!("Evidence: {contest}.\n{}.\n", ReclaimBackups::LOSS))
            }
        })
    }

    fn reclaim(&self, client: &SignedClient) -> Result<()> {
        let done = match self {
            Self::Tier(name) => client.call(&ReclaimTier { name: name.clone(), confirm: true }).map(drop),
            Self::Region(name) => {
                client.call(&ReclaimRegion { name: name.clone(), keep_own_accounts: false, dry_run: false }).map(drop)
            }
            Self::Backups => client.call(&ReclaimBackups { confirm: true }).map(drop),
        };
        done.with_context(|| format!("{} was not taken over", self.words()))?;
        eprintln!("{} is taken over", self.words());
        Ok(())
    }
}
