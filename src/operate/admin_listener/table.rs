//! Every route of the admin port. The router, the check of rights, the clients and `docs/reference/admin-api.md` all
//! come from this table. [`crate::route`] explains the columns.

use cairn_admin::{
    account, bill, bucket, class, clock, disk, domain, explain, group, identity_import, key, key_import, key_survey,
    kms, kms_material, kms_service, ldap, limit, metering, node, origin, policy, price, provider, public_key, quota,
    remote, remote_identities, role, target, tier, user,
};
use cairn_events::{backlog, set_aside};
use cairn_lifecycle::preview;
use cairn_migration::{admin as migration, plan, verify};
use cairn_regions::admin::{failover, reclaim, region, replication};

use crate::route::routes;
use crate::{HealPage, StatusPage, pages, procedures};

routes! {
    "Health, metrics and status" {
        /// Answers 200 while the process runs.
        GET "/health/live", Everybody, Page(pages::live);
        /// Answers 200 if the process has started and reaches the metadata.
        GET "/health/serving", Everybody, Page(pages::serving);
        /// Answers 200 if the process is serving and meets the conditions of its role, such as having caught up.
        GET "/health/ready", Everybody, Page(pages::ready);
        /// Answers 200 if the cluster accepts writes, and with `?maintenance=true` only if this node may stop too.
        GET "/health/cluster", Everybody, Page(pages::cluster);
        /// Returns the metrics in the text format of Prometheus.
        GET "/metrics", Everybody, Page(pages::metrics);
        /// Shows nodes, disks and shards. With `?recent` it may be 4 s old (unused jobs 34 s) and lack `garbage_rows`.
        GET "/admin/v1/status", Viewer, Page(pages::status, pages::ShowStatus => StatusPage);
        /// Shows the redundancy of the data and the progress of repairs. It also takes `?recent`.
        GET "/admin/v1/heal", Viewer, Page(pages::heal, pages::ShowHealing => HealPage);
    }
    "Activity" {
        /// Shows the requests, errors, traffic and latency of all gateways in the last 15 minutes.
        POST "/admin/v1/activity/show", Viewer, Procedure(procedures::ShowActivity);
        /// Starts a trace of the requests of all gateways.
        POST "/admin/v1/trace/start", Administrator, Procedure(procedures::StartTrace);
        /// Returns the next lines of a trace.
        POST "/admin/v1/trace/read", Administrator, Procedure(procedures::ReadTrace);
    }
    "Accounts" {
        /// Creates an account and its first access key.
        POST "/admin/v1/account/create", Administrator, Perform(account::CreateAccount);
        /// Lists the accounts.
        POST "/admin/v1/account/list", Viewer, Perform(account::ListAccounts);
        /// Shows one account.
        POST "/admin/v1/account/show", Viewer, Perform(account::ShowAccount);
        /// Enables or disables an account, with its buckets, its access keys and those of its users.
        POST "/admin/v1/account/set-state", Administrator, Perform(account::SetAccountState);
        /// Chooses the compartment of an account's new buckets.
        POST "/admin/v1/account/set-compartment", Administrator, Perform(account::SetDefaultCompartment);
        /// Returns the id by which OCI's clients name a compartment.
        POST "/admin/v1/account/compartment-id", Viewer, Perform(public_key::ShowCompartmentId);
        /// Says whether an account signs with both OSS's V1 and S3's version 2, or only with V1.
        POST "/admin/v1/account/set-signatures", Administrator, Perform(account::SetSignatures);
        /// Replaces or removes the public access block of an account.
        POST "/admin/v1/account/set-public-access-block", Administrator, Perform(account::SetPublicAccessBlock);
        /// Deletes an account that has no users and no buckets.
        POST "/admin/v1/account/delete", Administrator, Perform(account::DeleteAccount);
    }
    "Users" {
        /// Creates a user without access keys or policies.
        POST "/admin/v1/user/create", Administrator, Perform(user::CreateUser);
        /// Lists the users of an account.
        POST "/admin/v1/user/list", Viewer, Perform(user::ListUsers);
        /// Shows a user and the names of the attached policies.
        POST "/admin/v1/user/show", Viewer, Perform(user::ShowUser);
        /// Deletes a user who has no access keys.
        POST "/admin/v1/user/delete", Administrator, Perform(user::DeleteUser);
    }
    "Access keys" {
        /// Creates an access key, and returns its secret once.
        POST "/admin/v1/key/create", Administrator, Perform(key::CreateKey);
        /// Stores a key pair that the caller has chosen.
        POST "/admin/v1/key/import", Administrator, Perform(key_import::ImportKey);
        /// Lists the access keys of a user or of an account.
        POST "/admin/v1/key/list", Viewer, Perform(key::ListKeys);
        /// Lists the access keys of all accounts and users, in pages.
        POST "/admin/v1/key/list-all", Viewer, Perform(key_survey::ListAllKeys);
        /// Adds an RSA public key for OCI's API.
        POST "/admin/v1/key/add-public", Administrator, Perform(public_key::AddPublicKey);
        /// Lists the public keys of a user or of an account, with the settings for OCI's clients.
        POST "/admin/v1/key/list-public", Viewer, Perform(public_key::ListPublicKeys);
        /// Enables or disables an access key.
        POST "/admin/v1/key/set-state", Administrator, Perform(key::SetKeyState);
        /// Deletes an access key.
        POST "/admin/v1/key/delete", Administrator, Perform(key::DeleteKey);
    }
    "Policies" {
        /// Creates or replaces a policy.
        POST "/admin/v1/policy/create", Administrator, Perform(policy::CreatePolicy);
        /// Lists the policies of an account.
        POST "/admin/v1/policy/list", Viewer, Perform(policy::ListPolicies);
        /// Shows a policy with its document.
        POST "/admin/v1/policy/show", Viewer, Perform(policy::ShowPolicy);
        /// Deletes a policy that nobody has.
        POST "/admin/v1/policy/delete", Administrator, Perform(policy::DeletePolicy);
        /// Attaches a policy to a user, group or role.
        POST "/admin/v1/policy/attach", Administrator, Perform(policy::AttachPolicy);
        /// Detaches a policy from a user, group or role.
        POST "/admin/v1/policy/detach", Administrator, Perform(policy::DetachPolicy);
        /// Decides an imagined request, and names the deciding statement.
        POST "/admin/v1/policy/explain", Viewer, Perform(explain::ExplainPolicy);
    }
    "Groups" {
        /// Creates a group without members or policies.
        POST "/admin/v1/group/create", Administrator, Perform(group::CreateGroup);
        /// Lists the groups of an account.
        POST "/admin/v1/group/list", Viewer, Perform(group::ListGroups);
        /// Shows a group with its members.
        POST "/admin/v1/group/show", Viewer, Perform(group::ShowGroup);
        /// Adds a user to a group, or removes the user.
        POST "/admin/v1/group/set-member", Administrator, Perform(group::SetMembership);
        /// Deletes a group that has no members.
        POST "/admin/v1/group/delete", Administrator, Perform(group::DeleteGroup);
    }
    "Roles" {
        /// Creates a role, or replaces its trust policy.
        POST "/admin/v1/role/create", Administrator, Perform(role::CreateRole);
        /// Lists the roles of an account.
        POST "/admin/v1/role/list", Viewer, Perform(role::ListRoles);
        /// Shows a role with its trust policy.
        POST "/admin/v1/role/show", Viewer, Perform(role::ShowRole);
        /// Lets the sessions of a role administer or view the cluster, or takes that away.
        POST "/admin/v1/role/mark", Administrator, Perform(role::MarkRole);
        /// Ends all sessions of a role.
        POST "/admin/v1/role/revoke", Administrator, Perform(role::RevokeRole);
        /// Deletes a role, and ends its sessions.
        POST "/admin/v1/role/delete", Administrator, Perform(role::DeleteRole);
    }
    "Single sign-on" {
        /// Adds or changes an OIDC provider.
        POST "/admin/v1/provider/set", Administrator, Perform(provider::SetProvider);
        /// Lists the OIDC providers of an account.
        POST "/admin/v1/provider/list", Viewer, Perform(provider::ListProviders);
        /// Deletes an OIDC provider.
        POST "/admin/v1/provider/delete", Administrator, Perform(provider::DeleteProvider);
        /// Puts an OIDC provider on the console's sign-in page.
        POST "/admin/v1/provider/set-console", Administrator, Perform(provider::SetConsoleProvider);
        /// Takes an OIDC provider off the console's sign-in page.
        POST "/admin/v1/provider/unset-console", Administrator, Perform(provider::UnsetConsoleProvider);
        /// Sets the LDAP directory.
        POST "/admin/v1/ldap/set", Administrator, Perform(ldap::SetLdap);
        /// Shows the directory's settings and the attached policies.
        POST "/admin/v1/ldap/show", Administrator, Perform(ldap::ShowLdap);
        /// Asks the directory for a user and its groups.
        POST "/admin/v1/ldap/test", Administrator, Perform(ldap::TestLdap);
        /// Attaches a policy to a user or group of the directory.
        POST "/admin/v1/ldap/attach", Administrator, Perform(ldap::AttachLdapPolicy);
        /// Detaches a policy from a user or group of the directory.
        POST "/admin/v1/ldap/detach", Administrator, Perform(ldap::DetachLdapPolicy);
        /// Removes the directory.
        POST "/admin/v1/ldap/unset", Administrator, Perform(ldap::UnsetLdap);
    }
    "The cluster key" {
        /// Lists the ids of the cluster keys, and the processes for which a rotation waits.
        POST "/admin/v1/cluster-key/show", Viewer, Procedure(procedures::ShowClusterKey);
        /// Announces a new cluster key.
        POST "/admin/v1/cluster-key/begin", Administrator, Procedure(procedures::BeginKeyRotation);
        /// Switches to the announced key once all processes have it, and ends the rotation.
        POST "/admin/v1/cluster-key/advance", Administrator, Procedure(procedures::AdvanceKeyRotation);
        /// Withdraws the announced key.
        POST "/admin/v1/cluster-key/cancel", Administrator, Procedure(procedures::CancelKeyRotation);
        /// Ends all sessions that were begun under an earlier cluster key.
        POST "/admin/v1/cluster-key/end-sessions", Administrator, Procedure(procedures::EndOldSessions);
        /// Stores a key for decrypting, such as a lost key that has turned up.
        POST "/admin/v1/cluster-key/add", Administrator, Procedure(procedures::AddClusterKey);
    }
    "KMS keys" {
        /// Creates a KMS key.
        POST "/admin/v1/kms/create", Administrator, Perform(kms::CreateKmsKey);
        /// Lists the KMS keys of an account.
        POST "/admin/v1/kms/list", Viewer, Perform(kms::ListKmsKeys);
        /// Shows one KMS key.
        POST "/admin/v1/kms/show", Viewer, Perform(kms::ShowKmsKey);
        /// Enables or disables a KMS key.
        POST "/admin/v1/kms/set-state", Administrator, Perform(kms::SetKmsKeyState);
        /// Adds a new version to a KMS key.
        POST "/admin/v1/kms/rotate", Administrator, Perform(kms::RotateKmsKey);
        /// Gives a KMS key a version with the administrator's own material. Creates a missing key.
        POST "/admin/v1/kms/import", Administrator, Perform(kms_material::ImportKmsKey);
        /// Sets after how many days a KMS key rotates by itself.
        POST "/admin/v1/kms/set-rotation", Administrator, Perform(kms_material::SetKmsKeyRotation);
        /// Grants or revokes another account's permission to use a KMS key.
        POST "/admin/v1/kms/share", Administrator, Perform(kms::ShareKmsKey);
        /// Deletes a KMS key, at once or after some days.
        POST "/admin/v1/kms/delete", Administrator, Perform(kms::DeleteKmsKey);
        /// Cancels the scheduled deletion of a KMS key.
        POST "/admin/v1/kms/cancel-deletion", Administrator, Perform(kms::CancelKmsKeyDeletion);
        /// Adds an outside key service, after a login there.
        POST "/admin/v1/kms-service/add", Administrator, Perform(kms_service::AddKmsService);
        /// Changes a key service, after a test of the new settings.
        POST "/admin/v1/kms-service/set", Administrator, Perform(kms_service::SetKmsService);
        /// Lists the key services.
        POST "/admin/v1/kms-service/list", Administrator, Perform(kms_service::ListKmsServices);
        /// Tests the login at a key service, and the keys that use the service.
        POST "/admin/v1/kms-service/check", Administrator, Perform(kms_service::CheckKmsService);
        /// Removes a key service that no key uses.
        POST "/admin/v1/kms-service/remove", Administrator, Perform(kms_service::RemoveKmsService);
    }
    "Targets of events" {
        /// Adds a target, without connecting to it.
        POST "/admin/v1/target/add", Administrator, Perform(target::AddTarget);
        /// Changes a target. Answers when every process uses the new settings.
        POST "/admin/v1/target/set", Administrator, Perform(target::SetTarget);
        /// Lists the targets.
        POST "/admin/v1/target/list", Administrator, Perform(target::ListTargets);
        /// Sends a test event to a target.
        POST "/admin/v1/target/test", Administrator, Perform(target::TestTarget);
        /// Shows the events that wait, are refused or are lost.
        POST "/admin/v1/target/status", Viewer, Perform(backlog::ShowBacklogs);
        /// Drops an event that its target refuses.
        POST "/admin/v1/target/skip", Administrator, Perform(backlog::SkipEvent);
        /// Lists the events that are set aside, because their target has refused them or an earlier event of their key.
        POST "/admin/v1/target/set-aside", Viewer, Perform(set_aside::ListSetAsideEvents);
        /// Sends refused events again.
        POST "/admin/v1/target/retry", Administrator, Perform(set_aside::RetryEvents);
        /// Drops set-aside events. The later events of their keys are then sent.
        POST "/admin/v1/target/drop", Administrator, Perform(set_aside::DropEvents);
        /// Removes a target.
        POST "/admin/v1/target/remove", Administrator, Perform(target::RemoveTarget);
    }
    "Disks" {
        /// Creates a disk in an empty directory of a running node.
        POST "/admin/v1/disk/add", Administrator, Perform(disk::AddDisk);
        /// Removes a disk, and creates a new one in the same directory.
        POST "/admin/v1/disk/replace", Administrator, Perform(disk::ReplaceDisk);
        /// Removes a disk from the cluster.
        POST "/admin/v1/disk/remove", Administrator, Perform(disk::RemoveDisk);
        /// Begins to move the data of a disk to other disks.
        POST "/admin/v1/disk/drain", Administrator, Perform(disk::DrainDisk);
        /// Tests a disk and puts it back into service.
        POST "/admin/v1/disk/admit", Administrator, Perform(disk::AdmitDisk);
        /// Gives disks a label, or takes it away.
        POST "/admin/v1/disk/label", Administrator, Perform(disk::LabelDisks);
    }
    "Domains" {
        /// Makes a host name lead to a bucket.
        POST "/admin/v1/domain/add", Administrator, Perform(domain::AddDomain);
        /// Lists the domains.
        POST "/admin/v1/domain/list", Viewer, Perform(domain::ListDomains);
        /// Removes a domain.
        POST "/admin/v1/domain/remove", Administrator, Perform(domain::RemoveDomain);
    }
    "Migrations" {
        /// Imports one policy, group, user or service account from an export of MinIO.
        POST "/admin/v1/migration/identity", Administrator, Perform(identity_import::ImportIdentity);
        /// Imports all policies, groups, users and service accounts of a remote that is a MinIO.
        POST "/admin/v1/migration/identities", Administrator, Perform(remote_identities::ImportRemoteIdentities);
        /// Lists the buckets of a remote.
        POST "/admin/v1/migration/buckets", Administrator, Perform(migration::ListSourceBuckets);
        /// Counts the keys that were written at the source after a migration had finished.
        POST "/admin/v1/migration/late-writes", Administrator, Perform(migration::FindLateWrites);
        /// Tells whether one bucket can start, names the effects that cannot be undone, and changes nothing.
        POST "/admin/v1/migration/preview", Administrator, Perform(migration::PreviewStart);
        /// Counts the next part of a source, names what cannot be kept, and changes nothing.
        POST "/admin/v1/migration/plan", Administrator, Perform(plan::PlanMigration);
        /// Creates the chosen buckets, attaches their sources and begins to copy.
        POST "/admin/v1/migration/start", Administrator, Perform(migration::StartMigration);
        /// Brings missing objects back from a backup on a remote. Copies no setting.
        POST "/admin/v1/migration/restore", Administrator, Perform(migration::RestoreBackup);
        /// Shows the state, progress and failures of migrations.
        POST "/admin/v1/migration/status", Viewer, Perform(migration::ShowMigrations);
        /// Lists the conflicts of a migration, with the effect of taking one side.
        POST "/admin/v1/migration/conflicts", Administrator, Perform(migration::ListConflicts);
        /// Ends the conflict of one key by taking one side.
        POST "/admin/v1/migration/settle", Administrator, Perform(migration::SettleConflict);
        /// Changes the limits and the exclusions of a migration.
        POST "/admin/v1/migration/set", Administrator, Perform(migration::LimitMigration);
        /// Asks for a new pass without the usual pause.
        POST "/admin/v1/migration/run", Administrator, Perform(migration::RunMigration);
        /// Names keys that the source of a migration serves, but does not list.
        POST "/admin/v1/migration/keys", Administrator, Perform(migration::NameMigrationKeys);
        /// Stops the passes of a migration.
        POST "/admin/v1/migration/pause", Administrator, Perform(migration::PauseMigration);
        /// Lets a paused, stopped or held migration go on.
        POST "/admin/v1/migration/resume", Administrator, Perform(migration::ResumeMigration);
        /// Orders a last pass and a comparison, after which an equal source is detached.
        POST "/admin/v1/migration/finish", Administrator, Perform(migration::FinishMigration);
        /// Asks for a comparison of a bucket with its source. The status then shows the result as `proof`.
        POST "/admin/v1/migration/verify", Administrator, Perform(verify::VerifyMigration);
        /// Detaches the source without a proof.
        POST "/admin/v1/migration/cancel", Administrator, Perform(migration::CancelMigration);
        /// Sends or drops the changes that a write-back holds.
        POST "/admin/v1/migration/write-back", Administrator, Perform(migration::SettleWriteBack);
    }
    "Remotes" {
        /// Adds an S3 server or an Azure container as a remote, after a check of its key.
        POST "/admin/v1/remote/add", Administrator, Perform(remote::AddRemote);
        /// Changes a remote. Answers when every process uses the new settings.
        POST "/admin/v1/remote/set", Administrator, Perform(remote::SetRemote);
        /// Lists the remotes, without calling them.
        POST "/admin/v1/remote/list", Administrator, Perform(remote::ListRemotes);
        /// Tests the endpoint and the key of a remote.
        POST "/admin/v1/remote/check", Administrator, Perform(remote::CheckRemote);
        /// Removes a remote that nothing uses.
        POST "/admin/v1/remote/remove", Administrator, Perform(remote::RemoveRemote);
    }
    "Origins" {
        /// Lets a bucket read its missing keys from a web server.
        POST "/admin/v1/origin/set", Administrator, Perform(origin::SetOrigin);
        /// Shows the origin of a bucket.
        POST "/admin/v1/origin/show", Viewer, Perform(origin::ShowOrigin);
        /// Removes the origin of a bucket. The copies stay.
        POST "/admin/v1/origin/unset", Administrator, Perform(origin::UnsetOrigin);
    }
    "Buckets" {
        /// Lists the buckets of all accounts, with their objects and sizes.
        POST "/admin/v1/bucket/list", Viewer, Perform(bucket::ListBuckets);
    }
    "Quotas" {
        /// Sets bounds of a bucket or an account.
        POST "/admin/v1/quota/set", Administrator, Perform(quota::SetQuota);
        /// Removes bounds of a bucket or an account.
        POST "/admin/v1/quota/unset", Administrator, Perform(quota::UnsetQuota);
        /// Shows the quota of a bucket or an account, and its use.
        POST "/admin/v1/quota/show", Viewer, Perform(quota::ShowQuota);
    }
    "Storage classes" {
        /// Maps a storage class to a pool or a tier.
        POST "/admin/v1/class/set", Administrator, Perform(class::SetClass);
        /// Removes the settings of a storage class.
        POST "/admin/v1/class/unset", Administrator, Perform(class::UnsetClass);
        /// Lists the storage classes with their mappings and bytes.
        POST "/admin/v1/class/list", Viewer, Perform(class::ListClasses);
    }
    "Rate limits and usage" {
        /// Sets or removes an account's limits of requests and bytes per second.
        POST "/admin/v1/limit/set", Administrator, Perform(limit::SetLimit);
        /// Shows the rate limits of one account or of all.
        POST "/admin/v1/limit/show", Viewer, Perform(limit::ShowLimits);
        /// Lists the recorded usage by hour, account and bucket.
        POST "/admin/v1/usage/list", Viewer, Perform(metering::ListUsage);
        /// Lists the present storage of each bucket.
        POST "/admin/v1/usage/storage", Viewer, Perform(metering::ListStorage);
    }
    "Prices and bills" {
        /// Changes prices from the next hour on.
        POST "/admin/v1/price/set", Administrator, Perform(price::SetPrices);
        /// Shows the earlier, present and waiting prices.
        POST "/admin/v1/price/show", Viewer, Perform(price::ShowPrices);
        /// Lists the bills of all accounts for a month.
        POST "/admin/v1/bill/list", Viewer, Perform(bill::ListBills);
        /// Shows the bill of the sender's own account for a month.
        POST "/admin/v1/bill/own", Account, Perform(bill::ShowOwnBill);
    }
    "Clock" {
        /// Shows whether a clock has jumped ahead, and the time that deletion by date uses.
        POST "/admin/v1/clock/status", Viewer, Perform(clock::ShowClock);
        /// Trusts the clock of this process. Everything that is due by that clock is deleted.
        POST "/admin/v1/clock/accept", Administrator, Perform(clock::AcceptClock);
    }
    "Nodes" {
        /// Announces a maintenance window for a node.
        POST "/admin/v1/node/hold", Administrator, Perform(node::HoldNode);
        /// Begins to move the data of a node to other nodes.
        POST "/admin/v1/node/drain", Administrator, Perform(node::DrainNode);
        /// Stops draining a node.
        POST "/admin/v1/node/admit", Administrator, Perform(node::AdmitNode);
        /// Removes a node and its disks for good.
        POST "/admin/v1/node/remove", Administrator, Perform(node::RemoveNode);
    }
    "Tiers" {
        /// Adds a bucket on another S3 server as a tier.
        POST "/admin/v1/tier/add", Administrator, Perform(tier::AddTier);
        /// Lists the tiers with their contents, without calling them.
        POST "/admin/v1/tier/list", Administrator, Perform(tier::ListTiers);
        /// Changes the endpoint, key, limits or state of a tier.
        POST "/admin/v1/tier/set", Administrator, Perform(tier::SetTier);
        /// Does one step of checking that a tier has the objects of all its versions.
        POST "/admin/v1/tier/check", Administrator, Perform(tier::CheckTier);
        /// Begins to bring all versions back from a tier.
        POST "/admin/v1/tier/recall", Administrator, Perform(tier::RecallTier);
        /// Takes a tier from another cluster with this cluster's id, or says what that cluster would lose.
        POST "/admin/v1/tier/reclaim", Administrator, Perform(tier::ReclaimTier);
        /// Removes a tier that nothing uses.
        POST "/admin/v1/tier/remove", Administrator, Perform(tier::RemoveTier);
    }
    "Stored data" {
        /// Runs one pass of the garbage collector.
        POST "/admin/v1/collect", Administrator, Procedure(procedures::CollectNow);
        /// Compares all blobs with the fragments on the disks.
        POST "/admin/v1/heal/verify", Administrator, Procedure(procedures::Verify);
    }
    "Background jobs" {
        /// Lists the background jobs and their state.
        POST "/admin/v1/job/list", Viewer, Procedure(procedures::ListJobs);
        /// Asks for a pass of a job now.
        POST "/admin/v1/job/run", Administrator, Procedure(procedures::RunJob);
        /// Stops a job until it is resumed.
        POST "/admin/v1/job/pause", Administrator, Procedure(procedures::PauseJob);
        /// Lets a paused job go on.
        POST "/admin/v1/job/resume", Administrator, Procedure(procedures::ResumeJob);
    }
    "Lifecycle" {
        /// Counts what lifecycle rules would do to the next part of a bucket, and changes nothing.
        POST "/admin/v1/lifecycle/preview", Administrator, Perform(preview::PreviewLifecycle);
    }
    "Metadata" {
        /// Adds a metadata node.
        POST "/admin/v1/metadata/add", Administrator, Procedure(procedures::AddMetadataNode);
        /// Takes a metadata node out of all shards.
        POST "/admin/v1/metadata/remove", Administrator, Procedure(procedures::RemoveMetadataNode);
        /// Begins a backup of the metadata, or returns its next bytes.
        POST "/admin/v1/metadata/backup", Administrator, Procedure(procedures::ReadBackup);
        /// Takes the place of the backups over from another cluster with this id.
        POST "/admin/v1/metadata/reclaim-backups", Administrator, Procedure(procedures::ReclaimBackups);
        /// Does one step of comparing restored metadata with the disks.
        POST "/admin/v1/metadata/check-restore", Administrator, Procedure(procedures::CheckRestore);
        /// Lists the work that each job and each bucket's rules take up once the restore is finished.
        POST "/admin/v1/metadata/restore-outlook", Administrator, Procedure(procedures::ShowRestoreOutlook);
        /// Finishes a restore, so that unused data is deleted again.
        POST "/admin/v1/metadata/finish-restore", Administrator, Procedure(procedures::FinishRestore);
    }
    "Regions" {
        /// Makes a token with which one other cluster can join this one.
        POST "/admin/v1/region/invite", Administrator, Perform(region::InviteRegion);
        /// Links this cluster with the cluster that has made a token.
        POST "/admin/v1/region/join", Administrator, Perform(region::JoinRegion);
        /// Lists the linked regions, and tests each link.
        POST "/admin/v1/region/list", Administrator, Perform(region::ListRegions);
        /// Changes the name, addresses or limits of a linked region.
        POST "/admin/v1/region/set", Administrator, Perform(region::SetRegion);
        /// Removes the link with a region.
        POST "/admin/v1/region/remove", Administrator, Perform(region::RemoveRegion);
        /// Makes this cluster the one that a linked region follows, after a restore or after a copy has run.
        POST "/admin/v1/region/reclaim", Administrator, Perform(reclaim::ReclaimRegion);
    }
    "Failover" {
        /// Carries accounts of this region to a linked region.
        POST "/admin/v1/region/carry", Administrator, Perform(failover::CarryAccounts);
        /// Shows the home of each carried account and paired bucket.
        POST "/admin/v1/region/homes", Administrator, Perform(failover::ShowHomes);
        /// Gives accounts and buckets to a linked region, without losing a write.
        POST "/admin/v1/region/handover", Administrator, Perform(failover::HandOver);
        /// Accepts writes again after an interrupted handover.
        POST "/admin/v1/region/cancel-handover", Administrator, Perform(failover::CancelHandover);
        /// Takes over the accounts and buckets of a lost region.
        POST "/admin/v1/region/takeover", Administrator, Perform(failover::TakeOver);
        /// Lists the versions that a lost region delivered after the takeover.
        POST "/admin/v1/region/stranded", Administrator, Perform(failover::ListStranded);
    }
    "Replication" {
        /// Sets up replication between two buckets.
        POST "/admin/v1/replication/enable", Administrator, Perform(replication::EnableReplication);
        /// Allows another region to set up replication with a bucket of this cluster.
        POST "/admin/v1/replication/accept", Administrator, Perform(replication::AcceptReplication);
        /// Shows the state and the lag of each route.
        POST "/admin/v1/replication/status", Viewer, Perform(replication::ShowReplication);
        /// Pauses, resumes, resyncs or disables routes.
        POST "/admin/v1/replication/change", Administrator, Perform(replication::ChangeReplication);
        /// Lists the changes that the replicator has set aside.
        POST "/admin/v1/replication/failures", Administrator, Perform(replication::ListReplicationFailures);
        /// Lists the pairs of source and destination to verify for a bucket.
        POST "/admin/v1/replication/directions", Administrator, Perform(replication::ListDirections);
        /// Does one step of comparing a source bucket with its destination.
        POST "/admin/v1/replication/verify", Administrator, Perform(replication::VerifyReplication);
        /// Compares a carried account with its copies in the linked regions.
        POST "/admin/v1/replication/verify-identities", Administrator, Perform(replication::VerifyIdentities);
    }
}
