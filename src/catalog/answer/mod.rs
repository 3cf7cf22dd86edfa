//! Answers queries.
//!
//! # Invariants
//! Answers depend only on the rows and the query. The caller makes sure that the view of the rows is linearizable. The
//! cost of a query depends on the size of its answer, not on the size of the bucket.

mod blobs;
mod body;
mod buckets;
mod comparison;
mod entry;
mod feed;
mod garbage;
mod identity;
mod list;
mod lookup;
mod members;
mod parts;
mod region;
mod shard;
mod walk;

use crate::apply::{Halt, refuse, shard_row};
use crate::format::format_of;
use crate::keys::ShardContext;
use crate::query::{Answer, Query};
use crate::reply::Refusal;
use crate::state::{CatalogRead, ReadError};

/// Answers `query`. After [`ReadError::NotCached`], the caller repeats the call on a thread that may block on disk
/// reads.
pub fn answer(state: &impl CatalogRead, shard: &ShardContext, query: &Query) -> Result<Answer, ReadError> {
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

fn of_data<S: CatalogRead>(state: &S, shard: &ShardContext, query: &Query) -> Result<Answer, Halt> {
    match query {
        Query::Session(query) => shard::session(state, shard, query),
        Query::Format(_) => Ok(Answer::Format(format_of(state, shard.shard)?)),
        Query::Shard(_) => Ok(Answer::Shard(shard_row(state, shard.shard)?)),
        Query::LookupVersion(query) => lookup::lookup(state, shard, query),
        Query::RunBlobs(query) => blobs::run_blobs(state, shard, query),
        Query::PartRows(query) => parts::part_rows(state, shard, query),
        Query::GetUpload(query) => parts::get_upload(state, shard, query),
        Query::ListParts(query) => parts::list_parts(state, shard, query),
        Query::ListObjects(query) => list::objects(state, shard, &query.list),
        Query::ListVersions(query) => list::versions(state, shard, &query.list),
        Query::ListUploads(query) => list::uploads(state, shard, &query.list),
        Query::ExportVersions(query) => comparison::export(state, shard, query),
        Query::DigestVersions(query) => comparison::digests(state, shard, query),
        Query::ListFingerprints(query) => comparison::fingerprints(state, shard, query),
        Query::ListRemovals(query) => comparison::removals(state, shard, query),
        Query::ListArrivingUploads(query) => comparison::arriving_uploads(state, shard, query),
        Query::CheckBlobs(query) => blobs::check(state, shard, query),
        Query::ListGarbage(query) => garbage::list(state, shard, query),
        Query::GroupCounts(query) => garbage::group_counts(state, shard, query),
        Query::ListDegraded(query) => garbage::degraded(state, shard, query),
        Query::BucketUsage(query) => shard::usage(state, shard, query),
        Query::FollowFeed(query) => feed::follow(state, shard, query),
        Query::ListReaders(query) => feed::readers(state, shard, query),
        Query::ListSetAside(query) => feed::set_aside(state, shard, query),
        Query::ListUntidyShares(query) => feed::untidy_shares(state, shard, *query),
        Query::ListNews(query) => feed::news(state, shard, *query),
        Query::ListRuns(query) => blobs::list_runs(state, shard, query),
        _ => refuse(Refusal::WrongShard),
    }
}

fn of_root<S: CatalogRead>(state: &S, shard: &ShardContext, query: &Query) -> Result<Answer, Halt> {
    match query {
        Query::Session(query) => shard::session(state, shard, query),
        Query::Format(_) => Ok(Answer::Format(format_of(state, shard.shard)?)),
        Query::Shard(_) => Ok(Answer::Shard(shard_row(state, shard.shard)?)),
        Query::FindBucket(query) => buckets::find(state, query),
        Query::ListBuckets(query) => buckets::list(state, query),
        Query::DeletedBuckets(query) => buckets::deleted(state, *query),
        Query::Cluster(_) => members::cluster(state),
        Query::Maps(_) => members::maps(state),
        Query::Members(_) => members::members(state),
        Query::Roster(_) => members::roster(state),
        Query::OpenSessions(_) => members::sessions(state, shard),
        Query::Replicators(_) => region::replicators(state),
        Query::FindRegionDocument(name) => region::document(state, name),
        Query::ListRegionDocuments(query) => region::documents(state, query),
        Query::FindAccessKey(query) => identity::access_key(state, query),
        Query::FindAccount(query) => identity::account(state, query),
        Query::FindUser(query) => identity::user(state, query),
        Query::ListUsers(query) => identity::users(state, query),
        Query::FindIdentityDocument(query) => identity::document(state, query),
        Query::ListIdentityDocuments(query) => identity::documents(state, query),
        Query::ListAccounts(query) => identity::accounts(state, query),
        Query::ListAccessKeys(query) => identity::access_keys(state, query),
        _ => refuse(Refusal::WrongShard),
    }
}
