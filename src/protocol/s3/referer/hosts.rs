//! Referer rules in Swift's form, which names only hosts.

use std::collections::BTreeSet;

use super::{Address, RefererRules};
use crate::error::{S3Error, S3ErrorCode};
use crate::xml::XmlWriter;

/// `example.com` stands for that host, and `.example.com` for every host below it. A denied host wins.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub struct RefererHosts {
    /// If the list is empty, every request is allowed, also one without a `Referer`.
    pub allowed: Vec<String>,
    pub denied: Vec<String>,
}

impl RefererHosts {
    /// Returns the `?referer` document to store; `None` if both lists are empty.
    ///
    /// # Errors
    /// `InvalidArgument` for a bad host, and for lists that are too long.
    pub fn to_xml(&self) -> Result<Option<String>, S3Error> {
        if *self == Self::default() {
            return Ok(None);
        }
        let mut xml = XmlWriter::new("RefererConfiguration");
        xml.value("AllowEmptyReferer", self.allowed.is_empty()).value("TruncatePath", true);
        for (list, hosts) in [("RefererList", &self.allowed), ("RefererBlacklist", &self.denied)] {
            xml.open(list);
            for host in hosts {
                let site = site_pattern(host)?;
                // Without the slash, the pattern for `example.com` would match `example.com.other.org` too.
                xml.text("Referer", &format!("{site}/")).text("Referer", &format!("{site}:*/"));
            }
            xml.close();
        }
        RefererRules::checked_xml(xml.finish().as_bytes()).map(Some)
    }
}

fn site_pattern(host: &str) -> Result<String, S3Error> {
    let name = host.strip_prefix('.').unwrap_or(host);
    if name.is_empty() || !name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"._-".contains(&byte)) {
        let message = "A referer must be a host such as example.com, or a domain such as .example.com.";
        return Err(S3Error::with_message(S3ErrorCode::InvalidArgument, message));
    }
    Ok(if host.starts_with('.') { format!("*://*{host}") } else { format!("*://{host}") })
}

impl RefererRules {
    /// Returns the hosts of the patterns. The schemes, ports and paths that a client of OSS has set are left out.
    pub fn hosts(&self) -> RefererHosts {
        RefererHosts { allowed: hosts_of(&self.whitelist), denied: hosts_of(&self.blacklist) }
    }
}

fn hosts_of(patterns: &[Address]) -> Vec<String> {
    let mut seen = BTreeSet::new();
    patterns.iter().map(host_of).filter(|host| seen.insert(*host)).map(str::to_owned).collect()
}

fn host_of(pattern: &Address) -> &str {
    let authority = pattern.site.split_once("://").map_or(pattern.site.as_str(), |(_, authority)| authority);
    match authority.split_once(':').map_or(authority, |(host, _)| host).trim_matches('*') {
        "" => "*",
        host => host,
    }
}

#[cfg(test)]
mod tests {
    use super::{RefererHosts, RefererRules};

    fn rules(allowed: &[&str], denied: &[&str]) -> RefererRules {
        let owned = |hosts: &[&str]| hosts.iter().map(|host| (*host).to_owned()).collect();
        let hosts = RefererHosts { allowed: owned(allowed), denied: owned(denied) };
        let rules = RefererRules::parse(hosts.to_xml().unwrap().unwrap().as_bytes()).unwrap();
        assert_eq!(rules.hosts(), hosts);
        rules
    }

    #[test]
    fn a_host_matches_only_itself_and_a_domain_only_the_hosts_below_it() {
        let rules = rules(&["example.com", ".example.org"], &["bad.example.org"]);
        for referer in ["http://example.com", "https://Example.com:8443/a?b", "https://a.b.example.org/"] {
            assert_eq!(rules.refusal(referer), None, "{referer}");
        }
        for referer in [
            "",
            "http://www.example.com/",
            "http://example.com.other.org/",
            "http://other.org/http://example.com/",
            "http://example.org/",
            "http://bad.example.org:81/",
        ] {
            assert!(rules.refusal(referer).is_some(), "{referer}");
        }
    }

    #[test]
    fn denied_hosts_alone_admit_a_request_without_a_referer() {
        let rules = rules(&[], &[".example.com"]);
        assert!(rules.refusal("").is_none() && rules.refusal("http://a.example.com/").is_some());
    }

    #[test]
    fn a_pattern_is_no_host() {
        for host in ["", ".", "*", "a/b", "a?", "http://a"] {
            assert!(RefererHosts { allowed: vec![host.to_owned()], denied: Vec::new() }.to_xml().is_err(), "{host}");
        }
    }
}
