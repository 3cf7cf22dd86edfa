//! Gets a sorted and complete listing from a server that walks folders, as SeaweedFS 4.18 does.
//!
//! Its ListObjects is unsorted: `a/b` comes before `a.txt`. Its ListObjectVersions walks in the same order until the
//! page is full, and sorts only that page. So a page that ends inside `a/` lacks `a.txt`, and the next page skips it.
//!
//! Such a gap can only lie at a *fork* of the page's last key: before a slash or a smaller character. We end the page
//! before the fork. If that leaves nothing, we list the smaller branches by their own prefixes.

use bytes::Bytes;
use cairn_runtime::boxed;

use super::{ListCursor, ListQuery, ListedPage, Versions};
use crate::bucket::RemoteBucket;
use crate::error::CallError;
use crate::limits::{EMPTY_PAGES_MAX, FORK_DEPTH_MAX, PAGE_ENTRIES_MAX};

impl RemoteBucket {
    #[boxed]
    pub(super) async fn list_folders(
        &self,
        query: ListQuery<'_>,
        cursor: Option<ListCursor>,
    ) -> Result<ListedPage, CallError> {
        let mut after = cursor.map_or_else(|| Bytes::copy_from_slice(query.after), |cursor| cursor.passed);
        for _ in 0..EMPTY_PAGES_MAX {
            let all = ListQuery { after: &after, versions: Versions::All, max: PAGE_ENTRIES_MAX, ..query };
            let mut page = self.with_true_etags(self.page_without_gaps(all, FORK_DEPTH_MAX).await?, query).await?;
            after = page.names().max().cloned().unwrap_or_default();
            page.next = page.next.map(|_| ListCursor { passed: after.clone(), ..ListCursor::default() });
            if query.versions == Versions::Current {
                page.entries.retain(|entry| entry.is_latest && !entry.is_marker);
                page.entries.iter_mut().for_each(|entry| entry.version_id = None);
            }
            if page.next.is_none() || !page.is_empty() {
                return Ok(page);
            }
        }
        Err(CallError::endless())
    }

    /// Returns the first keys of `query`. The page's cursor only says that more may follow.
    #[boxed]
    async fn page_without_gaps(&self, query: ListQuery<'_>, depth: usize) -> Result<ListedPage, CallError> {
        let depth = depth.checked_sub(1).ok_or_else(CallError::endless)?;
        let page = self.list_as_served(query, None).await?;
        let Some(last) = page.names().max().filter(|_| page.next.is_some()).cloned() else { return Ok(page) };
        for fork in (query.prefix.len()..last.len()).filter(|at| last[*at] <= b'/' && query.after < &last[..=*at]) {
            let Ok(stem) = str::from_utf8(&last[..fork]) else { break };
            if page.names().any(|name| name < stem) {
                return Ok(page.only(|name| name < stem));
            }
            let siblings = self.list_as_served(ListQuery { prefix: stem, delimiter: "/", ..query }, None).await?;
            if siblings.names().any(|name| name == stem) {
                return Ok(siblings.only(|name| name == stem));
            }
            for character in 1..last[fork] {
                let branch = format!("{stem}{}", char::from(character));
                let is_inside = |name: &[u8]| name.starts_with(branch.as_bytes());
                if is_inside(query.after) || siblings.names().any(|name| is_inside(name)) {
                    let earlier = self.page_without_gaps(ListQuery { prefix: &branch, ..query }, depth).await?;
                    if !earlier.is_empty() {
                        return Ok(ListedPage { next: page.next, ..earlier });
                    }
                }
            }
        }
        Ok(page)
    }
}

impl ListedPage {
    fn names(&self) -> impl Iterator<Item = &Bytes> {
        self.entries.iter().map(|entry| &entry.key).chain(&self.prefixes)
    }

    fn is_empty(&self) -> bool {
        self.names().next().is_none()
    }

    pub(super) fn only(mut self, keep: impl Fn(&Bytes) -> bool) -> Self {
        self.entries.retain(|entry| keep(&entry.key));
        self.prefixes.retain(keep);
        Self { next: Some(ListCursor::default()), ..self }
    }
}
