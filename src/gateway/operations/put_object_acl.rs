//! `PUT /bucket/key?acl`: replaces a version's ACL. The version's id, content and modification time do not change.

use cairn_catalog::command::{AclChange, VersionChange};
use cairn_objects::UpdateRequest;
use cairn_policy::{Acl, AclEdit, Action};
use cairn_s3::acl::ReplacementAcl;
use cairn_s3::operation::{ObjectTarget, PutObjectAcl, PutObjectAclOutput};
use cairn_s3::{S3Error, S3ErrorCode};
use cairn_types::record::Record;
use cairn_types::s3::VersionSelector;

use super::Serve;
use crate::access::{
    AdmittedReply, AuthorisedBucket, DecidedWhenFound, Right, ServedIn, VersionActions, WhenFound, retry_on_change,
};
use crate::limits::VERSION_TRIES_MAX;
use crate::request::{Body, CallFailure, ConditionSource, Exchange};
use crate::steps::acl::ResolvedAcl;
use crate::steps::acl_rights::SharedObject;

const CHANGE_ACL: VersionActions = VersionActions { latest: Action::PutObjectAcl, by_id: Action::PutObjectVersionAcl };

impl Serve for PutObjectAcl {
    type Access = DecidedWhenFound;
    const CONDITION_SOURCE: ConditionSource = ConditionSource::InHead;

    fn access(&self) -> DecidedWhenFound {
        let rights = vec![Right::on_version(CHANGE_ACL, &self.object.key, self.object.version_id.clone())];
        DecidedWhenFound { bucket: self.object.bucket.clone(), rights, served_in: ServedIn::WritingRegion }
    }

    async fn serve(
        self,
        exchange: &Exchange,
        bucket: &mut AuthorisedBucket<WhenFound>,
        body: Body<'_>,
    ) -> Result<AdmittedReply<Self::Output>, S3Error> {
        self.checksums.verify(body.document())?;
        let acl = ResolvedAcl::of_change(exchange, ReplacementAcl::new(self.acl, body.document())?.of_object()).await?;
        let mut tries = 1;
        loop {
            match change_acl(bucket, &self.object, &acl).await {
                // The version was replaced after the access check, or the bucket's configuration kept changing. Start
                // again.
                Err(error) if error.code == S3ErrorCode::OperationAborted && tries < VERSION_TRIES_MAX => tries += 1,
                result => return result,
            }
        }
    }
}

/// Makes one attempt: finds the version that the request is about, and changes its ACL.
async fn change_acl(
    bucket: &mut AuthorisedBucket<WhenFound>,
    object: &ObjectTarget,
    acl: &ResolvedAcl,
) -> Result<AdmittedReply<PutObjectAclOutput>, S3Error> {
    let found = bucket.find_stored(&object.key, object.version_id.as_ref()).await?;
    let version = found.version();
    let old = version.meta.acl.clone().map(|acl| Acl::decode(acl).unwrap_or_default());
    let changed = retry_on_change!(bucket, |view| async {
        let new = acl.for_object(bucket.access(), &version.meta.owner)?;
        let shared = SharedObject { bucket: bucket.access(), key: &object.key, meta: &version.meta };
        shared.require(bucket.exchange(), AclEdit { old: old.as_ref(), new: new.as_ref() })?;
        let acl = new.as_ref().map(Acl::encode);
        // Target exactly the version that passed the access check, so that a newer one cannot be changed by mistake.
        let update = UpdateRequest {
            key: object.key.clone(),
            target: VersionSelector::from(Some(version.id())),
            changes: vec![VersionChange::Acl(AclChange { acl, ..AclChange::default() })],
            decided: Some(version.order),
        };
        bucket.objects().update(&view, update).await.map_err(CallFailure::from)
    })?;
    Ok(found.reply(PutObjectAclOutput { version_id: bucket.shown_id(changed.id()) }))
}
