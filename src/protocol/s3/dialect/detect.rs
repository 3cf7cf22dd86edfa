//! Decides the dialect of a request.

use http::header::AUTHORIZATION;

use super::{Dialect, names};
use crate::address::{Addressing, form_decode};
use crate::head::RequestHead;
use crate::names::{SUB_RESOURCES, has};

impl Dialect {
    /// Returns the dialect of a request's signature. A request without one is OSS if its host lies under an OSS domain,
    /// or if it has a header or a sub-resource that only OSS has.
    pub fn of(head: &RequestHead<'_>, addressing: &Addressing) -> Self {
        Self::of_signature(head).unwrap_or_else(|| {
            let is_oss = addressing.is_oss_host(head)
                || head.headers.keys().any(|name| names::is_oss(name.as_str()))
                || has_oss_sub_resource(head, addressing);
            if is_oss { Self::Oss } else { Self::S3 }
        })
    }

    pub(crate) fn of_signature(head: &RequestHead<'_>) -> Option<Self> {
        if let Some(value) = head.headers.get(AUTHORIZATION) {
            return Some(if value.as_bytes().starts_with(b"OSS") { Self::Oss } else { Self::S3 });
        }
        let mut found = None;
        for name in parameters(head).filter_map(|(name, _)| form_decode(name).ok()) {
            let is_s3 = |known: &str| name.eq_ignore_ascii_case(known.as_bytes());
            if ["X-Amz-Algorithm", "X-Amz-Credential", "X-Amz-Signature", "AWSAccessKeyId"].into_iter().any(is_s3) {
                return Some(Self::S3);
            }
            if matches!(
                &*name,
                b"OSSAccessKeyId" | b"x-oss-signature-version" | b"x-oss-credential" | b"x-oss-signature"
            ) {
                found = Some(Self::Oss);
            }
        }
        found
    }
}

fn has_oss_sub_resource(head: &RequestHead<'_>, addressing: &Addressing) -> bool {
    let mut bare = parameters(head).filter(|(name, value)| value.is_empty() && !has(SUB_RESOURCES, name)).peekable();
    bare.peek().is_some()
        && addressing
            .resolve(head)
            .is_ok_and(|address| bare.any(|(name, _)| has(names::sub_resources_of(&address.resource), name)))
}

fn parameters<'a>(head: &RequestHead<'a>) -> impl Iterator<Item = (&'a str, &'a str)> {
    head.query.into_iter().flat_map(|query| query.split('&')).map(|pair| pair.split_once('=').unwrap_or((pair, "")))
}
