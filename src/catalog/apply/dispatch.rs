//! Finds the function (handler) that applies a command to the rows of a shard, and calls it.

use super::draft::Draft;
use super::halt::{Halt, refuse};
use super::{
    access_key, account, append, arrival, arriving_upload, buckets, checked, cluster, complete, configuration, delete,
    feed, fence, format, garbage, identity, members, multipart, publish, range, readers, redundancy, region, registry,
    removal, rename, replace, stand_in, unroll, update,
};
use crate::command::{CommandBody, TypedCommand};
use crate::reply::{Refusal, Reply, ReplyValue};
use crate::state::CatalogRead;

/// Which kind of shard a command is meant for.
#[derive(Clone, Copy, PartialEq, Eq)]
enum AppliedBy {
    Any,
    Data,
    Root,
}

/// Runs the handler of a command. A data shard (one that holds object keys) refuses commands meant for the root shard,
/// and vice versa.
pub(super) fn run<S: CatalogRead>(draft: &mut Draft<'_, S>, body: &CommandBody) -> Result<Reply, Halt> {
    match (applied_by(body), draft.shard.is_root()) {
        (AppliedBy::Data, true) | (AppliedBy::Root, false) => refuse(Refusal::WrongShard),
        (AppliedBy::Root, true) => run_root(draft, body),
        (AppliedBy::Any | AppliedBy::Data, _) => run_data(draft, body),
    }
}

fn run_data<S: CatalogRead>(draft: &mut Draft<'_, S>, body: &CommandBody) -> Result<Reply, Halt> {
    checked::verify(draft, body)?;
    match body {
        CommandBody::Noop => Ok(Reply::Done),
        CommandBody::RaiseFormat(to) => format::raise(draft, *to).map(|()| Reply::Done),
        CommandBody::StandIn => {
            stand_in::write_row(draft);
            Ok(Reply::Done)
        }
        CommandBody::Fence(command) => handle(fence::fence, draft, command),
        CommandBody::RecordGeneration(command) => handle(members::record_generation, draft, command),
        CommandBody::ResolveBlobs(command) => handle(fence::resolve_blobs, draft, command),
        CommandBody::PublishVersion(command) => handle(publish::publish_version, draft, command),
        CommandBody::ReplaceMetadata(command) => handle(publish::replace_metadata, draft, command),
        CommandBody::DeleteObject(command) => handle(delete::delete_object, draft, command),
        CommandBody::UpdateVersion(command) => handle(update::update_version, draft, command),
        CommandBody::AppendObject(command) => handle(append::append_object, draft, command),
        CommandBody::RenameObject(command) => handle(rename::rename_object, draft, command),
        CommandBody::CreateUpload(command) => handle(multipart::create_upload, draft, command),
        CommandBody::PublishPart(command) => handle(multipart::publish_part, draft, command),
        CommandBody::CompleteUpload(command) => handle(complete::complete_upload, draft, command),
        CommandBody::AbortUpload(command) => handle(multipart::abort_upload, draft, command),
        CommandBody::Arrive(command) => handle(arrival::arrive, draft, command),
        CommandBody::ArriveRemoval(command) => handle(arrival::arrive_removal, draft, command),
        CommandBody::BeginArrivingUpload(command) => handle(arriving_upload::begin, draft, command),
        CommandBody::ArrivePart(command) => handle(arriving_upload::add_part, draft, command),
        CommandBody::AbortArrivingUpload(command) => handle(arriving_upload::abort, draft, command),
        CommandBody::ForgetRemoval(command) => handle(removal::forget, draft, command),
        CommandBody::NoteRemoval(command) => handle(arrival::note_removal, draft, command),
        CommandBody::RecordConfiguration(command) => handle(configuration::record, draft, command),
        CommandBody::SealBucket(command) => handle(configuration::seal, draft, command),
        CommandBody::ForgetBuckets(command) => handle(configuration::forget, draft, command),
        CommandBody::SetRange(range) => range::set(draft, range).map(|()| Reply::Done),
        CommandBody::GarbageDone(command) => handle(garbage::done, draft, command),
        CommandBody::UnrollGarbage(command) => handle(unroll::step, draft, command),
        CommandBody::ClearDegraded(note) => redundancy::clear(draft, note).map(|()| Reply::Done),
        CommandBody::MarkDegraded(note) => redundancy::mark(draft, note).map(|()| Reply::Done),
        CommandBody::ReplaceBlob(command) => handle(replace::replace_blob, draft, command),
        CommandBody::SetRegionNumber(region) => range::set_region(draft, *region).map(|()| Reply::Done),
        CommandBody::AddReader(command) => handle(readers::add, draft, command),
        CommandBody::RemoveReader(command) => handle(readers::remove, draft, command),
        CommandBody::OpenGap(command) => handle(readers::open_gap, draft, command),
        CommandBody::NoteComparison(command) => handle(readers::note_comparison, draft, command),
        CommandBody::AdvanceReader(command) => handle(feed::advance, draft, command),
        CommandBody::CutFeed(command) => handle(feed::cut, draft, command),
        _ => refuse(Refusal::WrongShard),
    }
}

