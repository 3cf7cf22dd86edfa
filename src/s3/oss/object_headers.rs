//! The headers of GetObject and HeadObject that only OSS has.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;

use crate::dialect::Dialect;
use crate::range::ByteRange;
use crate::response::{ObjectFacts, ObjectType, ResponseHead};

/// Describes an object in an answer that has the bytes `sent`. The CRC always covers the whole object.
pub(crate) fn write_object_headers(head: &mut ResponseHead, object: &ObjectFacts, sent: ByteRange) {
    object.user_metadata.write_for_oss(&mut head.headers);
    head.show_crc64(object.crc64);
    head.text("x-oss-object-type", object.object_type.as_str());
    head.text("x-oss-storage-class", Dialect::Oss.class_name(object.settings.storage_class));
    if object.object_type == ObjectType::Appendable {
        head.text("x-oss-next-append-position", &object.size.to_string());
    }
    if sent.len == object.size {
        head.optional("content-md5", content_md5(object));
    }
}

/// Returns the MD5 in base64, if the entity tag is one. That of an encrypted object can be another digest.
fn content_md5(object: &ObjectFacts) -> Option<String> {
    if object.object_type == ObjectType::Appendable || object.settings.encryption.is_some() {
        return None;
    }
    let mut digest = [0; 16];
    hex::decode_to_slice(&object.etag.text, &mut digest).ok()?;
    Some(STANDARD.encode(digest))
}
