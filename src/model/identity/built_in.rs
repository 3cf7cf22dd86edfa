//! The managed policies that every account can attach: `arn:aws:iam::aws:policy/NAME`.

/// Stands before the name of a built-in policy in a holder's row. An account's own policy has no slash in its name.
pub const BUILT_IN_PREFIX: &str = "aws/";

/// The name and the allowed actions of each policy, sorted by name.
pub const BUILT_IN_POLICIES: [(&str, &[&str]); 5] = [
    ("aws/AdministratorAccess", &["*"]),
    ("aws/AmazonS3FullAccess", &["s3:*"]),
    ("aws/AmazonS3ReadOnlyAccess", &["s3:Get*", "s3:List*"]),
    ("aws/IAMFullAccess", &["iam:*"]),
    ("aws/IAMReadOnlyAccess", &["iam:Get*", "iam:List*", "iam:Simulate*"]),
];

/// Returns the document of a built-in policy, such as `aws/IAMFullAccess`.
pub fn built_in_policy(name: &str) -> Option<String> {
    BUILT_IN_POLICIES.iter().find(|(known, _)| *known == name).map(|(_, actions)| policy_allowing(actions))
}

/// Returns a policy that allows these actions on every resource.
pub fn policy_allowing(actions: &[&str]) -> String {
    let statement = serde_json::json!({"Effect": "Allow", "Action": actions, "Resource": ["*"]});
    format!(r#"{{"Version":"2012-10-17","Statement":[{statement}]}}"#)
}
