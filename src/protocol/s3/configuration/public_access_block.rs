//! The `?publicAccessBlock` document of a bucket.

use cairn_types::s3::PublicAccessBlock;

use crate::error::S3Error;
use crate::xml::{Document, XmlWriter, unexpected};

/// Reads the document. A missing setting counts as `false`.
///
/// # Errors
///
/// `MalformedXML`; `MissingRequestBodyError`.
pub fn parse_public_access_block(body: &[u8]) -> Result<PublicAccessBlock, S3Error> {
    let mut document = Document::open(body, "PublicAccessBlockConfiguration")?;
    let mut block = PublicAccessBlock::default();
    let mut seen: Vec<String> = Vec::new();
    while let Some(name) = document.next_child()? {
        let switch = match name.as_str() {
            "BlockPublicAcls" => &mut block.block_public_acls,
            "IgnorePublicAcls" => &mut block.ignore_public_acls,
            "BlockPublicPolicy" => &mut block.block_public_policy,
            "RestrictPublicBuckets" => &mut block.restrict_public_buckets,
            _ => return Err(unexpected(&name)),
        };
        *switch = document.boolean()?;
        if seen.contains(&name) {
            return Err(unexpected(&name));
        }
        seen.push(name);
    }
    document.finish()?;
    Ok(block)
}

/// Writes the document.
pub fn public_access_block_xml(block: PublicAccessBlock) -> String {
    let mut xml = XmlWriter::new("PublicAccessBlockConfiguration");
    xml.value("BlockPublicAcls", block.block_public_acls).value("IgnorePublicAcls", block.ignore_public_acls);
    xml.value("BlockPublicPolicy", block.block_public_policy);
    xml.value("RestrictPublicBuckets", block.restrict_public_buckets);
    xml.finish()
}