fn run_root<S: CatalogRead>(draft: &mut Draft<'_, S>, body: &CommandBody) -> Result<Reply, Halt> {
    match body {
        CommandBody::InitCluster(command) => handle(cluster::init, draft, command),
        CommandBody::RegisterNode(command) => handle(members::register_node, draft, command),
        CommandBody::SetNodeState(command) => handle(members::set_node_state, draft, command),
        CommandBody::RegisterDisk(command) => handle(members::register_disk, draft, command),
        CommandBody::SetDiskState(command) => handle(members::set_disk_state, draft, command),
        CommandBody::NoteDisks(command) => handle(members::note_disks, draft, command),
        CommandBody::HoldNode(command) => handle(members::hold_node, draft, command),
        CommandBody::RequireRelease(release) => format::require(draft, release).map(|()| Reply::Done),
        CommandBody::RevokeCertificate(command) => handle(cluster::revoke_certificate, draft, command),
        CommandBody::FinishRestore => cluster::finish_restore(draft).map(|()| Reply::Done),
        CommandBody::SetMaps(command) => handle(cluster::set_maps, draft, command),
        CommandBody::OpenSession(command) => handle(registry::open, draft, command),
        CommandBody::RenewSession(command) => handle(registry::renew, draft, command),
        CommandBody::CloseSession(command) => handle(registry::close, draft, command),
        CommandBody::FenceSessions(command) => handle(registry::fence, draft, command),
        CommandBody::ReportReplicator(command) => handle(region::report_replicator, draft, command),
        CommandBody::PutRegionDocument(command) => handle(region::put_document, draft, command),
        CommandBody::CreateBucket(command) => handle(buckets::create, draft, command),
        CommandBody::SetBucketDocument(command) => handle(buckets::set_document, draft, command),
        CommandBody::SetBucketState(command) => handle(buckets::set_state, draft, command),
        CommandBody::FinishDeleteBucket(command) => handle(buckets::finish_delete, draft, command),
        CommandBody::PutAccount(command) => handle(account::put, draft, command),
        CommandBody::DeleteAccount(command) => handle(account::delete, draft, command),
        CommandBody::PutUser(command) => handle(identity::put_user, draft, command),
        CommandBody::DeleteUser(command) => handle(identity::delete_user, draft, command),
        CommandBody::PutAccessKey(command) => handle(access_key::put, draft, command),
        CommandBody::DeleteAccessKey(command) => handle(access_key::delete, draft, command),
        CommandBody::PutIdentityDocument(command) => handle(identity::put_document, draft, command),
        _ => refuse(Refusal::WrongShard),
    }
}

/// Calls `handler` and wraps its result in a `Reply`. The type parameter `C` makes the compiler check that the handler
/// returns the reply type that [`TypedCommand`] declares for the command.
fn handle<'a, S: CatalogRead, C: TypedCommand>(
    handler: fn(&mut Draft<'a, S>, &C) -> Result<C::Reply, Halt>,
    draft: &mut Draft<'a, S>,
    command: &C,
) -> Result<Reply, Halt> {
    handler(draft, command).map(ReplyValue::pack)
}

fn applied_by(body: &CommandBody) -> AppliedBy {
    match body {
        CommandBody::Noop
        | CommandBody::RecordGeneration(_)
        | CommandBody::ResolveBlobs(_)
        | CommandBody::RaiseFormat(_)
        | CommandBody::SetRegionNumber(_)
        | CommandBody::StandIn
        | CommandBody::ForgetBuckets(_) => AppliedBy::Any,
        CommandBody::Fence(_)
        | CommandBody::PublishVersion(_)
        | CommandBody::ReplaceMetadata(_)
        | CommandBody::DeleteObject(_)
        | CommandBody::UpdateVersion(_)
        | CommandBody::AppendObject(_)
        | CommandBody::RenameObject(_)
        | CommandBody::CreateUpload(_)
        | CommandBody::PublishPart(_)
        | CommandBody::CompleteUpload(_)
        | CommandBody::AbortUpload(_)
        | CommandBody::Arrive(_)
        | CommandBody::ArriveRemoval(_)
        | CommandBody::BeginArrivingUpload(_)
        | CommandBody::ArrivePart(_)
        | CommandBody::AbortArrivingUpload(_)
        | CommandBody::ForgetRemoval(_)
        | CommandBody::NoteRemoval(_)
        | CommandBody::RecordConfiguration(_)
        | CommandBody::SealBucket(_)
        | CommandBody::SetRange(_)
        | CommandBody::GarbageDone(_)
        | CommandBody::UnrollGarbage(_)
        | CommandBody::ClearDegraded(_)
        | CommandBody::MarkDegraded(_)
        | CommandBody::ReplaceBlob(_)
        | CommandBody::AddReader(_)
        | CommandBody::RemoveReader(_)
        | CommandBody::OpenGap(_)
        | CommandBody::NoteComparison(_)
        | CommandBody::AdvanceReader(_)
        | CommandBody::CutFeed(_) => AppliedBy::Data,
        CommandBody::InitCluster(_)
        | CommandBody::RegisterNode(_)
        | CommandBody::SetNodeState(_)
        | CommandBody::RegisterDisk(_)
        | CommandBody::SetDiskState(_)
        | CommandBody::NoteDisks(_)
        | CommandBody::HoldNode(_)
        | CommandBody::RevokeCertificate(_)
        | CommandBody::FinishRestore
        | CommandBody::SetMaps(_)
        | CommandBody::RequireRelease(_)
        | CommandBody::OpenSession(_)
        | CommandBody::RenewSession(_)
        | CommandBody::CloseSession(_)
        | CommandBody::FenceSessions(_)
        | CommandBody::ReportReplicator(_)
        | CommandBody::PutRegionDocument(_)
        | CommandBody::CreateBucket(_)
        | CommandBody::SetBucketDocument(_)
        | CommandBody::SetBucketState(_)
        | CommandBody::FinishDeleteBucket(_)
        | CommandBody::PutAccount(_)
        | CommandBody::DeleteAccount(_)
        | CommandBody::PutUser(_)
        | CommandBody::DeleteUser(_)
        | CommandBody::PutAccessKey(_)
        | CommandBody::DeleteAccessKey(_)
        | CommandBody::PutIdentityDocument(_) => AppliedBy::Root,
    }
}
