//! One conversation with an LDAP server. `ldap3` opens its own socket, so this file cannot run in the simulator.

use std::collections::BTreeSet;
use std::panic::AssertUnwindSafe;

use cairn_http_client::Trust;
use futures::FutureExt;
use ldap3::{Ldap, LdapConnAsync, LdapConnSettings, Scope, SearchEntry, SearchOptions, ldap_escape};

use super::{DirectoryError, DirectorySettings};
use crate::limits::LDAP_GROUPS_MAX;

// Result codes of RFC 4511.
const NO_SUCH_OBJECT: u32 = 32;
const INVALID_DN_SYNTAX: u32 = 34;
const BUSY: u32 = 51;
const UNAVAILABLE: u32 = 52;
/// Asks for no attributes.
const ONLY_THE_NAME: &str = "1.1";

/// Has no `Debug`, so that the password is never logged.
#[derive(Clone, Copy)]
pub enum Inquiry<'a> {
    /// Finds the entry with a distinguished name, without its groups.
    Name(&'a str),
    /// Finds the user with a login name.
    User(&'a str),
    SignIn {
        user_name: &'a str,
        password: &'a str,
    },
}

/// Distinguished names as the directory spells them, but in lower case.
#[derive(Default)]
pub struct Entry {
    pub dn: String,
    pub groups: Vec<String>,
    /// The login name as the directory stores it. Many typed spellings find one user, so they must decide nothing.
    pub user_name: String,
}

impl Entry {
    /// Returns the names of the entry and of its groups.
    pub fn names(&self) -> Vec<String> {
        std::iter::once(&self.dn).chain(&self.groups).cloned().collect()
    }
}

pub fn is_filter(text: &str) -> bool {
    ldap3::parse_filter(text).is_ok()
}

pub(super) async fn ask(
    settings: &DirectorySettings,
    password: &str,
    inquiry: Inquiry<'_>,
) -> Result<Option<Entry>, DirectoryError> {
    let conversation = async {
        let trust = match settings.authority.as_str() {
            "" => Trust::SystemAnd(Vec::new()),
            text => Trust::OnlyText(text.to_owned()),
        };
        let config = trust.client_config().map_err(failed("reading the authorities"))?;
        let options = LdapConnSettings::new().set_config(config).set_starttls(!settings.is_plain);
        let (connection, ldap) =
            LdapConnAsync::with_settings(options, &settings.url).await.map_err(failed("connecting"))?;
        // The connection ends when `converse` drops its handle.
        futures::future::join(converse(ldap, settings, password, inquiry), connection.drive()).await.0
    };
    // `ldap3` panics on a malformed answer.
    AssertUnwindSafe(conversation)
        .catch_unwind()
        .await
        .map_err(|_| DirectoryError("its answer is malformed".to_owned()))?
}

async fn converse(
    mut ldap: Ldap,
    settings: &DirectorySettings,
    password: &str,
    inquiry: Inquiry<'_>,
) -> Result<Option<Entry>, DirectoryError> {
    let bound = ldap.simple_bind(&settings.bind_dn, password).await;
    bound.and_then(ldap3::LdapResult::success).map_err(failed("binding for searches"))?;
    let user_name = match inquiry {
        Inquiry::Name(dn) => {
            let found = search(&mut ldap, dn, Scope::Base, "(objectClass=*)", ONLY_THE_NAME).await?;
            return Ok(found.first().map(|entry| Entry { dn: entry.dn.to_lowercase(), ..Entry::default() }));
        }
        // Directories take a bind with an empty password as an anonymous one, and let it succeed.
        Inquiry::SignIn { password: "", .. } => return Ok(None),
        Inquiry::User(user_name) | Inquiry::SignIn { user_name, .. } => user_name,
    };
    let login = LoginAttribute::of(&settings.user_filter).unwrap_or_default();
    let filter = settings.user_filter.replace("%s", &ldap_escape(user_name));
    let found = search(&mut ldap, &settings.user_base, Scope::Subtree, &filter, login.attribute).await?;
    let [SearchEntry { dn, attrs, .. }] = &found[..] else { return Ok(None) };
    let names: BTreeSet<_> = attrs.values().flatten().filter_map(|value| login.name_in(value)).collect();
    let Some(user_name) = login.main_name(dn, &names) else {
        let error = DirectoryError(format!("it does not show the attribute {} of the user", login.attribute));
        if !matches!(inquiry, Inquiry::SignIn { .. }) {
            return Err(error);
        }
        // An error would tell a caller without the password that the user exists.
        tracing::warn!(%error, "a user of the directory cannot sign in");
        return Ok(None);
    };
    // Two users with one name would share the rights of `${aws:username}`.
    let by_name = settings.user_filter.replace("%s", &ldap_escape(user_name.as_str()));
    if by_name != filter
        && search(&mut ldap, &settings.user_base, Scope::Subtree, &by_name, ONLY_THE_NAME).await?.len() != 1
    {
        return Ok(None);
    }
    let mut groups = Vec::new();
    if !settings.group_base.is_empty() {
        let filters: String = names.iter().map(|name| group_filter(settings, name, dn)).collect();
        groups =
            search(&mut ldap, &settings.group_base, Scope::Subtree, &format!("(|{filters})"), ONLY_THE_NAME).await?;
    }
    if let Inquiry::SignIn { password, .. } = inquiry {
        match ldap.simple_bind(dn, password).await.map_err(failed("binding as the user"))?.rc {
            0 => {}
            BUSY | UNAVAILABLE => return Err(DirectoryError("it is too busy to check a password".to_owned())),
            _ => return Ok(None),
        }
    }
    Ok(Some(Entry {
        dn: dn.to_lowercase(),
        groups: groups.iter().map(|group| group.dn.to_lowercase()).collect(),
        user_name,
    }))
}

/// The first comparison with `%s` in the filter for users, such as `mail=%s@example.org`.
#[derive(Default)]
struct LoginAttribute<'a> {
    attribute: &'a str,
    prefix: &'a str,
    suffix: &'a str,
}

