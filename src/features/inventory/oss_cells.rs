//! The filter and the optional columns of a report in OSS's layout.

use cairn_model::buckets::{is_private_replica, object_type};
use cairn_policy::{Acl, AclTarget};
use cairn_s3::inventory::{OssField, OssFilter, oss_class_name};
use cairn_types::record::Record;
use cairn_types::s3::OssAcl;

use crate::columns::{Cell, Row, text};

impl<'a> Row<'a> {
    pub(crate) fn passes(self, filter: &OssFilter) -> bool {
        let row = &self.version.row;
        filter.takes_time(row.last_modified())
            && if row.is_marker() {
                filter.takes_markers()
            } else {
                filter.takes_object(row.shown_size(), row.meta.class)
            }
    }

    pub(crate) fn oss_cell(self, field: OssField) -> Option<Cell<'a>> {
        let row = &self.version.row;
        match field {
            OssField::LastModifiedDate => Some(Cell::Time(row.last_modified())),
            _ if row.is_marker() => None,
            OssField::Size => Some(Cell::Number(row.shown_size())),
            OssField::ETag => text(row.facts.etag.text.to_ascii_uppercase()),
            OssField::StorageClass => text(oss_class_name(row.meta.class)),
            OssField::IsMultipartUploaded => Some(Cell::Flag(row.body.parts().is_some())),
            OssField::EncryptionStatus => Some(Cell::Flag(row.meta.encryption.is_some())),
            OssField::ObjectAcl => text(self.oss_acl()?.as_str()),
            OssField::TaggingCount => Some(Cell::Number(row.meta.tags.len() as u64)),
            OssField::ObjectType => text(object_type(row.kind, &row.facts.etag).as_str()),
            // The CRC of an encrypted object is sealed, so its cell stays empty.
            OssField::Crc64 => row.facts.crc64_xz.map(Cell::Number),
        }
    }

    /// Returns the word of GetObjectAcl. Grants that OSS cannot express never show as `private`.
    fn oss_acl(self) -> Option<OssAcl> {
        let access = &self.bucket.access;
        let row = &self.version.row;
        let acl = match row.meta.acl.clone() {
            _ if !access.ownership.has_acls() => return Some(OssAcl::Default),
            None if is_private_replica(row) => return Some(OssAcl::Private),
            None => return Some(OssAcl::Default),
            Some(stored) => Acl::decode(stored).ok()?,
        };
        let word = acl.to_oss(AclTarget::Object { owner: &row.meta.owner, bucket_owner: &access.owner });
        word.or_else(|| acl.is_public().then_some(OssAcl::PublicRead))
    }
}
