//! Reads the settings of a bucket.

use cairn_runtime::boxed;

use crate::bucket::RemoteBucket;
use crate::call::Call;
use crate::error::{CallError, Refusal};
use crate::operation::{CEPH_BLOCK_ROOT, Reading, RemoteSetting};
use crate::xml::{Element, has_root};

impl RemoteBucket {
    /// Returns a setting of the bucket, such as `cors` or `policy`. Returns `None` if the server says that the bucket
    /// has none, or that it lacks the feature.
    #[boxed]
    pub async fn document(&self, sub_resource: &str) -> Result<Option<String>, CallError> {
        let setting = RemoteSetting::named(sub_resource);
        let setting = setting.ok_or_else(|| CallError::Invalid(format!("?{sub_resource} is no known setting")))?;
        match self.send(&Call::read(Reading::Setting(setting), "")).await {
            Ok(answer) if has_root(answer.body(), CEPH_BLOCK_ROOT) => Ok(block_of_ceph(answer.body())),
            Ok(answer) => Ok(Some(answer.into_body())),
            Err(error) if error.is_unset() || error.is_not_implemented() => Ok(None),
            Err(error) if is_about_setting(&error) => Err(CallError::Unreadable(error.to_string())),
            Err(error) => Err(error),
        }
    }
}

/// Returns whether an unknown answer concerns only this setting. Waiting would not end it, as it ends an outage.
fn is_about_setting(error: &CallError) -> bool {
    match error {
        CallError::Refused(Refusal { status: 404, code, .. }) => !matches!(code.as_str(), "" | "NoSuchBucket"),
        CallError::Refused(Refusal { status: 405 | 501, .. }) | CallError::Other(_) => true,
        _ => false,
    }
}

/// Gives the document S3's root. For a bucket without a block, Ceph shows one whose switches are all off.
fn block_of_ceph(text: &str) -> Option<String> {
    let is_off = |switch: &Element| switch.text.trim() == "false";
    let is_unset = Element::parse(text).is_some_and(|block| block.children.iter().all(is_off));
    (!is_unset).then(|| text.replace(CEPH_BLOCK_ROOT, "PublicAccessBlockConfiguration"))
}
