//! The parts of a command's declaration, and the macro that turns the declarations in `body.rs` into code.

use cairn_types::{FormatNumber, Role};

/// The rules for sending and applying one kind of command.
#[derive(Debug)]
pub struct CommandRules {
    pub(crate) shard: AppliedBy,
    pub(crate) session: SessionRule,
    /// The format that introduced the command. A shard with an older format must never have the command in its log,
    /// because members of the older release cannot decode it.
    pub format: FormatNumber,
    /// The roles that may send the command.
    pub roles: &'static [Role],
    /// Whether the command stores new data. Such commands wait while space is short or a member catches up. All other
    /// commands free space, finish work that has begun, or keep the cluster running.
    pub adds_data: bool,
    /// Whether the command may change the shard's `ShardContext`, which must then be read again.
    pub changes_context: bool,
}

/// Which kind of shard a command is meant for.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum AppliedBy {
    Any,
    Data,
    Root,
}

/// Whether a command must come from a session. A shard detects retries only for commands that have a session.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum SessionRule {
    /// A retry would take effect again, so the command needs a session.
    Required,
    /// Applying the command twice is harmless, so a session is optional.
    Optional,
    /// The command must be sent without a session, because it removes sessions and could remove its own. Applying it
    /// twice is harmless.
    Forbidden,
}

/// Declares the commands. A declaration has all of these parts, in this order:
///
/// - The tag and the variant, as in `record_choice!`. They have a line to themselves, because tests read that line. The
///   module `command` must export a type with the name of the variant.
/// - The fields of [`CommandRules`]. `format` names a constant of [`crate::format`].
/// - `checks_objects`: whether a client creates, changes or removes a version with the command. Such a command has the
///   fields `scope` and `checked`, which the shard verifies before it calls the handler.
/// - `reply`: the type that the handler returns and the sender gets.
/// - `handler`: a function in a module of `apply`. It takes the draft, and a reference to the variant's data if any.
macro_rules! commands {
    ($(#[$meta:meta])* pub enum CommandBody {$(
        $(#[$variant_meta:meta])*
        $tag:literal => $name:ident $(($data:ty))?,
            shard: $shard:ident, session: $session:ident, format: $format:ident, roles: [$($role:ident),+],
            adds_data: $adds_data:literal, changes_context: $changes_context:literal, checks_objects: $checks:tt,
            reply: $reply:ty, handler: $module:ident::$handler:ident;
    )+}) => {
        cairn_types::record::record_choice! {
            $(#[$meta])*
            pub enum CommandBody { $($(#[$variant_meta])* $tag => $name $(($data))?,)+ }
        }

        impl CommandBody {
            pub fn rules(&self) -> &'static super::CommandRules {
                match self {$(
                    Self::$name { .. } => &super::CommandRules {
                        shard: super::AppliedBy::$shard,
                        session: super::SessionRule::$session,
                        format: $crate::format::$format,
                        roles: &[$(cairn_types::Role::$role),+],
                        adds_data: $adds_data,
                        changes_context: $changes_context,
                    },
                )+}
            }

            /// Returns the scope and the checked objects of a command with `checks_objects: true`.
            pub(crate) fn checked_objects(&self) -> Option<(&super::KeyScope, &[super::CheckedObject])> {
                match self {
                    $(Self::$name $((commands!(@with $data, _command)))? => commands!(@checked $checks, _command),)+
                }
            }
        }

        $(impl super::TypedCommand for super::$name {
            type Reply = $reply;

            fn into_body(self) -> CommandBody {
                CommandBody::$name $((<$data>::from(self)))?
            }
        })+

        /// Calls the handler of a command. This macro expands in `apply::dispatch`, so that the handlers stay private
        /// to `apply`.
        macro_rules! call_handler {
            ($draft:ident, $body:ident) => {
                match $body {$(
                    CommandBody::$name $(($crate::command::commands!(@with $data, data)))? => {
                        $crate::apply::$module::$handler($draft $(, $crate::command::commands!(@with $data, data))?)
                            .map(pack::<$crate::command::$name>)
                    }
                )+}
            };
        }
        pub(crate) use call_handler;
    };
    // Expands to `$value`. A part that exists only for variants with data has to mention `$data`.
    (@with $data:ty, $value:ident) => { $value };
    (@checked true, $command:ident) => { Some((&$command.scope, &$command.checked)) };
    (@checked false, $command:ident) => { None };
}
pub(crate) use commands;
