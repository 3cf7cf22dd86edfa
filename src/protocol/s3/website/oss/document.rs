//! The elements of OSS's `?website` document. It is stored as written, under a root element of its own.

use super::{OssWebsite, invalid};
use crate::error::S3Error;
use crate::xml::{Document, Element, Shape};

const INDEX: &[Shape] =
    &[Shape::text("Suffix"), Shape::boolean("SupportSubDir"), Shape::one_of("Type", &["0", "1", "2"])];
const HEADER_TEST: &[Shape] =
    &[Shape::text("Key").required(), Shape::text("Equals"), Shape::text("StartsWith"), Shape::text("EndsWith")];
const CONDITION: &[Shape] = &[
    Shape::text("KeyPrefixEquals"),
    Shape::text("KeySuffixEquals"),
    Shape::text("HttpErrorCodeReturnedEquals"),
    Shape::parent("IncludeHeader", HEADER_TEST).repeated(),
];
const MIRROR_HEADERS: &[Shape] = &[
    Shape::boolean("PassAll"),
    Shape::text("Pass").repeated(),
    Shape::text("Remove").repeated(),
    Shape::parent("Set", &[Shape::text("Key").required(), Shape::text("Value")]).repeated(),
];
const REDIRECT: &[Shape] = &[
    Shape::one_of("RedirectType", &["Mirror", "External", "AliCDN", "Internal"]).required(),
    Shape::boolean("PassQueryString"),
    Shape::text("Protocol"),
    Shape::text("HostName"),
    Shape::text("HttpRedirectCode"),
    Shape::text("ReplaceKeyWith"),
    Shape::text("ReplaceKeyPrefixWith"),
    Shape::boolean("EnableReplacePrefix"),
    Shape::text("MirrorURL"),
    Shape::boolean("MirrorPassQueryString"),
    Shape::boolean("MirrorFollowRedirect"),
    Shape::boolean("MirrorCheckMd5"),
    Shape::parent("MirrorHeaders", MIRROR_HEADERS),
    Shape::built_only_as("MirrorSNI", "true"),
    Shape::built_only_as("MirrorAllowHeadObject", "true"),
    Shape::built_only_as("MirrorAllowGetImageInfo", "true"),
    // Tools send the default `false`. The copy has the origin's time with both values.
    Shape::boolean("MirrorUserLastModified"),
    Shape::built_only_as("MirrorAllowVideoSnapshot", "false"),
    Shape::built_only_as("MirrorIsExpressTunnel", "false"),
    Shape::built_only_as("MirrorPassOriginalSlashes", "false"),
    Shape::built_only_as("MirrorProxyPass", "false"),
    Shape::built_only_as("MirrorSaveOssMeta", "false"),
    Shape::built_only_as("MirrorSwitchAllErrors", "false"),
    Shape::built_only_as("MirrorUsingRole", "false"),
    Shape::built_only_as("MirrorAsyncStatus", ""),
    Shape::built_only_as("MirrorAuth", ""),
    Shape::built_only_as("MirrorDstRegion", ""),
    Shape::built_only_as("MirrorDstSlaveVpcId", ""),
    Shape::built_only_as("MirrorDstVpcId", ""),
    Shape::built_only_as("MirrorMultiAlternates", ""),
    Shape::built_only_as("MirrorReturnHeaders", ""),
    Shape::built_only_as("MirrorRole", ""),
    Shape::built_only_as("MirrorTaggings", ""),
    Shape::built_only_as("MirrorTunnelId", ""),
    Shape::built_only_as("MirrorURLProbe", ""),
    Shape::built_only_as("MirrorURLSlave", ""),
    Shape::built_only_as("TransparentMirrorResponseCodes", ""),
];
const RULE: &[Shape] = &[
    Shape::text("RuleNumber"),
    Shape::parent("Condition", CONDITION),
    Shape::parent("Redirect", REDIRECT),
    Shape::built_only_as("LuaConfig", ""),
];
const PARTS: &[Shape] = &[
    Shape::parent("IndexDocument", INDEX),
    Shape::parent("ErrorDocument", &[Shape::text("Key"), Shape::one_of("HttpStatus", &["200", "404"])]),
    Shape::parent("RoutingRules", &[Shape::parent("RoutingRule", RULE).repeated()]),
];

pub(super) const SENT_ROOT: &str = "WebsiteConfiguration";
const STORED_ROOT: &str = "OssWebsite";
pub(super) const STORED: Shape = Shape::parent(STORED_ROOT, PARTS);

/// Returns whether a stored document is OSS's.
pub(in crate::website) fn is_stored(document: &[u8]) -> bool {
    Document::open(document, STORED_ROOT).is_ok()
}

impl OssWebsite {
    pub(in crate::website) fn from_stored(document: &[u8]) -> Result<Self, S3Error> {
        Self::read(&STORED.parse(document)?)
    }

    /// Checks a client's document, and returns the XML to store.
    pub(super) fn checked_xml(body: &[u8]) -> Result<String, S3Error> {
        let xml = Element { name: STORED_ROOT, ..Shape::parent(SENT_ROOT, PARTS).parse(body)? }.to_xml();
        if Self::from_stored(xml.as_bytes())?.is_empty() {
            return Err(invalid("A website needs an IndexDocument, an ErrorDocument or a RoutingRule."));
        }
        Ok(xml)
    }

    /// Returns a stored document without its mirror rules; `None` if nothing else is in it.
    pub fn without_mirrors(document: &[u8]) -> Result<Option<String>, S3Error> {
        let mut root = STORED.parse(document)?;
        for part in &mut root.children {
            part.children.retain(|rule| rule.text_at(&["Redirect", "RedirectType"]) != Some("Mirror"));
        }
        Ok((!Self::read(&root)?.is_empty()).then(|| root.to_xml()))
    }
}
