//! Finds the bucket of a request in its path (path style) or in its host (virtual-hosted style).

use cairn_types::BucketName;

use super::resource::{RequestAddress, Resource, parse_hosted_bucket};
use super::{HostedBucket, KnownHost, Namespace, host_name, request_host};
use crate::error::{S3Error, S3ErrorCode};
use crate::head::RequestHead;

/// The address styles that a listener accepts.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub enum AddressStyles {
    /// Both, like AWS.
    #[default]
    Both,
    /// Only `host/bucket/key`.
    PathOnly,
    /// Only `bucket.domain/key`.
    VirtualHostedOnly,
}

/// The domains of a listener and the address styles that it accepts.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub struct Addressing {
    domains: Vec<String>,
    /// Those of `domains` under which anonymous requests are OSS requests.
    oss_domains: Vec<String>,
    styles: AddressStyles,
}

/// A mistake in the configured domains.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum AddressingError {
    #[error("'{0}' is not a domain: give a host name without scheme and port")]
    NotADomain(String),
    #[error("virtual-hosted style needs a domain: configure one, or accept path style")]
    NoDomain,
}

impl Addressing {
    /// Checks and stores the domains. With the domain `s3.example.com`, the host `photos.s3.example.com` names the
    /// bucket `photos`.
    pub fn new(domains: impl IntoIterator<Item = String>, styles: AddressStyles) -> Result<Self, AddressingError> {
        let mut checked = Vec::new();
        for domain in domains {
            let good = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'.' | b'_');
            if domain.is_empty() || domain.starts_with('.') || !domain.bytes().all(good) {
                return Err(AddressingError::NotADomain(domain));
            }
            checked.push(domain.trim_end_matches('.').to_ascii_lowercase());
        }
        if checked.is_empty() && styles == AddressStyles::VirtualHostedOnly {
            return Err(AddressingError::NoDomain);
        }
        // Put the longest domain first, so that it is used if several domains match a host.
        checked.sort_by_key(|domain| std::cmp::Reverse(domain.len()));
        Ok(Self { domains: checked, oss_domains: Vec::new(), styles })
    }

    /// Adds domains under which anonymous requests are OSS requests.
    pub fn with_oss_domains(self, domains: Vec<String>) -> Result<Self, AddressingError> {
        let oss_domains = Self::new(domains, AddressStyles::Both)?.domains;
        let all = Self::new(self.domains.into_iter().chain(oss_domains.clone()), self.styles)?;
        Ok(Self { oss_domains, ..all })
    }

    /// Returns whether the longest domain that covers the request's host is an OSS domain.
    pub fn is_oss_host(&self, head: &RequestHead<'_>) -> bool {
        !self.oss_domains.is_empty()
            && host_name(head).is_ok_and(|host| {
                let domain = self.subdomain(&host).and_then(|bucket| host.get(bucket.len() + 1..)).unwrap_or(&host);
                self.oss_domains.iter().any(|known| known == domain)
            })
    }

    /// Returns the bucket and the key that the request addresses.
    pub fn resolve(&self, head: &RequestHead<'_>) -> Result<RequestAddress, S3Error> {
        if let Some(known) = head.known_host {
            return known.address(head.path);
        }
        let Some(bucket) = self.host_bucket(head)? else {
            return self.path_style(head.path);
        };
        if self.styles == AddressStyles::PathOnly {
            return Err(refused("Virtual-hosted style requests are not accepted here: name the bucket in the path"));
        }
        let resource = Resource::in_bucket(bucket, head.path.strip_prefix('/').unwrap_or(head.path))?;
        Ok(RequestAddress { namespace: None, resource })
    }

    /// Returns the bucket name from the request's host, if the host is a subdomain of a configured domain. A Version 2
    /// signature covers this name, so authentication and routing must both get the name from this function.
    pub fn host_bucket(&self, head: &RequestHead<'_>) -> Result<Option<BucketName>, S3Error> {
        match head.known_host {
            Some(KnownHost::Console | KnownHost::OtherApi) => Ok(None),
            Some(known) => known.bucket().map(|bucket| Some(bucket.name.clone())),
            None => self.subdomain(&host_name(head)?).map(parse_hosted_bucket).transpose(),
        }
    }

    /// Returns the request's host and port, without the name of a bucket in front of a domain.
    pub fn endpoint<'a>(&self, head: &RequestHead<'a>) -> Result<&'a str, S3Error> {
        let host = request_host(head)?;
        Ok(self.subdomain(&host_name(head)?).and_then(|bucket| host.get(bucket.len() + 1..)).unwrap_or(host))
    }

    /// Returns the bucket of a website's host: the part before a configured domain, or else the whole host.
    pub fn website_of(&self, host: &str) -> KnownHost {
        match parse_hosted_bucket(self.subdomain(host).unwrap_or(host)) {
            Ok(name) => KnownHost::Bucket(HostedBucket { namespace: Namespace::shared(), name, owner: None }),
            Err(_) => KnownHost::Vacant,
        }
    }

    /// Returns whether `host` is one of the domains, or names a bucket below one.
    pub fn covers(&self, host: &str) -> bool {
        self.domains.iter().any(|domain| domain == host) || self.subdomain(host).is_some()
    }

    fn subdomain<'h>(&self, host: &'h str) -> Option<&'h str> {
        let label = self.domains.iter().find_map(|domain| {
            let before = host.strip_suffix(domain.as_str())?;
            if before.is_empty() { Some("") } else { before.strip_suffix('.') }
        });
        label.filter(|label| !label.is_empty())
    }

    fn path_style(&self, path: &str) -> Result<RequestAddress, S3Error> {
        let address = RequestAddress::from_path(path)?;
        if self.styles == AddressStyles::VirtualHostedOnly && address.resource != Resource::Service {
            return Err(refused("Path style requests are not accepted here: name the bucket in the host"));
        }
        Ok(address)
    }
}

fn refused(message: &'static str) -> S3Error {
    S3Error::with_message(S3ErrorCode::InvalidRequest, message)
}

#[cfg(test)]
mod tests;
