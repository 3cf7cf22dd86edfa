//! `GetObjectAcl`: `GET /b/k?acl`

use cairn_policy::{Acl, Action};
use cairn_s3::operation::{GetObjectAcl, GetObjectAclOutput};
use cairn_s3::{S3Error, S3ErrorCode};
use cairn_types::record::Record;

use super::Serve;
use crate::access::{AuthorisedBucket, Effect, OnVersion, Right, Shown, VersionActions};
use crate::request::{Body, ConditionValues, Exchange};
use crate::steps::acl::shown;

const READ_ACL: VersionActions = VersionActions { latest: Action::GetObjectAcl, by_id: Action::GetObjectVersionAcl };

impl Serve for GetObjectAcl {
    type Access = OnVersion;
    const CONDITION_VALUES: ConditionValues = ConditionValues::InHead;

    fn access(&self) -> OnVersion {
        let rights = vec![Right::on_version(READ_ACL, &self.object.key, self.object.version_id)];
        OnVersion { bucket: self.object.bucket.clone(), rights, effect: Effect::KeepsObjects }
    }

    async fn serve(
        self,
        exchange: &Exchange,
        bucket: &mut AuthorisedBucket,
        _: Body<'_>,
    ) -> Result<Shown<Self::Output>, S3Error> {
        let found = bucket.find_version(&self.object).await?;
        let (meta, access) = (&found.version().meta, &bucket.bucket().access);
        let acl = if access.ownership.has_acls() {
            // An ACL that cannot be decoded gets this far only if the access check did not need it.
            let stored = meta.acl.clone().map(Acl::decode).transpose().map_err(|_| S3ErrorCode::InternalError)?;
            shown(exchange, &meta.owner, stored.as_ref()).await
        } else {
            shown(exchange, &access.owner, None).await
        };
        Ok(found.show(GetObjectAclOutput { acl, version_id: bucket.bucket().shown_id(found.version().id()) }))
    }
}
