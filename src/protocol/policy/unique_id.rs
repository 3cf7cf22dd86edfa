//! Tells the unique ids of format 3 from earlier ones.
//!
//! Before format 3, policies named roles by their ARNs alone, and session tokens named managed policies by their names.
//! Such a reference means the role or policy that had the name when the upgrade was finished. Roles and policies cannot
//! be renamed, so it is enough to recognise those that were created later: their ids have a mark. Finishing the upgrade
//! therefore rewrites nothing, and cannot stop halfway.

/// Follows the first four letters of an id, as in `AROA9Z…`. Earlier ids are in base32, which has no `9`, or in
/// hexadecimal, which has no `Z`.
pub const STRICT_ID_MARK: &str = "9Z";

/// Returns whether a reference must hold this id to mean its role or policy.
pub fn is_strict_id(id: &str) -> bool {
    id.get(4..).is_some_and(|rest| rest.starts_with(STRICT_ID_MARK))
}
