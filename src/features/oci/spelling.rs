//! OCI's spelling of values that several operations show or read.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use cairn_dialects::{Answer, Refusal, Tenant};
use cairn_model::identity::CompartmentId;
use cairn_s3::configuration::Compartment;
use cairn_s3::restore::RestoreStatus;
use cairn_types::s3::{ETag, ETagKind, StorageClass};
use http::StatusCode;
use serde::{Deserialize, Serialize};

pub(crate) fn json_answer(document: &impl Serialize) -> Answer {
    let text = serde_json::to_vec(document).expect("every map of an answer has strings as keys");
    Answer::document(StatusCode::OK, "application/json", text)
}

/// Answers with one page of a list. `next` is the token of the following page.
pub(crate) fn page_answer(document: &impl Serialize, next: Option<String>) -> Answer {
    let mut answer = json_answer(document);
    if let Some(next) = next {
        answer.set("opc-next-page", next);
    }
    answer
}

/// OCI's three storage classes.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(crate) enum Tier {
    Standard,
    InfrequentAccess,
    Archive,
}

impl Tier {
    pub(crate) fn parse(text: &str) -> Result<Self, Refusal> {
        let all = [Self::Standard, Self::InfrequentAccess, Self::Archive];
        let found = all.into_iter().find(|tier| tier.as_str().eq_ignore_ascii_case(text));
        found.ok_or_else(|| Refusal::bad_request("The storage tier must be Standard, InfrequentAccess or Archive."))
    }

    pub(crate) fn of(class: StorageClass) -> Self {
        match class {
            StorageClass::StandardIa | StorageClass::OneZoneIa | StorageClass::GlacierIr => Self::InfrequentAccess,
            StorageClass::Glacier | StorageClass::DeepArchive => Self::Archive,
            _ => Self::Standard,
        }
    }

    pub(crate) fn class(self) -> StorageClass {
        match self {
            Self::Standard => StorageClass::Standard,
            Self::InfrequentAccess => StorageClass::StandardIa,
            Self::Archive => StorageClass::Glacier,
        }
    }

    pub(crate) fn as_str(self) -> &'static str {
        match self {
            Self::Standard => "Standard",
            Self::InfrequentAccess => "InfrequentAccess",
            Self::Archive => "Archive",
        }
    }

    /// Returns `None` for an object outside the archive.
    pub(crate) fn archival_state(self, restore: Option<RestoreStatus>) -> Option<&'static str> {
        match restore {
            Some(RestoreStatus::InProgress) => Some("Restoring"),
            Some(RestoreStatus::Restored { .. }) => Some("Restored"),
            None => (self == Self::Archive).then_some("Archived"),
        }
    }
}

/// Returns the digest in an ETag as base64. That of a multipart object keeps its `-N`.
pub(crate) fn base64_of_etag(etag: &ETag) -> Option<String> {
    let (digits, count) = etag.as_str().split_at_checked(32)?;
    Some(STANDARD.encode(hex::decode(digits).ok()?) + count)
}

/// Returns `None` if the ETag only looks like an MD5, as that of an object under a customer's key does.
pub(crate) fn md5_of(etag: &ETag) -> Option<String> {
    base64_of_etag(etag).filter(|_| etag.kind != ETagKind::Opaque)
}

pub(crate) fn compartment_id(tenant: &Tenant, compartment: Compartment) -> String {
    CompartmentId { account: tenant.number, compartment }.to_string()
}

pub(crate) fn parse_compartment(tenant: &Tenant, id: &str) -> Result<Compartment, Refusal> {
    let found = CompartmentId::parse(id).filter(|id| id.account == tenant.number);
    found.map(|id| id.compartment).ok_or_else(|| {
        let message = "The compartment is not one of this namespace. Use the tenancy's id, or an id from \
                       `cairn admin account compartment-id`.";
        Refusal::bad_request(message).with_code("RelatedResourceNotAuthorizedOrNotFound")
    })
}

#[cfg(test)]
mod tests {
    use cairn_types::s3::ETag;

    use super::base64_of_etag;

    #[test]
    fn the_md5_of_parts_keeps_their_count() {
        let shown = |text: &str| base64_of_etag(&ETag::new(text));
        assert_eq!(shown("d41d8cd98f00b204e9800998ecf8427e-2").as_deref(), Some("1B2M2Y8AsgTpgAmY7PhCfg==-2"));
        assert_eq!(shown("0x8D"), None);
    }
}
