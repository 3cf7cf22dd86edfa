//! Finds the routes that an administrator has named.

use std::fmt;

use cairn_catalog::rows::BucketAddress;
use cairn_model::Model;
use cairn_model::admin::AdminError;

use super::RouteChoice;
use crate::pairs::places::BucketReference;

impl RouteChoice {
    /// Filters `others` by this choice's `region` and `other_bucket`, and removes duplicates.
    pub(super) async fn among(
        &self,
        model: &Model,
        others: impl IntoIterator<Item = BucketAddress>,
    ) -> Result<Vec<BucketAddress>, AdminError> {
        let mut chosen = Vec::new();
        for other in others {
            let place = BucketReference::of(model, &other).await?;
            // A plain name matches in every namespace, and `:NAME` only in the shared one.
            let is_other_bucket =
                |name: &String| *name == other.name || name.split_once(':') == Some((&other.namespace, &other.name));
            let is_there = match (&self.region, &place.remote) {
                (None, _) => true,
                (Some(to), Some(remote)) if to == remote => model.replication().regions.named(to).await?.is_none(),
                (Some(to), Some(_)) => *to == place.to_string(),
                (to, None) => *to == place.region,
            };
            if is_there && self.other_bucket.as_ref().is_none_or(is_other_bucket) && !chosen.contains(&other) {
                chosen.push(other);
            }
        }
        Ok(chosen)
    }

    /// Returns the error for a choice that matches no route.
    pub(super) fn not_found(&self) -> AdminError {
        AdminError::Refused(format!("there is no replication of {self}: see `cairn admin replication status`"))
    }
}

impl fmt::Display for RouteChoice {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "bucket '{}'", self.bucket)?;
        match (&self.other_bucket, &self.region) {
            (None, None) => Ok(()),
            (None, Some(to)) if to.contains('/') => write!(f, " to '{to}'"),
            (None, Some(region)) => write!(f, " with region '{region}'"),
            (Some(other), None) => write!(f, " with bucket '{other}'"),
            (Some(other), Some(region)) => write!(f, " with bucket '{other}' in region '{region}'"),
        }
    }
}
