//! Builds a rule from the flags of `mc ilm rule add`. The hidden aliases are the names in older releases of `mc`.

use super::super::flags::size;
use anyhow::{Result, bail};
use cairn_s3::lifecycle::{LifecycleConfiguration, LifecycleRule};
use clap::Args;
use serde_json::{Value, json};

use super::invalid;
use super::shown::without_absent;

#[derive(Args)]
pub(super) struct RuleFlags {
    /// Only keys that begin with this text
    #[arg(long)]
    prefix: Option<String>,
    /// Only objects with all of these tags
    #[arg(long, value_name = "KEY=VALUE&KEY=VALUE")]
    tags: Option<String>,
    /// Only smaller objects, such as 1MiB or 1MB
    #[arg(long, value_name = "SIZE", value_parser = size)]
    size_lt: Option<u64>,
    /// Only larger objects
    #[arg(long, value_name = "SIZE", value_parser = size)]
    size_gt: Option<u64>,
    #[arg(long, value_name = "DAYS", alias = "expiry-days")]
    expire_days: Option<u32>,
    #[arg(long, value_name = "YYYY-MM-DD")]
    expiry_date: Option<String>,
    /// Remove delete markers that hide no version
    #[arg(long, alias = "expired-object-delete-marker")]
    expire_delete_marker: bool,
    #[arg(long, value_name = "DAYS")]
    transition_days: Option<u32>,
    #[arg(long, value_name = "YYYY-MM-DD")]
    transition_date: Option<String>,
    /// A storage class, such as GLACIER
    #[arg(long, value_name = "CLASS", aliases = ["tier", "storage-class"])]
    transition_tier: Option<String>,
    #[arg(long, value_name = "DAYS", alias = "noncurrentversion-expiration-days")]
    noncurrent_expire_days: Option<u32>,
    /// Keep this many noncurrent versions
    #[arg(long, value_name = "COUNT", alias = "newer-noncurrentversions-expiration")]
    #[arg(requires = "noncurrent_expire_days")]
    noncurrent_expire_newer: Option<u32>,
    #[arg(long, value_name = "DAYS", alias = "noncurrentversion-transition-days")]
    noncurrent_transition_days: Option<u32>,
    /// Leave this many noncurrent versions in their class
    #[arg(long, value_name = "COUNT", alias = "newer-noncurrentversions-transition")]
    noncurrent_transition_newer: Option<u32>,
    #[arg(long, value_name = "CLASS", requires = "noncurrent_transition_days")]
    #[arg(aliases = ["noncurrentversion-tier", "noncurrentversion-transition-storage-class"])]
    noncurrent_transition_tier: Option<String>,
    /// Add the rule, but switched off
    #[arg(long)]
    disable: bool,
    // Known only so that the refusal can say what to use instead.
    #[arg(long, hide = true)]
    expire_all_object_versions: bool,
}

impl RuleFlags {
    /// Returns the checked rule. `folder` is the part of the target after the bucket.
    pub(super) fn rule(&self, folder: &str) -> Result<LifecycleRule> {
        if self.transition_tier.is_some() && self.transition_days.is_none() && self.transition_date.is_none() {
            bail!("--transition-tier needs --transition-days or --transition-date");
        }
        let class = |name: Option<&String>| name.map(|name| name.to_uppercase());
        let rule = without_absent(json!({
            "Status": if self.disable { "Disabled" } else { "Enabled" },
            "Filter": self.filter(folder)?,
            "Expiration": {
                "Days": self.expire_days,
                "Date": self.expiry_date,
                "ExpiredObjectDeleteMarker": self.expire_delete_marker.then_some(true),
                "ExpiredObjectAllVersions": self.expire_all_object_versions.then_some(true),
            },
            "Transition": {
                "Days": self.transition_days,
                "Date": self.transition_date,
                "StorageClass": class(self.transition_tier.as_ref()),
            },
            "NoncurrentVersionExpiration": {
                "NoncurrentDays": self.noncurrent_expire_days,
                "NewerNoncurrentVersions": self.noncurrent_expire_newer.filter(|count| *count > 0),
            },
            "NoncurrentVersionTransition": {
                "NoncurrentDays": self.noncurrent_transition_days,
                "NewerNoncurrentVersions": self.noncurrent_transition_newer.filter(|count| *count > 0),
                "StorageClass": class(self.noncurrent_transition_tier.as_ref()),
            },
        }));
        let parsed = LifecycleConfiguration::parse_json(json!({"Rules": [rule]}).to_string().as_bytes());
        Ok(parsed.map_err(|error| invalid(&error))?.rules.remove(0))
    }

    fn filter(&self, folder: &str) -> Result<Value> {
        let prefix = self.prefix.as_deref().unwrap_or(folder);
        if !prefix.starts_with(folder) {
            bail!("--prefix `{prefix}` lies outside `{folder}`: name only the bucket as the target");
        }
        let pairs = self.tags.iter().flat_map(|tags| tags.split('&'));
        let pairs = pairs.map(|pair| pair.split_once('=').unwrap_or((pair, "")));
        let tags: Vec<Value> = pairs.map(|(key, value)| json!({"Key": key, "Value": value})).collect();
        let count = tags.len() + usize::from(!prefix.is_empty()) + self.size_lt.iter().chain(&self.size_gt).count();
        let conditions = json!({
            "Prefix": (count == 0 || !prefix.is_empty()).then_some(prefix),
            "Tags": tags,
            "ObjectSizeLessThan": self.size_lt,
            "ObjectSizeGreaterThan": self.size_gt,
        });
        Ok(if count > 1 { json!({"And": conditions}) } else { conditions })
    }
}
