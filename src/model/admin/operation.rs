//! The trait of an operation, and the types that several operations share.

use cairn_runtime::boxed;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::administrator::Administrator;
use super::error::AdminError;

/// An administrative operation. The implementing type holds the parameters. A row in
/// `src/operate/admin_listener/table.rs` gives the operation its route.
pub trait Perform: DeserializeOwned + Send {
    type Answer: Serialize + DeserializeOwned + Send;

    /// Describes the operation's target for the log, such as "user 'ann'". Never returns a secret.
    fn about(&self) -> String;

    /// Returns the id of the access key that the operation created, for the log.
    fn created_key(_: &Self::Answer) -> Option<&str> {
        None
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<Self::Answer, AdminError>;
}

/// An empty answer: the operation succeeded.
#[derive(Serialize, Deserialize, Clone, Copy, PartialEq, Eq, Debug)]
pub struct Done {}

#[derive(Serialize, Deserialize, Clone, Copy, PartialEq, Eq, Debug)]
#[serde(rename_all = "kebab-case")]
pub enum EnabledState {
    Active,
    Disabled,
}

impl EnabledState {
    pub fn word(self) -> &'static str {
        match self {
            Self::Active => "active",
            Self::Disabled => "disabled",
        }
    }
}
