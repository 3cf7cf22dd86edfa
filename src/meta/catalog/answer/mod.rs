//! Answers queries: requests that read the rows of a shard and change nothing.
//!
//! # Invariants
//! Answers depend only on the rows and the query. The caller must pass a view of the rows that includes every
//! acknowledged write. The cost of a query depends on the size of its answer, not on the size of the bucket.

mod blobs;
mod body;
mod buckets;
mod comparison;
mod entry;
mod feed;
mod garbage;
mod grants;
mod identity;
mod import;
mod job;
mod list;
mod lookup;
mod members;
mod metering;
mod parts;
mod region;
mod shard;
mod spelling;
mod tier_list;
mod tiered;
mod walk;
mod walked;

pub(crate) use self::feed::deliveries;
use crate::apply::{Halt, refuse, shard_row};
use crate::format::format_of;
use crate::keys::ShardContext;
use crate::query::{
    Answer, BucketUsage, CheckBlobs, DigestVersions, ExportVersions, FindAccessKey, FindAccount, FindBucket,
    FindHolders, FindIdentityDocument, FindRegionDocument, FindSpelling, FindUser, FollowFeed, GetCluster, GetFormat,
    GetMaps, GetMembers, GetOpenSessions, GetReplicators, GetRoster, GetShard, GetTiers, GetUpload, GroupCounts,
    ListAccessKeys, ListAccountUsers, ListAccounts, ListArrivingUploads, ListBuckets, ListDegraded, ListDeletedBuckets,
    ListFingerprints, ListGarbage, ListIdentityDocuments, ListNews, ListObjects, ListParts, ListReaders,
    ListRegionDocuments, ListRemovals, ListRuns, ListSetAside, ListSharesWithClasses, ListTierObjects,
    ListUntidyShares, ListUploads, ListVersions, LookupVersion, PartRows, Query, ReadEventsAside, RunBlobs,
    SessionState, TypedQuery, WalkVersions,
};
use crate::reply::Refusal;
use crate::state::{CatalogRead, ReadError};

/// Answers `query`. [`ReadError::NotCached`] means that a row is not in memory. The caller then repeats the call on a
/// thread that may block on disk reads.
pub fn answer(state: &dyn CatalogRead, shard: &ShardContext, query: &Query) -> Result<Answer, ReadError> {
    let answered = match shard.is_root() {
        true => of_root(state, shard, query),
        false => of_data(state, shard, query),
    };
    match answered {
        Ok(answer) => Ok(answer),
        Err(Halt::Refused(refusal)) => Ok(Answer::Refused(refusal)),
        Err(Halt::ReadFailed(error)) => Err(error),
    }
}

/// Answers a query in a shard that holds object keys, that is, any shard but the root shard.
fn of_data(state: &dyn CatalogRead, shard: &ShardContext, query: &Query) -> Result<Answer, Halt> {
    match query {
        Query::Session(query) => shard::session(state, shard, query).map(SessionState::pack),
        Query::Format => Ok(GetFormat::pack(format_of(state, shard.shard)?)),
        Query::Shard => Ok(GetShard::pack(shard_row(state, shard.shard)?)),
        Query::Minimums => metering::minimums(state, shard.shard).map(Answer::Minimums),
        Query::LookupVersion(query) => lookup::lookup(state, shard, query).map(LookupVersion::pack),
        Query::RunBlobs(query) => blobs::run_blobs(state, shard, query).map(RunBlobs::pack),
        Query::PartRows(query) => parts::part_rows(state, shard, query).map(PartRows::pack),
        Query::GetUpload(query) => parts::get_upload(state, shard, query).map(GetUpload::pack),
        Query::ListParts(query) => parts::list_parts(state, shard, query).map(ListParts::pack),
        Query::ListObjects(query) => list::objects(state, shard, query).map(ListObjects::pack),
        Query::ListVersions(query) => list::versions(state, shard, &query.list).map(ListVersions::pack),
        Query::ListUploads(query) => list::uploads(state, shard, &query.list).map(ListUploads::pack),
        Query::ListKeyStates(query) => import::key_states(state, shard, &query.list).map(Answer::KeyStates),
        Query::ListTombstones(query) => import::tombstones(state, shard, &query.range).map(Answer::Tombstones),
        Query::WalkVersions(query) => walked::versions(state, shard, query).map(WalkVersions::pack),
        Query::ListSharesWithClasses(query) => walked::shares(state, shard, query).map(ListSharesWithClasses::pack),
        Query::ExportVersions(query) => comparison::export(state, shard, query).map(ExportVersions::pack),
        Query::DigestVersions(query) => comparison::digests(state, shard, query).map(DigestVersions::pack),
        Query::ListFingerprints(query) => comparison::fingerprints(state, shard, query).map(ListFingerprints::pack),
        Query::ListRemovals(query) => comparison::removals(state, shard, query).map(ListRemovals::pack),
        Query::ListArrivingUploads(query) => {
            comparison::arriving_uploads(state, shard, query).map(ListArrivingUploads::pack)
        }
        Query::CheckBlobs(query) => blobs::check(state, shard, query).map(CheckBlobs::pack),
        Query::ListGarbage(query) => garbage::list(state, shard, query).map(ListGarbage::pack),
        Query::ListTierObjects(query) => tiered::list(state, shard, query).map(ListTierObjects::pack),
        Query::GroupCounts(query) => garbage::group_counts(state, shard, query).map(GroupCounts::pack),
        Query::ListDegraded(query) => garbage::degraded(state, shard, query).map(ListDegraded::pack),
        Query::BucketUsage(query) => shard::usage(state, shard, query).map(BucketUsage::pack),
        Query::FindSlice(query) => shard::slice(state, shard, &query.holder).map(Answer::Slice),
        Query::FollowFeed(query) => feed::follow(state, shard, query).map(FollowFeed::pack),
        Query::ListReaders(query) => feed::readers(state, shard, query).map(ListReaders::pack),
        Query::ReadEventsAside(query) => feed::events_aside(state, shard, query).map(ReadEventsAside::pack),
        Query::ListSetAside(query) => feed::set_aside(state, shard, query).map(ListSetAside::pack),
        Query::ListUntidyShares(query) => feed::untidy_shares(state, shard, *query).map(ListUntidyShares::pack),
        Query::ListNews(query) => feed::news(state, shard, *query).map(ListNews::pack),
        Query::ListRuns(query) => blobs::list_runs(state, shard, query).map(ListRuns::pack),
        _ => refuse(Refusal::WrongShard),
    }
}

