//! Builds the largest bucket policy that S3 accepts. No statement of the policy matches the keys of the benchmark, so
//! the server must check all statements for every read.

use std::fmt::Write as _;

use cairn_s3::limits::POLICY_BYTES_MAX;

/// The policy of a load's bucket.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BucketPolicy {
    /// No policy.
    None,
    /// The largest policy that S3 accepts.
    Largest,
}

/// Returns the largest policy document for a bucket.
pub(crate) fn largest_policy(bucket: &str) -> String {
    let mut document = String::from(r#"{"Version":"2012-10-17","Statement":["#);
    for number in 0.. {
        let mut statement = if number == 0 { String::new() } else { String::from(",") };
        let written = write!(
            statement,
            r#"{{"Effect":"Deny","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::{bucket}/private-{number:03}/*"}}"#
        );
        written.expect("writing to a string does not fail");
        if document.len() + statement.len() + 2 > POLICY_BYTES_MAX {
            break;
        }
        document.push_str(&statement);
    }
    document.push_str("]}");
    document
}

#[cfg(test)]
mod tests {
    use cairn_s3::limits::POLICY_BYTES_MAX;

    use super::largest_policy;

    #[test]
    fn the_largest_policy_is_as_large_as_s3_allows() {
        let document = largest_policy("bench");
        assert!((POLICY_BYTES_MAX - 200..=POLICY_BYTES_MAX).contains(&document.len()), "{}", document.len());
        let json: serde_json::Value = serde_json::from_str(&document).unwrap();
        assert!(json["Statement"].as_array().unwrap().len() > 100);
    }
}
