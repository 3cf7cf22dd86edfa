//! The rules for tags, descriptions and the sizes of documents.

use cairn_http_client::Trust;
use cairn_model::admin::AdminError;
use cairn_policy::policy_characters;

use crate::limits::{
    AUTHORITY_BYTES_MAX, BYTES_PER_CHARACTER_MAX, DESCRIPTION_CHARACTERS_MAX, TAG_KEY_CHARACTERS_MAX,
    TAG_VALUE_CHARACTERS_MAX, TAGS_MAX,
};

pub(crate) type Tags = Vec<(String, String)>;

/// Returns whether `keys` has `key`. The case of a tag's key does not matter.
pub(crate) fn has_key<'a>(keys: impl IntoIterator<Item = &'a String>, key: &str) -> bool {
    keys.into_iter().any(|other| other.to_lowercase() == key.to_lowercase())
}

/// Adds tags, which replace those with the same keys. The result is sorted.
pub(crate) fn add_tags(tags: &mut Tags, new: &[(String, String)]) -> Result<(), AdminError> {
    let is_text = |text: &str, max| {
        text.chars().count() <= max && text.chars().all(|sign| sign.is_alphanumeric() || " _.:/=+-@".contains(sign))
    };
    let too_many = || AdminError::Limit(format!("there can be at most {TAGS_MAX} tags"));
    if new.len() > TAGS_MAX {
        return Err(too_many());
    }
    for (index, (key, value)) in new.iter().enumerate() {
        if key.is_empty() || !is_text(key, TAG_KEY_CHARACTERS_MAX) || !is_text(value, TAG_VALUE_CHARACTERS_MAX) {
            return Err(AdminError::Invalid(format!(
                "a tag has a key of 1 to {TAG_KEY_CHARACTERS_MAX} and a value of up to {TAG_VALUE_CHARACTERS_MAX} \
                 letters, digits, spaces and _.:/=+-@"
            )));
        }
        if has_key(new[..index].iter().map(|(key, _)| key), key) || key.to_lowercase().starts_with("aws:") {
            return Err(AdminError::Invalid(format!("the tag key '{key}' is repeated or reserved")));
        }
        tags.retain(|(old, _)| !has_key([key], old));
    }
    tags.extend_from_slice(new);
    tags.sort();
    if tags.len() > TAGS_MAX { Err(too_many()) } else { Ok(()) }
}

pub(crate) fn check_description(text: &str) -> Result<String, AdminError> {
    let is_refused =
        |sign: char| sign.is_control() && !"\t\r\n".contains(sign) || matches!(sign, '\u{fffe}' | '\u{ffff}');
    if text.chars().count() > DESCRIPTION_CHARACTERS_MAX || text.contains(is_refused) {
        return Err(AdminError::Invalid(format!(
            "a description has at most {DESCRIPTION_CHARACTERS_MAX} printable characters"
        )));
    }
    Ok(text.to_owned())
}

/// `subject` names the documents in the message.
pub(crate) fn check_size(documents: &str, characters_max: usize, subject: &str) -> Result<(), AdminError> {
    let bytes_max = characters_max * BYTES_PER_CHARACTER_MAX;
    if policy_characters(documents.as_bytes()) > characters_max || documents.len() > bytes_max {
        return Err(AdminError::Limit(format!(
            "{subject} can have at most {characters_max} characters without white space, and {bytes_max} bytes with it"
        )));
    }
    Ok(())
}

/// Checks the PEM text of private certificate authorities. An empty text stands for the system's.
pub fn check_authority(text: &str) -> Result<(), AdminError> {
    let fault = if text.len() > AUTHORITY_BYTES_MAX {
        format!("the authority has more than {AUTHORITY_BYTES_MAX} bytes")
    } else if text.contains("PRIVATE KEY") {
        "the authority has a private key: give only its certificate".to_owned()
    } else if !text.is_empty()
        && let Err(error) = Trust::OnlyText(text.to_owned()).client_config()
    {
        error.to_string()
    } else {
        return Ok(());
    };
    Err(AdminError::Invalid(fault))
}
