//! Script commands and queries about groups, and about changes of several identities.

use cairn_catalog::command::{ChangeIdentities, CommandBody, KeyUse, NoteKeyUse, TypedCommand};
use cairn_catalog::query::{FindHolders, FindSpelling, Query};
use cairn_catalog::rows::{AccessKeyRow, GROUP_KIND, GROUP_NAME_KIND, HolderRow, ServiceAccount, USER_KIND};
use cairn_types::record::Record;

use super::parse::Words;

/// The one group of a script has the id `G`.
pub(crate) fn command(words: &Words<'_>) -> CommandBody {
    let text = |name| words.text(name).map(str::to_owned);
    if words.verb == "iam-use" {
        return NoteKeyUse { id: text("key").unwrap_or_default(), ..NoteKeyUse::default() }.into_body();
    }
    if words.verb == "iam-uses" {
        let used = |id: &str| KeyUse {
            id: id.to_owned(),
            created: cairn_types::UnixMillis(words.number("created").unwrap_or(0)),
            at: cairn_types::UnixMillis(words.number("used").unwrap_or(0)),
            service: "s3".to_owned(),
            ..KeyUse::default()
        };
        let uses = text("keys").unwrap_or_default().split(',').map(used).collect();
        return NoteKeyUse { uses, ..NoteKeyUse::default() }.into_body();
    }
    let (account, revision) = (words.account(), words.number("revision").unwrap_or(0));
    let mut change = ChangeIdentities { account: account.clone(), revision, ..ChangeIdentities::default() };
    let user =
        HolderRow { groups: vec!["G".into()], boundary: text("boundary").unwrap_or_default(), ..HolderRow::default() };
    change.users.extend(text("user").map(|name| (name, Some(user))));
    change.users.extend(text("drop-user").map(|name| (name, None)));
    let service = words.has("service").then(ServiceAccount::default);
    let key = AccessKeyRow { account, user: text("user").unwrap_or_default(), service, ..AccessKeyRow::default() };
    change.keys.extend(text("key").map(|id| (id, Some(key))));
    change.keys.extend(text("drop-key").map(|id| (id, None)));
    if let Some(name) = text("group") {
        let group = HolderRow {
            id: "G".into(),
            inline: [("own".into(), "text".into())].into(),
            policies: vec!["read".into()],
            ..HolderRow::default()
        };
        change.documents.insert((GROUP_KIND.into(), name.clone()), Some(group.encode()));
        change.documents.insert((GROUP_NAME_KIND.into(), "G".into()), Some(name.into()));
    }
    change.documents.extend(text("drop-group").map(|name| ((GROUP_KIND.into(), name), None)));
    change.into_body()
}

pub(crate) fn query(words: &Words<'_>) -> Query {
    let (account, name) = (words.account(), words.text("name").unwrap_or_default().to_owned());
    match words.verb {
        "?iam-group" => Query::FindHolders(FindHolders {
            account,
            kind: GROUP_KIND.into(),
            names: vec![name],
            ..Default::default()
        }),
        _ => Query::FindSpelling(FindSpelling {
            account,
            kind: USER_KIND.into(),
            name,
            count_max: 9,
            ..Default::default()
        }),
    }
}
