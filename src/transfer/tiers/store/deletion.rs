//! Deletes every version of an object. In a versioned bucket, a DELETE without a version frees nothing and adds a
//! delete marker, so it is sent only for a live object that has no version id.

use cairn_metadata::OutsidePermit;
use cairn_remotes::xml::Element;
use cairn_remotes::{Call, CallError, Fault, Reading, RemoteBucket, Writing, version_id_of};

use crate::limits::UNLISTED_VERSIONS_MAX;

/// The deletion of one object. Safe to repeat: a repetition adds no delete marker.
pub(super) struct Deletion<'a> {
    pub(super) permit: &'a OutsidePermit,
    pub(super) bucket: &'a RemoteBucket,
    pub(super) object: &'a str,
}

/// A version, a delete marker or a generation.
#[derive(PartialEq, Eq, Debug)]
struct Entry {
    id: String,
    is_marker: bool,
}

impl Deletion<'_> {
    /// `uploaded` is the version id from the upload, or empty. It is not enough: a repeated upload has made a second
    /// version, and a copy of the bucket has other ids. A missing object is no error.
    pub(super) async fn run(&self, uploaded: &str) -> Result<(), CallError> {
        let Some(listing) = self.list_versions().await? else {
            return self.delete_unlisted(uploaded).await;
        };
        match &entries_of(&listing, self.object)[..] {
            [Entry { id, is_marker: false }] if id == "null" => {
                self.delete_unversioned().await?;
                // If versioning is suspended, MinIO leaves a marker, and its answer does not say so.
                let left = self.list_versions().await?.map(|listing| entries_of(&listing, self.object));
                for marker in left.iter().flatten().filter(|entry| entry.is_marker) {
                    self.delete_version(&marker.id).await?;
                }
            }
            // A listing may lag behind the upload.
            [] => self.delete_unlisted(uploaded).await?,
            entries => {
                for entry in entries {
                    self.delete_version(&entry.id).await?;
                }
            }
        }
        if listing.value("IsTruncated") == Some("true") { Err(self.unfinished()) } else { Ok(()) }
    }

    /// Returns `None` if the server or the key cannot list versions.
    async fn list_versions(&self) -> Result<Option<Element>, CallError> {
        match self.bucket.element(&Call::read(Reading::ListVersions, "").query("prefix", self.object)).await {
            Err(error) if error.fault() == Fault::Refused => Ok(None),
            listing => listing.map(Some),
        }
    }

    /// Serves a key that may not list versions. A read tells the version id of the live object.
    async fn delete_unlisted(&self, uploaded: &str) -> Result<(), CallError> {
        if !uploaded.is_empty() {
            match self.delete_version(uploaded).await {
                // The id may come from the tier's former server. The read decides.
                Err(error) if error.fault() != Fault::Refused => return Err(error),
                _ => {}
            }
        }
        let read = Call::get(self.object).header("range", "bytes=-1");
        for _ in 0..UNLISTED_VERSIONS_MAX {
            let id = match self.bucket.send(&read).await {
                Ok(answer) => version_id_of(answer.headers()),
                Err(CallError::Refused(refusal)) if refusal.is_delete_marker => return Err(self.needs_rights()),
                Err(error) if error.has_code("NoSuchKey") => return Ok(()),
                // The object is empty.
                Err(error) if error.has_status(416) => String::new(),
                Err(error) => return Err(error),
            };
            if id.is_empty() {
                return self.delete_unversioned().await;
            }
            match self.delete_version(&id).await {
                // A server without versioning can still give ids.
                Err(error) if error.is_not_implemented() => return self.delete_unversioned().await,
                deleted => deleted?,
            }
        }
        Err(self.unfinished())
    }

    /// Deletes a live object without a version id. That needs no right for versions unless versioning was enabled after
    /// the upload.
    async fn delete_unversioned(&self) -> Result<(), CallError> {
        let answer = match self.bucket.send(&self.call()).await {
            Err(error) if error.has_code("NoSuchKey") => return Ok(()),
            answer => answer?,
        };
        if answer.headers().get("x-amz-delete-marker").is_some_and(|value| value == "true") {
            self.delete_version("null").await?;
            self.delete_version(&version_id_of(answer.headers())).await?;
        }
        Ok(())
    }

    async fn delete_version(&self, id: &str) -> Result<(), CallError> {
        match self.bucket.send(&self.call().version(Some(id))).await {
            Err(error) if error.fault() != Fault::Missing => Err(error),
            _ => Ok(()),
        }
    }

    fn call(&self) -> Call<'_> {
        Call::change(self.permit, Writing::DeleteObject, self.object)
    }

    fn needs_rights(&self) -> CallError {
        CallError::Other(format!(
            "a delete marker hides {}: allow s3:ListBucketVersions and s3:DeleteObjectVersion to the tier's key",
            self.object
        ))
    }

    fn unfinished(&self) -> CallError {
        CallError::Other(format!("{} has more versions to delete", self.object))
    }
}

/// Returns the entries of `object` in a list of versions.
fn entries_of(listing: &Element, object: &str) -> Vec<Entry> {
    let entry = |child: &Element| Entry {
        id: child.value("Generation").or_else(|| child.value("VersionId")).unwrap_or("null").to_owned(),
        is_marker: child.name == "DeleteMarker",
    };
    let is_version = |child: &&Element| matches!(child.name.as_str(), "Version" | "DeleteMarker");
    listing.children.iter().filter(is_version).filter(|child| child.exact("Key") == object).map(entry).collect()
}

#[cfg(test)]
mod tests {
    use cairn_remotes::xml::Element;

    use super::entries_of;

    #[test]
    fn versions_markers_and_generations_of_the_object_alone_are_deleted() {
        let listing = "<ListVersionsResult><Prefix>a</Prefix>\
            <DeleteMarker><Key>a</Key><VersionId>m</VersionId></DeleteMarker>\
            <Version><Key>a</Key><Generation>17</Generation></Version>\
            <Version><Key>a</Key><VersionId></VersionId></Version>\
            <Version><Key>ab</Key><VersionId>other</VersionId></Version></ListVersionsResult>";
        let entries = entries_of(&Element::parse(listing).unwrap(), "a");
        let found: Vec<_> = entries.iter().map(|entry| (entry.id.as_str(), entry.is_marker)).collect();
        assert_eq!(found, [("m", true), ("17", false), ("null", false)]);
    }
}
