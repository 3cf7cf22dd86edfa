//! Corrects the ETags and keys that SeaweedFS 4.18 gets wrong in ListObjectVersions. Its ListObjectsV2 has them right,
//! but is unsorted.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use cairn_runtime::boxed;
use futures::future::try_join_all;

use super::answer::{Answer, Marker, Operation};
use super::{ListCursor, ListQuery, Listed, ListedPage, request};
use crate::bucket::RemoteBucket;
use crate::error::{CallError, Refusal, printable};
use crate::head::ObjectHead;
use crate::limits::{ETAG_HEADS_AT_ONCE, ETAG_LISTINGS_MAX, PAGE_ENTRIES_MAX};
use crate::read::ObjectName;

impl RemoteBucket {
    /// A null version can be listed with an ETag that no other request knows: if it is empty, has several chunks of
    /// 8 MiB, or is an upload of one part. Asks HEAD where ListObjectsV2 does not help, for at most `query.max` keys.
    #[boxed]
    pub(super) async fn with_true_etags(
        &self,
        mut page: ListedPage,
        query: ListQuery<'_>,
    ) -> Result<ListedPage, CallError> {
        let is_null = |entry: &Listed| entry.version_id.as_deref() == Some("") && !entry.is_marker;
        let mut doubtful: Vec<_> = page.entries.iter_mut().filter(|entry| is_null(entry)).collect();
        for _ in 0..ETAG_LISTINGS_MAX {
            let before = doubtful.len();
            self.take_current_etags(&mut doubtful, query).await?;
            if doubtful.len() == before {
                break;
            }
        }
        let first_left = doubtful.get(query.max.max(1)).map(|entry| entry.key.clone());
        doubtful.truncate(query.max.max(1));
        for group in doubtful.chunks_mut(ETAG_HEADS_AT_ONCE) {
            let heads: Vec<_> = group.iter_mut().map(|entry| self.correct_etag(entry)).collect();
            try_join_all(heads).await?;
        }
        Ok(match first_left {
            Some(end) => page.only(|name| *name < end),
            None => page,
        })
    }

    /// Corrects the entries that one page of ListObjectsV2 shows, and takes them out of `doubtful`.
    async fn take_current_etags(&self, doubtful: &mut Vec<&mut Listed>, query: ListQuery<'_>) -> Result<(), CallError> {
        let Some(first) = doubtful.iter().find(|entry| entry.is_latest) else { return Ok(()) };
        let shortly_before = ListCursor::after(&first.key[..first.key.len() - 1], query.prefix.as_bytes()).marker;
        let answer = self.raw_page(query, Operation::ObjectsV2, &shortly_before).await?;
        let objects: BTreeMap<_, _> = answer.entries.iter().map(|object| (&object.key, object)).collect();
        doubtful.retain_mut(|entry| match objects.get(&entry.key) {
            Some(object) if entry.is_latest && object.size == entry.size && !object.etag.is_empty() => {
                entry.etag.clone_from(&object.etag);
                false
            }
            _ => true,
        });
        Ok(())
    }

    #[boxed]
    async fn correct_etag(&self, entry: &mut Listed) -> Result<(), CallError> {
        let Ok(key) = str::from_utf8(&entry.key) else { return Ok(()) };
        match self.open(&ObjectName { key, version_id: Some("") }.head()).await {
            Ok(answer) => entry.etag = ObjectHead::of_http(answer.headers()).etag,
            // The object is gone or unreadable, as its reader will find out.
            Err(CallError::Refused(Refusal { status: 400..=405, .. })) => {}
            Err(error) => return Err(error),
        }
        Ok(())
    }

    /// The list of versions ignores `encoding-type`, and writes U+FFFD for each character that XML lacks. A listing
    /// that went on after such a name would skip keys.
    #[boxed]
    pub(super) async fn correct_names(&self, answer: &mut Answer, query: ListQuery<'_>) -> Result<(), CallError> {
        let mut names: Vec<_> = answer.entries.iter_mut().map(|entry| &mut entry.key).collect();
        names.extend(&mut answer.prefixes);
        if let Some(Marker::Given { key, .. }) = &mut answer.next {
            names.push(key);
        }
        let mut found = BTreeMap::new();
        for name in names {
            let Ok(shown) = str::from_utf8(name) else { continue };
            let Some((stem, _)) = shown.split_once(char::REPLACEMENT_CHARACTER) else { continue };
            if !found.contains_key(shown) {
                let prefix = if stem.len() < query.prefix.len() { query.prefix } else { stem };
                found.insert(shown.to_owned(), self.true_name(shown, ListQuery { prefix, ..query }).await?);
            }
            *name = found[shown].clone();
        }
        Ok(())
    }

    async fn true_name(&self, shown: &str, near: ListQuery<'_>) -> Result<Bytes, CallError> {
        let literal = ListQuery { prefix: shown, ..near };
        let mut candidates = BTreeSet::new();
        if self.raw_page(literal, Operation::Versions, &Marker::default()).await?.last_name().is_some() {
            candidates.insert(Bytes::from(shown.to_owned()));
        }
        let Answer { entries, prefixes, .. } = self.raw_page(near, Operation::ObjectsV2, &Marker::default()).await?;
        let names = entries.into_iter().map(|entry| entry.key).chain(prefixes);
        candidates.extend(names.filter(|name| name != shown && as_in_xml(name) == shown));
        candidates.pop_first().filter(|_| candidates.is_empty()).ok_or_else(|| {
            CallError::BadListing(format!(
                "hides a control character in the key '{}': rename that key at the server, and remove its old versions",
                printable(shown)
            ))
        })
    }

    async fn raw_page(&self, query: ListQuery<'_>, operation: Operation, marker: &Marker) -> Result<Answer, CallError> {
        let call = request(ListQuery { max: PAGE_ENTRIES_MAX, ..query }, operation, marker);
        Answer::parse(self.send(&call).await?.body(), operation)
    }
}

fn as_in_xml(name: &[u8]) -> String {
    let is_lacking =
        |letter| matches!(letter, '\0'..='\x08' | '\x0b' | '\x0c' | '\x0e'..='\x1f' | '\u{fffe}' | '\u{ffff}');
    String::from_utf8_lossy(name).replace(is_lacking, "\u{fffd}")
}
