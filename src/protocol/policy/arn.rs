//! ARNs (Amazon Resource Names): the names by which policies refer to buckets and objects. An account can have a
//! *namespace* of its own for bucket names, so two buckets can have the same name.

use cairn_types::{BucketName, ObjectKey};

/// The start of every ARN of S3. Region, account and resource follow, separated by colons.
pub(crate) const S3_ARN: &str = "arn:aws:s3:";

/// The full name of a bucket.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct BucketRef<'a> {
    /// The namespace in which the name is unique. Empty for the namespace that all accounts share.
    pub namespace: &'a str,
    pub name: &'a BucketName,
}

/// The ARNs of one resource: the short form `arn:aws:s3:::bucket/key`, and for a bucket with a namespace also the full
/// form `arn:aws:s3::namespace:bucket/key`.
#[derive(Clone, Debug)]
pub(crate) struct ResourceArns {
    short: String,
    full: Option<String>,
    extent: Extent,
}

/// The ARNs by which a policy can refer to one resource.
#[derive(Clone, Copy, Debug)]
pub(crate) struct AcceptedArns<'a> {
    pub(crate) short: &'a str,
    full: Option<&'a str>,
    /// Whether the resource and the policy belong to different accounts.
    pub(crate) is_foreign: bool,
    pub(crate) extent: Extent,
}

/// The resources for which an ARN stands.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Extent {
    One,
    /// All resources whose ARNs begin with the text.
    Every,
    /// At least one of those resources.
    Some,
}

impl ResourceArns {
    /// Creates the ARN for actions that concern no particular bucket. An example is listing all buckets.
    pub(crate) fn of_account() -> Self {
        Self { short: format!("{S3_ARN}::*"), full: None, extent: Extent::One }
    }

    pub(crate) fn of_text(arn: &str) -> Self {
        Self { short: arn.to_owned(), full: None, extent: Extent::One }
    }

    pub(crate) fn new(bucket: BucketRef<'_>, key: Option<&ObjectKey>) -> Self {
        let full = (!bucket.namespace.is_empty()).then(|| arn(bucket, key));
        Self { short: arn(BucketRef { namespace: "", ..bucket }, key), full, extent: Extent::One }
    }

    /// Creates the common start of the ARNs of all KMS keys.
    pub(crate) fn of_kms_keys() -> Self {
        Self { extent: Extent::Every, ..Self::of_text("arn:aws:kms:") }
    }

    /// Creates the common start of the ARNs of all objects whose keys begin with `prefix`.
    pub(crate) fn of_keys(bucket: BucketRef<'_>, prefix: &str) -> Self {
        let Self { short, full, .. } = Self::new(bucket, None);
        Self { short: short + "/" + prefix, full: full.map(|full| full + "/" + prefix), extent: Extent::Every }
    }

    /// Lets the ARNs stand for some resource whose ARN begins with them.
    pub(crate) fn for_some(self) -> Self {
        Self { extent: Extent::Some, ..self }
    }

    /// Returns the ARNs that name the resource in the bucket's policy, and in policies of the bucket's account. In
    /// these policies, both the short and the full form refer to this bucket.
    pub(crate) fn for_own_account(&self) -> AcceptedArns<'_> {
        AcceptedArns { short: &self.short, full: self.full.as_deref(), is_foreign: false, extent: self.extent }
    }

    /// Returns the ARNs that name the resource in policies of other accounts. In these policies, the short form means a
    /// bucket in the shared namespace. So a bucket in another namespace must be named in the full form.
    pub(crate) fn for_other_accounts(&self) -> AcceptedArns<'_> {
        AcceptedArns { is_foreign: true, ..self.for_own_account() }
    }
}

impl AcceptedArns<'_> {
    /// Accepts the short form even for a bucket in the namespace of another account.
    pub(crate) fn in_any_namespace(self) -> Self {
        Self { is_foreign: false, ..self }
    }

    /// Cuts the ARNs of keys after their last slash.
    pub(crate) fn of_folder(self) -> Self {
        fn folder(arn: &str) -> &str {
            arn.rfind('/').map_or(arn, |slash| &arn[..=slash])
        }
        Self { short: folder(self.short), full: self.full.map(folder), ..self }
    }

    /// Returns whether `is_named` holds for any of the ARNs.
    pub(crate) fn any(self, is_named: impl Fn(&str) -> bool) -> bool {
        let accepts_short = !self.is_foreign || self.full.is_none();
        accepts_short && is_named(self.short) || self.full.is_some_and(is_named)
    }
}

fn arn(bucket: BucketRef<'_>, key: Option<&ObjectKey>) -> String {
    let key = key.map(ObjectKey::as_str);
    let (namespace, name) = (bucket.namespace, bucket.name.as_str());
    let mut arn = String::with_capacity(S3_ARN.len() + namespace.len() + name.len() + key.map_or(0, str::len) + 3);
    for part in [S3_ARN, ":", namespace, ":", name] {
        arn.push_str(part);
    }
    if let Some(key) = key {
        arn.push('/');
        arn.push_str(key);
    }
    arn
}
