//! Gives each command the type of its reply, so that callers need not look into [`Reply`].

use cairn_types::{FormatNumber, RegionNumber};

use super::{CommandBody, FragmentNote};
use crate::reply::{Reply, ReplyValue};
use crate::rows::{RangeRow, ReleaseInfo};

/// A command that knows the type of its reply.
pub trait TypedCommand {
    type Reply: ReplyValue;

    fn into_body(self) -> CommandBody;
}

/// See [`CommandBody::Noop`].
#[derive(Clone, Debug)]
pub struct Noop;

/// See [`CommandBody::StandIn`].
#[derive(Clone, Debug)]
pub struct StandIn;

/// See [`CommandBody::FinishRestore`].
#[derive(Clone, Debug)]
pub struct FinishRestore;

/// Defines the types of commands whose variant of [`CommandBody`] holds a type with another name.
macro_rules! wrappers {
    ($($name:ident($data:ty),)+) => {$(
        #[doc = concat!("See [`CommandBody::", stringify!($name), "`].")]
        #[derive(Clone, Debug)]
        pub struct $name(pub $data);

        impl From<$name> for $data {
            fn from(command: $name) -> Self {
                command.0
            }
        }
    )+};
}

wrappers! {
    RaiseFormat(FormatNumber),
    SetRegionNumber(RegionNumber),
    SetRange(RangeRow),
    RequireRelease(ReleaseInfo),
    MarkDegraded(FragmentNote),
    ClearDegraded(FragmentNote),
}

/// For a caller that chooses among several kinds of command at run time.
impl TypedCommand for CommandBody {
    type Reply = Reply;

    fn into_body(self) -> CommandBody {
        self
    }
}
