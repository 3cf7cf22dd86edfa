//! The header `CDN-Loop` (RFC 8586), by which a cluster recognises its own requests.
//!
//! A source gets `CDN-Loop: cairn, cairn; cluster=ID; expects=other`. Release 0.2.0 compares whole members of the list,
//! so the plain `cairn` stands apart from the member with the parameters. The header is not signed, because proxies
//! append their own names.

use cairn_types::ClusterId;
use http::{HeaderMap, HeaderName, HeaderValue};

#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub struct LoopMark {
    /// Whether the request must not be passed on to a further source.
    pub is_last_hop: bool,
    /// The sender.
    pub cluster: Option<ClusterId>,
    /// Whether the request is meant for a store outside of the sender's cluster.
    pub expects_other: bool,
}

impl LoopMark {
    pub const HEADER: HeaderName = HeaderName::from_static("cdn-loop");
    /// A gateway adds this header to each answer to its own cluster, also if it does not know the key or the bucket.
    pub const OWN_CLUSTER: HeaderName = HeaderName::from_static("x-cairn-own-cluster");

    /// Reads the mark of a request. The names of proxies are skipped.
    pub fn of(headers: &HeaderMap) -> Self {
        let mut mark = Self::default();
        let values = headers.get_all(Self::HEADER);
        for member in values.iter().flat_map(|value| value.as_bytes().split(|byte| *byte == b',')) {
            let mut parts = member.split(|byte| *byte == b';').map(<[u8]>::trim_ascii);
            if parts.next() != Some(b"cairn") {
                continue;
            }
            mark.is_last_hop |= !member.contains(&b';');
            for part in parts {
                mark.expects_other |= part == b"expects=other";
                let named = part.strip_prefix(b"cluster=").and_then(|id| str::from_utf8(id).ok());
                mark.cluster = mark.cluster.or_else(|| ClusterId::parse(named?));
            }
        }
        mark
    }

    /// Returns `None` if there is nothing to say.
    pub fn header_value(self) -> Option<HeaderValue> {
        let expectation = if self.expects_other { "; expects=other" } else { "" };
        let sender = self.cluster.map(|cluster| format!("cairn; cluster={cluster}{expectation}"));
        let members: Vec<_> = self.is_last_hop.then(|| "cairn".to_owned()).into_iter().chain(sender).collect();
        let value = HeaderValue::try_from(members.join(", ")).expect("the id of a cluster is a header value");
        (!value.is_empty()).then_some(value)
    }
}

#[cfg(test)]
mod tests {
    use cairn_types::ClusterId;
    use http::{HeaderMap, HeaderValue};

    use super::LoopMark;

    const SOURCE: LoopMark = LoopMark { is_last_hop: true, cluster: Some(ClusterId([7; 16])), expects_other: true };

    fn read(values: &[&str]) -> LoopMark {
        let values = values.iter().map(|value| (LoopMark::HEADER, HeaderValue::from_str(value).unwrap()));
        LoopMark::of(&HeaderMap::from_iter(values))
    }

    #[test]
    fn a_mark_survives_the_names_that_proxies_add() {
        let backup = LoopMark { is_last_hop: false, expects_other: false, ..SOURCE };
        for mark in [SOURCE, backup] {
            let value = mark.header_value().unwrap();
            let text = value.to_str().unwrap();
            assert_eq!(read(&[text]), mark);
            assert_eq!(read(&[&format!("edge; loops=1,{text}, other; cluster=1"), "cairns"]), mark);
        }
        assert_eq!(read(&["cloudflare; loops=1", "cairn; cluster=no"]), LoopMark::default());
        assert_eq!(LoopMark::default().header_value(), None);
    }

    #[test]
    fn release_0_2_0_and_this_one_read_each_others_marks() {
        let value = SOURCE.header_value().unwrap();
        assert!(value.to_str().unwrap().split(',').any(|name| name.trim() == "cairn"));
        assert_eq!(read(&["cairn"]), LoopMark { is_last_hop: true, ..LoopMark::default() });
    }
}
