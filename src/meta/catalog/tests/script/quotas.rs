//! Script commands and queries about quotas. They concern the bucket unless they name an account.

use cairn_catalog::command::{CommandBody, GiveSlice, NameOwner, OpenSlice, TakeSlice, TypedCommand};
use cairn_catalog::rows::{Amount, QuotaHolder};

use super::parse::Words;

pub(crate) fn command(words: &Words<'_>) -> CommandBody {
    let number = |name| words.number(name).unwrap_or(0);
    let (holder, round) = (holder(words), number("round"));
    let amount = Amount { bytes: number("bytes"), objects: number("objects") };
    match words.verb {
        "slice-open" => OpenSlice { account: words.account(), ..OpenSlice::default() }.into_body(),
        "slice-owner" => NameOwner { bucket: words.bucket(), owner: words.account(), ..Default::default() }.into_body(),
        "slice-take" => TakeSlice { holder, round, keep: amount, ..TakeSlice::default() }.into_body(),
        _ => GiveSlice { holder, round, granted: amount, ..GiveSlice::default() }.into_body(),
    }
}

pub(crate) fn holder(words: &Words<'_>) -> QuotaHolder {
    if words.has("account") { QuotaHolder::Account(words.account()) } else { QuotaHolder::Bucket(words.bucket()) }
}