impl<'a> LoginAttribute<'a> {
    fn of(filter: &'a str) -> Option<Self> {
        let (attribute, pattern) = filter.split(['(', ')']).find(|part| part.contains("%s"))?.split_once('=')?;
        let (prefix, suffix) = pattern.split_once("%s")?;
        Some(Self { attribute: attribute.split(':').next()?, prefix, suffix })
    }

    /// Chooses among the names of an entry. Prefers the one in `dn`, so that a new alias does not rename the user.
    fn main_name(&self, dn: &str, names: &BTreeSet<&str>) -> Option<String> {
        let own = dn.split([',', '+']).next().and_then(|part| self.name_in(part.split_once('=')?.1));
        let in_dn = names.iter().find(|name| own.is_some_and(|own| own.eq_ignore_ascii_case(name)));
        in_dn.or_else(|| names.first()).map(|name| (*name).to_owned())
    }

    fn name_in<'v>(&self, value: &'v str) -> Option<&'v str> {
        let (prefix, rest) = value.split_at_checked(self.prefix.len())?;
        let (name, suffix) = rest.split_at_checked(rest.len().checked_sub(self.suffix.len())?)?;
        (prefix.eq_ignore_ascii_case(self.prefix) && suffix.eq_ignore_ascii_case(self.suffix)).then_some(name)
    }
}

fn group_filter(settings: &DirectorySettings, user_name: &str, dn: &str) -> String {
    // Split first, so that a `%d` in the user's name stays text.
    let pieces: Vec<_> =
        settings.group_filter.split("%d").map(|piece| piece.replace("%s", &ldap_escape(user_name))).collect();
    let filter = pieces.join(&ldap_escape(dn));
    if filter.starts_with('(') { filter } else { format!("({filter})") }
}

/// Returns the matching entries. An incomplete result is an error, because a missing group could carry a `Deny`.
async fn search(
    ldap: &mut Ldap,
    base: &str,
    scope: Scope,
    filter: &str,
    attribute: &str,
) -> Result<Vec<SearchEntry>, DirectoryError> {
    let step = format!("searching {base}");
    let ldap = ldap.with_search_options(SearchOptions::new().sizelimit(LDAP_GROUPS_MAX));
    let result = ldap.search(base, scope, filter, [attribute]).await.map_err(failed(&step))?;
    if scope == Scope::Base && matches!(result.1.rc, NO_SUCH_OBJECT | INVALID_DN_SYNTAX) {
        return Ok(Vec::new());
    }
    let (entries, _) = result.success().map_err(failed(&step))?;
    Ok(entries.into_iter().map(SearchEntry::construct).collect())
}

fn failed<E: std::fmt::Display>(step: &str) -> impl FnOnce(E) -> DirectoryError {
    move |error| DirectoryError(format!("{step}: {error}"))
}
