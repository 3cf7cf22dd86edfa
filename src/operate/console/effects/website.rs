//! Tells where this gateway serves a bucket's website, and what a visitor of its first page gets.

use cairn_model::admin::AdminError;
use cairn_model::buckets::{Bucket, QualifiedName};
use cairn_model::domains::DomainList;
use cairn_policy::Action;
use cairn_s3::address::HostedBucket;
use http::header::LOCATION;
use serde_json::json;

use super::{full_name, is_allowed, require};
use crate::json::{Answer, Failure, answer};
use crate::routes::{Call, Called};
use crate::session::Session;
use crate::stranger::strangers_request;
use crate::target::Target;

/// Tells in which dialect the website is stored. Either dialect can often read it, but writing it back in the other one
/// changes what visitors get.
pub(crate) async fn dialect(call: Called) -> Answer {
    let session = Session::by_proof(&call).await?;
    let document = Target::of(&[("bucket", &Target::parse(call.query())?.bucket), ("website", "")])?;
    let (_, bucket) = require(&call, &session, &document, Action::GetBucketWebsite).await?;
    Ok(answer(&json!({"is_oss": bucket.oss_website().is_some()})))
}

/// The query names the bucket, and as `key` the index document.
pub(crate) async fn show(call: Called) -> Answer {
    let session = Session::by_proof(&call).await?;
    let asked = Target::parse(call.query())?;
    let document = Target::of(&[("bucket", &asked.bucket), ("website", "")])?;
    let (name, bucket) = require(&call, &session, &document, Action::GetBucketWebsite).await?;

    let (domains, _) = call.model().domains().stored().await.map_err(AdminError::from)?;
    let settings = &call.shared.settings;
    let added = added_hosts(&domains, &name, &bucket);
    let free = hosts_by_name(&name, &settings.website_domains).filter(|host| !domains.by_host.contains_key(host));
    let hosts: Vec<_> = added.iter().cloned().chain(free).collect();
    // The S3 port shows a website of OSS under an added domain, unless one of the port's own domains covers that name.
    let is_covered = |host: &str| settings.domains.iter().any(|own| host == own || host.ends_with(&format!(".{own}")));
    let has_pages = bucket.oss_website().is_some_and(|site| site.index_of("").is_some());
    let on_s3_port: Vec<_> = added.iter().filter(|host| has_pages && !is_covered(host)).collect();

    let site = HostedBucket { namespace: name.namespace.clone(), name: name.name.clone(), owner: None };
    let visit = call.visit.visit_website(strangers_request(&call, "/")?.into_parts().0, site).await;
    let header = |name: &str| visit.headers.get(name)?.to_str().ok();
    Ok(answer(&json!({
        "bucket": full_name(&name),
        "port": settings.website_listen.map(|address| address.port()),
        "is_loopback": settings.website_listen.is_some_and(|address| address.ip().is_loopback()),
        "hosts": hosts,
        "hosts_on_s3_port": on_s3_port,
        "status": visit.status.as_u16(),
        "code": header("x-amz-error-code"),
        "is_redirect": header(LOCATION.as_str()).is_some(),
        "is_index_public": !asked.key.is_empty() && is_public(&call, &name, asked.key).await?,
    })))
}

/// Returns whether everybody may read a key, even if it has no object yet.
async fn is_public(call: &Call, name: &QualifiedName, key: String) -> Result<bool, Failure> {
    let target = Target { bucket: full_name(name), key, parameters: Vec::new() };
    let head = strangers_request(call, &target.uri())?.into_parts().0;
    is_allowed(call.visit.require(head, Action::GetObject).await.map_err(Failure::from))
}

fn added_hosts(domains: &DomainList, name: &QualifiedName, bucket: &Bucket) -> Vec<String> {
    let name = full_name(name);
    let own = domains.by_host.iter().filter(|(_, domain)| domain.bucket == name && domain.owner == bucket.access.owner);
    own.map(|(host, _)| host.clone()).collect()
}

/// Returns the hosts that reach a bucket through its name: one for each `website-domain`, and a name with a dot itself.
fn hosts_by_name(bucket: &QualifiedName, website_domains: &[String]) -> impl Iterator<Item = String> {
    let name = bucket.name.as_str();
    let domains = website_domains.iter().map(|domain| domain.trim_end_matches('.').to_ascii_lowercase());
    let is_host =
        name.contains('.') && !domains.clone().any(|domain| format!(".{name}").ends_with(&format!(".{domain}")));
    let is_shared = bucket.namespace.as_str().is_empty();
    let hosts = domains.map(move |domain| format!("{name}.{domain}")).chain(is_host.then(|| name.to_owned()));
    hosts.filter(move |_| is_shared)
}

#[cfg(test)]
mod tests {
    use super::{QualifiedName, hosts_by_name};

    #[test]
    fn a_name_gives_only_hosts_that_lead_back_to_its_bucket() {
        let hosts =
            |name| hosts_by_name(&QualifiedName::parse(name).unwrap(), &["Web.test.".into()]).collect::<Vec<_>>();
        assert_eq!(hosts("site"), ["site.web.test"]);
        assert_eq!(hosts("example.org"), ["example.org.web.test", "example.org"]);
        assert_eq!(hosts("other.web.test"), ["other.web.test.web.test"]);
        assert!(hosts("team:site").is_empty());
    }
}
