//! Steps that several operations share. An operation calls them; they call no operation.

pub(crate) mod acl;
pub(crate) mod acl_rights;
pub(crate) mod acl_sharing;
pub(crate) mod bucket_configuration;
pub(crate) mod bucket_rules;
pub(crate) mod callback;
pub(crate) mod copy_source;
pub(crate) mod delete;
pub(crate) mod download;
pub(crate) mod edit;
pub(crate) mod encryption;
pub(crate) mod facts;
pub(crate) mod format;
pub(crate) mod image;
pub(crate) mod kept_settings;
pub(crate) mod listed_metadata;
pub(crate) mod listing;
pub(crate) mod new_object;
pub(crate) mod overwrite;
pub(crate) mod preconditions;
pub(crate) mod quota;
pub(crate) mod read_event;
pub(crate) mod symlink;
pub(crate) mod update_version;
