use cairn_types::BucketName;
use http::uri::Scheme;
use http::{Request, StatusCode};

use super::{PageRequest, Website, WebsiteRequest};
use crate::address::{HostedBucket, KnownHost, Namespace};
use crate::head::RequestHead;
use crate::response::Response;

fn with_rule(rule: &str) -> String {
    format!(
        "<WebsiteConfiguration><IndexDocument><Suffix>i</Suffix></IndexDocument>\
         <RoutingRules><RoutingRule>{rule}</RoutingRule></RoutingRules></WebsiteConfiguration>"
    )
}

fn location(target: &str, answer: impl Fn(&PageRequest<'_>) -> Response) -> String {
    let name = BucketName::parse("site").expect("a name");
    let host = KnownHost::Bucket(HostedBucket { namespace: Namespace::shared(), name, owner: None });
    let request = Request::get(target).header("host", "site:81").extension(host).body(()).expect("a request");
    let (parts, ()) = request.into_parts();
    let Ok(WebsiteRequest::Page(page)) = WebsiteRequest::parse(&RequestHead::of(&parts)) else { panic!("{target}") };
    answer(&page).head.headers["location"].to_str().expect("text").to_owned()
}

#[test]
fn a_location_keeps_the_owners_text_and_encodes_the_visitors() {
    for (redirect, target, wanted) in [
        ("<ReplaceKeyPrefixWith/>", "/a//example.org", "http://site:81//example.org"),
        ("<ReplaceKeyPrefixWith>#!/</ReplaceKeyPrefixWith>", "/a/b%23?q", "http://site:81/?q#!/b%23"),
        ("<ReplaceKeyWith>ä b?own</ReplaceKeyWith>", "/a/b?q", "http://site:81/%C3%A4%20b?own"),
        ("<Protocol>https</Protocol>", "/a/%0D%0A%25", "https://site/a/%0D%0A%25"),
    ] {
        let rule =
            format!("<Condition><KeyPrefixEquals>a/</KeyPrefixEquals></Condition><Redirect>{redirect}</Redirect>");
        let Ok(Website::Pages(pages)) = Website::parse(with_rule(&rule).as_bytes()) else { panic!("{rule}") };
        assert_eq!(pages.redirect("a/", Some(StatusCode::NOT_FOUND)), None);
        let found =
            location(target, |page| pages.redirect(page.path(), None).expect("a rule").response(page, &Scheme::HTTP));
        assert_eq!(found, wanted);
    }
}

#[test]
fn the_redirect_to_a_folder_stays_on_the_host() {
    assert_eq!(location("//example.org", |page| page.redirect_to_folder()), "/%2Fexample.org/");
    assert_eq!(location("/%5Cexample.org", |page| page.redirect_to_folder()), "/%5Cexample.org/");
}

#[test]
fn the_stored_document_has_the_usual_spelling_and_the_same_meaning() {
    let sent = with_rule(" <redirect><replacekeywith><![CDATA[a&b]]></replacekeywith></redirect>");
    let stored = Website::checked_xml(sent.as_bytes()).expect("valid");
    assert_eq!(Website::parse(stored.as_bytes()), Website::parse(sent.as_bytes()));
    let usual = with_rule("<Redirect><ReplaceKeyWith>a&amp;b</ReplaceKeyWith></Redirect>");
    assert_eq!(Response::xml(StatusCode::OK, stored).bare(), usual);
}