fn of_root(state: &dyn CatalogRead, shard: &ShardContext, query: &Query) -> Result<Answer, Halt> {
    match query {
        Query::Session(query) => shard::session(state, shard, query).map(SessionState::pack),
        Query::Format => Ok(GetFormat::pack(format_of(state, shard.shard)?)),
        Query::Shard => Ok(GetShard::pack(shard_row(state, shard.shard)?)),
        Query::FindBucket(query) => buckets::find(state, query).map(FindBucket::pack),
        Query::ListBuckets(query) => buckets::list(state, query).map(ListBuckets::pack),
        Query::DeletedBuckets(query) => buckets::deleted(state, *query).map(ListDeletedBuckets::pack),
        Query::Cluster => members::cluster(state).map(GetCluster::pack),
        Query::Maps => members::maps(state).map(GetMaps::pack),
        Query::Members => members::members(state).map(GetMembers::pack),
        Query::Roster => members::roster(state).map(GetRoster::pack),
        Query::JobOrders => job::orders(state).map(Answer::JobOrders),
        Query::ListJobReports(query) => job::reports(state, query).map(Answer::JobReports),
        Query::ListJobPlaces(query) => job::places(state, query).map(Answer::JobPlaces),
        Query::FindJobPlace(query) => job::place(state, query).map(Answer::JobPlace),
        Query::ListRuledBuckets(query) => job::ruled_buckets(state, query).map(Answer::RuledBuckets),
        Query::RateLimits(query) => metering::limits(state, *query).map(Answer::RateLimits),
        Query::UsagePeriods => metering::periods(state).map(Answer::UsagePeriods),
        Query::ListUsageLines(query) => metering::lines(state, query).map(Answer::UsageLines),
        Query::Prices => metering::prices(state).map(Answer::Prices),
        Query::OpenSessions => members::sessions(state, shard).map(GetOpenSessions::pack),
        Query::Replicators => region::replicators(state).map(GetReplicators::pack),
        Query::Tiers => tier_list::tiers(state).map(GetTiers::pack),
        Query::FindRegionDocument(name) => region::document(state, name).map(FindRegionDocument::pack),
        Query::ListRegionDocuments(query) => region::documents(state, query).map(ListRegionDocuments::pack),
        Query::FindAccessKey(query) => identity::access_key(state, query).map(FindAccessKey::pack),
        Query::FindAccount(query) => identity::account(state, query).map(FindAccount::pack),
        Query::FindUser(query) => identity::user(state, query).map(FindUser::pack),
        Query::ListUsers(query) => identity::users(state, query).map(ListAccountUsers::pack),
        Query::FindIdentityDocument(query) => identity::document(state, query).map(FindIdentityDocument::pack),
        Query::ListIdentityDocuments(query) => identity::documents(state, query).map(ListIdentityDocuments::pack),
        Query::ListAccounts(query) => identity::accounts(state, query).map(ListAccounts::pack),
        Query::ListAccessKeys(query) => identity::access_keys(state, query).map(ListAccessKeys::pack),
        Query::FindHolders(query) => grants::holders(state, query).map(FindHolders::pack),
        Query::FindSpelling(query) => spelling::find(state, query).map(FindSpelling::pack),
        _ => refuse(Refusal::WrongShard),
    }
}
