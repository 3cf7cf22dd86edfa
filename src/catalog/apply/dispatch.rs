//! Calls the handler of each command.

use super::draft::Draft;
use super::halt::{Halt, refuse};
use super::{
    access_key, account, append, arrival, arriving_upload, buckets, cluster, complete, configuration, delete, feed,
    fence, format, garbage, identity, members, multipart, publish, range, readers, redundancy, region, registry,
    removal, rename, replace, stand_in, unroll, update,
};
use crate::command::CommandBody;
use crate::reply::{Refusal, Reply};
use crate::state::CatalogRead;

/// Which kind of shard a command is meant for.
#[derive(Clone, Copy, PartialEq, Eq)]
enum AppliedBy {
    Any,
    Data,
    Root,
}

/// Runs the handler of a command. A data shard refuses commands meant for the root shard, and vice versa.
pub(super) fn run<S: CatalogRead>(draft: &mut Draft<'_, S>, body: &CommandBody) -> Result<Reply, Halt> {
    match (applied_by(body), draft.shard.is_root()) {
        (AppliedBy::Data, true) | (AppliedBy::Root, false) => refuse(Refusal::WrongShard),
        (AppliedBy::Root, true) => run_root(draft, body),
        (AppliedBy::Any | AppliedBy::Data, _) => run_data(draft, body),
    }
}

fn run_data<S: CatalogRead>(draft: &mut Draft<'_, S>, body: &CommandBody) -> Result<Reply, Halt> {
    match body {
        CommandBody::Noop(_) => Ok(Reply::done()),
        CommandBody::RaiseFormat(to) => format::raise(draft, *to),
        CommandBody::StandIn(_) => Ok(stand_in::write_row(draft)),
        CommandBody::Fence(command) => fence::fence(draft, command),
        CommandBody::RecordGeneration(command) => members::record_generation(draft, command),
        CommandBody::ResolveBlobs(command) => fence::resolve_blobs(draft, command),
        CommandBody::PublishVersion(command) => publish::publish_version(draft, command),
        CommandBody::ReplaceMetadata(command) => publish::replace_metadata(draft, command),
        CommandBody::DeleteObject(command) => delete::delete_object(draft, command),
        CommandBody::UpdateVersion(command) => update::update_version(draft, command),
        CommandBody::AppendObject(command) => append::append_object(draft, command),
        CommandBody::RenameObject(command) => rename::rename_object(draft, command),
        CommandBody::CreateUpload(command) => multipart::create_upload(draft, command),
        CommandBody::PublishPart(command) => multipart::publish_part(draft, command),
        CommandBody::CompleteUpload(command) => complete::complete_upload(draft, command),
        CommandBody::AbortUpload(command) => multipart::abort_upload(draft, command),
        CommandBody::Arrive(command) => arrival::arrive(draft, command),
        CommandBody::ArriveRemoval(command) => arrival::arrive_removal(draft, command),
        CommandBody::BeginArrivingUpload(command) => arriving_upload::begin(draft, command),
        CommandBody::ArrivePart(command) => arriving_upload::add_part(draft, command),
        CommandBody::AbortArrivingUpload(command) => arriving_upload::abort(draft, command),
        CommandBody::ForgetRemoval(command) => removal::forget(draft, command),
        CommandBody::RecordConfiguration(command) => configuration::record(draft, command),
        CommandBody::SealBucket(command) => configuration::seal(draft, command),
        CommandBody::ForgetBuckets(command) => configuration::forget(draft, command),
        CommandBody::SetRange(range) => range::set(draft, range),
        CommandBody::GarbageDone(command) => garbage::done(draft, command),
        CommandBody::UnrollGarbage(command) => unroll::step(draft, command),
        CommandBody::ClearDegraded(note) => redundancy::clear(draft, note),
        CommandBody::MarkDegraded(note) => redundancy::mark(draft, note),
        CommandBody::ReplaceBlob(command) => replace::replace_blob(draft, command),
        CommandBody::SetRegionNumber(region) => range::set_region(draft, *region),
        CommandBody::AddReader(command) => readers::add(draft, command),
        CommandBody::RemoveReader(command) => readers::remove(draft, command),
        CommandBody::OpenGap(command) => readers::open_gap(draft, command),
        CommandBody::NoteComparison(command) => readers::note_comparison(draft, command),
        CommandBody::AdvanceReader(command) => feed::advance(draft, command),
        CommandBody::CutFeed(command) => feed::cut(draft, command),
        _ => refuse(Refusal::WrongShard),
    }
}

fn run_root<S: CatalogRead>(draft: &mut Draft<'_, S>, body: &CommandBody) -> Result<Reply, Halt> {
    match body {
        CommandBody::InitCluster(command) => cluster::init(draft, command),
        CommandBody::RegisterNode(command) => members::register_node(draft, command),
        CommandBody::SetNodeState(command) => members::set_node_state(draft, command),
        CommandBody::RegisterDisk(command) => members::register_disk(draft, command),
        CommandBody::SetDiskState(command) => members::set_disk_state(draft, command),
        CommandBody::NoteDisks(command) => members::note_disks(draft, command),
        CommandBody::HoldNode(command) => members::hold_node(draft, command),
        CommandBody::RequireRelease(release) => format::require(draft, release),
        CommandBody::RevokeCertificate(command) => cluster::revoke_certificate(draft, command),
        CommandBody::FinishRestore(_) => cluster::finish_restore(draft),
        CommandBody::SetMaps(command) => cluster::set_maps(draft, command),
        CommandBody::OpenSession(command) => registry::open(draft, command),
        CommandBody::RenewSession(command) => registry::renew(draft, command),
        CommandBody::CloseSession(command) => registry::close(draft, command),
        CommandBody::FenceSessions(command) => registry::fence(draft, command),
        CommandBody::ReportReplicator(command) => region::report_replicator(draft, command),
        CommandBody::PutRegionDocument(command) => region::put_document(draft, command),
        CommandBody::CreateBucket(command) => buckets::create(draft, command),
        CommandBody::SetBucketDocument(command) => buckets::set_document(draft, command),
        CommandBody::SetBucketState(command) => buckets::set_state(draft, command),
        CommandBody::FinishDeleteBucket(command) => buckets::finish_delete(draft, command),
        CommandBody::PutAccount(command) => account::put(draft, command),
        CommandBody::DeleteAccount(command) => account::delete(draft, command),
        CommandBody::PutUser(command) => identity::put_user(draft, command),
        CommandBody::DeleteUser(command) => identity::delete_user(draft, command),
        CommandBody::PutAccessKey(command) => access_key::put(draft, command),
        CommandBody::DeleteAccessKey(command) => access_key::delete(draft, command),
        CommandBody::PutIdentityDocument(command) => identity::put_document(draft, command),
        _ => refuse(Refusal::WrongShard),
    }
}

fn applied_by(body: &CommandBody) -> AppliedBy {
    match body {
        CommandBody::Noop(_)
        | CommandBody::RecordGeneration(_)
        | CommandBody::ResolveBlobs(_)
        | CommandBody::RaiseFormat(_)
        | CommandBody::SetRegionNumber(_)
        | CommandBody::StandIn(_)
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
        | CommandBody::FinishRestore(_)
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
