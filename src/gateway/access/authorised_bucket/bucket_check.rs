//! The first stage of the access check: the checks that need only the bucket's configuration.

use cairn_model::buckets::require_writable;
use cairn_policy::{Action, Decision, Denied, Principal};
use cairn_s3::{S3Error, S3ErrorCode};

use super::{AuthorisedBucket, ObjectCheck};
use crate::access::referer::check_referer;
use crate::access::right::{Right, ServedIn};
use crate::access::ruling::{TargetState, decide_right, is_allowed_on_open_object, require_allowed};

impl<C: ObjectCheck> AuthorisedBucket<C> {
    /// Makes the checks that need only the bucket. Returns the undecided rights, which need the object or upload.
    ///
    /// A cached configuration can be outdated. So before refusing the request, reloads the bucket and checks again.
    pub(super) async fn check_bucket(&mut self) -> Result<Vec<Right>, S3Error> {
        loop {
            match self.check_bucket_once().await {
                Err(_) if !self.is_fresh => self.reload().await?,
                undecided => return undecided,
            }
        }
    }

    async fn check_bucket_once(&self) -> Result<Vec<Right>, S3Error> {
        self.check_owner().await?;
        self.check_payer()?;
        check_referer(&self.exchange, &self.bucket)?;
        let undecided = self.check_bucket_rights()?;
        if self.served_in == ServedIn::WritingRegion {
            let gateway = &self.exchange.gateway;
            if let Err(elsewhere) = require_writable(gateway.model(), gateway.other_regions(), &self.bucket).await {
                // A caller whose only chance is an object with `public-read-write` gets no advice to try again.
                let is_stranger = undecided.iter().any(|right| self.needs_open_object(right));
                return Err(if is_stranger { S3ErrorCode::AccessDenied.into() } else { elsewhere });
            }
        }
        Ok(undecided)
    }

    /// Refuses the request if the bucket's owner differs from `x-amz-expected-bucket-owner`.
    async fn check_owner(&self) -> Result<(), S3Error> {
        let Some(expected) = self.expected_owner else { return Ok(()) };
        if self.owner_number().await? == Some(expected) { Ok(()) } else { Err(S3ErrorCode::AccessDenied.into()) }
    }

    /// In a Requester Pays bucket, refuses callers from outside the owner's account unless they are authenticated and
    /// have agreed to pay.
    fn check_payer(&self) -> Result<(), S3Error> {
        if !self.is_charged() || (self.is_authenticated() && self.exchange.is_paying) {
            return Ok(());
        }
        Err(S3ErrorCode::AccessDenied.into())
    }

    /// Checks the rights that depend only on the bucket. Returns the other rights.
    fn check_bucket_rights(&self) -> Result<Vec<Right>, S3Error> {
        let mut undecided = Vec::new();
        for right in &self.rights {
            if C::skips_bucket_check(self, right) {
                undecided.push(right.clone());
                continue;
            }
            match decide_right(&self.exchange, &self.bucket, right, &TargetState::Unread) {
                Decision::NeedsObject => undecided.push(right.clone()),
                // The account that started an upload needs no grant to list its parts or to abort it. Only the upload's
                // row names that account, so leave the decision to the second stage.
                Decision::Deny(Denied::NoGrant) if is_initiators_right(right) && self.is_authenticated() => {
                    undecided.push(right.clone());
                }
                Decision::Deny(_) if is_allowed_on_open_object(&self.exchange, &self.bucket, right) => {
                    undecided.push(right.clone())
                }
                decision @ (Decision::Allow(_) | Decision::Deny(_)) => require_allowed(decision)?,
            }
        }
        Ok(undecided)
    }

    fn needs_open_object(&self, right: &Right) -> bool {
        matches!(decide_right(&self.exchange, &self.bucket, right, &TargetState::Unread), Decision::Deny(_))
            && is_allowed_on_open_object(&self.exchange, &self.bucket, right)
    }

    fn is_authenticated(&self) -> bool {
        *self.exchange.caller.principal() != Principal::Anonymous
    }
}

fn is_initiators_right(right: &Right) -> bool {
    matches!(right.action, Action::AbortMultipartUpload | Action::ListMultipartUploadParts)
}
