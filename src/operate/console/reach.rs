//! Finds out whether an object's URL works without signing in.

use crate::json::{self, Answer};
use crate::links::{Asked, head_object};
use crate::routes::Called;
use crate::session::Session;
use crate::stranger::try_reading;
use crate::target::Target;

pub(crate) async fn find(call: Called) -> Answer {
    let (session, asked) = (Session::by_proof(&call).await?, json::read::<Asked>(&call).await?);
    let mut target = Target::of(&asked.pairs())?;
    // Only a reader of the object learns something about the bucket's rules.
    head_object(&call, &session, &target).await?;
    target.bucket = name_for_strangers(&target.bucket, session.identity.namespace().as_str());
    try_reading(&call, &target, None).await
}

/// A request without a key has no namespace of its own.
fn name_for_strangers(bucket: &str, namespace: &str) -> String {
    match bucket.split_once(':') {
        Some(("", name)) => name.to_owned(),
        None if !namespace.is_empty() => format!("{namespace}:{bucket}"),
        _ => bucket.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::name_for_strangers;

    #[test]
    fn a_stranger_names_the_namespace_of_a_bucket() {
        assert_eq!(name_for_strangers("samples", ""), "samples");
        assert_eq!(name_for_strangers("samples", "lab"), "lab:samples");
        assert_eq!(name_for_strangers(":samples", "lab"), "samples");
        assert_eq!(name_for_strangers("shop:samples", "lab"), "shop:samples");
    }
}
