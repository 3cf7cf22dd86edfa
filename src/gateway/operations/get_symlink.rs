//! `GET /bucket/key?symlink`: shows the target of a link.

use cairn_s3::operation::{GetSymlink, GetSymlinkOutput};
use cairn_s3::{S3Error, S3ErrorCode};

use super::Serve;
use crate::access::{AdmittedReply, AuthorisedBucket, DecidedWhenFound, READ, Right, ServedIn, WhenFound};
use crate::request::{Body, ConditionSource, Exchange};
use crate::steps::facts::object_facts;

impl Serve for GetSymlink {
    type Access = DecidedWhenFound;
    const CONDITION_SOURCE: ConditionSource = ConditionSource::InHead;

    fn access(&self) -> DecidedWhenFound {
        let rights = vec![Right::on_version(READ, &self.object.key, self.object.version_id.clone())];
        DecidedWhenFound { bucket: self.object.bucket.clone(), rights, served_in: ServedIn::AnyRegion }
    }

    async fn serve(
        self,
        _: &Exchange,
        bucket: &mut AuthorisedBucket<WhenFound>,
        _: Body<'_>,
    ) -> Result<AdmittedReply<Self::Output>, S3Error> {
        let found = bucket.find_version(&self.object).await?;
        let target = found.version().meta.symlink_target.clone().ok_or(S3ErrorCode::NotSymlink)?;
        Ok(found.reply(GetSymlinkOutput { link: object_facts(bucket.configuration(), &found), target }))
    }
}
