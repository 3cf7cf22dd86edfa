//! `GET /bucket/key?acl`: shows a version's owner and grants.

use cairn_model::buckets::inherited_grants;
use cairn_policy::{Acl, AclTarget, Action};
use cairn_s3::acl::inherited_mark;
use cairn_s3::operation::{GetObjectAcl, GetObjectAclOutput};
use cairn_s3::{S3Error, S3ErrorCode};
use cairn_types::record::Record;
use cairn_types::s3::OssAcl;

use super::Serve;
use crate::access::{
    AdmittedReply, AuthorisedBucket, DecidedWhenFound, Right, ServedIn, VersionActions, WhenFound, is_private_replica,
};
use crate::request::{Body, ConditionSource, Exchange};
use crate::steps::acl::acl_output;

const READ_ACL: VersionActions = VersionActions { latest: Action::GetObjectAcl, by_id: Action::GetObjectVersionAcl };

impl Serve for GetObjectAcl {
    type Access = DecidedWhenFound;
    const CONDITION_SOURCE: ConditionSource = ConditionSource::InHead;

    fn access(&self) -> DecidedWhenFound {
        let rights = vec![Right::on_version(READ_ACL, &self.object.key, self.object.version_id.clone())];
        DecidedWhenFound { bucket: self.object.bucket.clone(), rights, served_in: ServedIn::AnyRegion }
    }

    async fn serve(
        self,
        exchange: &Exchange,
        bucket: &mut AuthorisedBucket<WhenFound>,
        _: Body<'_>,
    ) -> Result<AdmittedReply<Self::Output>, S3Error> {
        let found = bucket.find_version(&self.object).await?;
        let meta = &found.version().meta;
        let access = bucket.access();
        let acl = if access.ownership.has_acls() {
            // A damaged ACL passes the access check if the right was granted without looking at the object.
            let stored = meta.acl.clone().map(Acl::decode).transpose().map_err(|_| S3ErrorCode::InternalError)?;
            let word = match &stored {
                Some(acl) => acl.to_oss(AclTarget::Object { owner: &meta.owner, bucket_owner: &access.owner }),
                None if is_private_replica(found.version()) => Some(OssAcl::Private),
                None => Some(OssAcl::Default),
            };
            let grants = stored.or_else(|| {
                let mut inherited = inherited_grants(access, found.version())?;
                inherited.grants.push(inherited_mark());
                Some(inherited)
            });
            self.form.show(acl_output(exchange, &meta.owner, grants.as_ref()).await, word)?
        } else {
            self.form.show(acl_output(exchange, &access.owner, None).await, Some(OssAcl::Default))?
        };
        Ok(found.reply(GetObjectAclOutput { acl, version_id: bucket.shown_id(found.version().id()) }))
    }
}
