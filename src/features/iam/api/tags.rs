//! The actions on the tags of users, roles, policies and providers.

use super::page::Page;
use super::{Call, Outcome};
use crate::store::{HolderKind, Tags, add_tags, has_key};

#[derive(Clone, Copy)]
pub(super) enum Tagged {
    Holder(HolderKind),
    Policy,
    Provider,
}

impl Call<'_> {
    pub(super) async fn tag(&mut self, tagged: Tagged) -> Outcome {
        self.values.tags = self.parameters.tags()?;
        self.change_tags(tagged).await
    }

    pub(super) async fn untag(&mut self, tagged: Tagged) -> Outcome {
        self.values.removed_tag_keys = self.parameters.list("TagKeys")?;
        self.change_tags(tagged).await
    }

    async fn change_tags(&mut self, tagged: Tagged) -> Outcome {
        match tagged {
            Tagged::Holder(kind) => {
                let mut holder = self.holder(kind).await?;
                self.apply_tags(&mut holder.row.tags).map(|()| self.store.put(&holder))
            }
            Tagged::Policy => {
                let mut policy = self.policy().await?;
                self.apply_tags(&mut policy.details.tags)?;
                self.store.put_policy(&policy)
            }
            Tagged::Provider => {
                let mut provider = self.provider().await?;
                self.apply_tags(&mut provider.tags)?;
                self.store.put_provider(&provider)
            }
        }
    }

    fn apply_tags(&self, tags: &mut Tags) -> Outcome {
        tags.retain(|(key, _)| !has_key(&self.values.removed_tag_keys, key));
        add_tags(tags, &self.values.tags)
    }

    pub(super) async fn list_tags(&mut self, tagged: Tagged) -> Outcome {
        let mut tags = match tagged {
            Tagged::Holder(kind) => self.holder(kind).await?.row.tags,
            Tagged::Policy => self.policy().await?.details.tags,
            Tagged::Provider => self.provider().await?.tags,
        };
        let mut page = Page::of(self.parameters)?;
        tags.retain(|(key, _)| page.takes(key, &self.xml));
        self.write_tags(&tags);
        page.finish(&mut self.xml);
        Ok(())
    }

    pub(super) fn write_tags(&mut self, tags: &[(String, String)]) {
        self.xml.open("Tags");
        for (key, value) in tags {
            self.xml.open("member").text("Key", key).text("Value", value).close();
        }
        self.xml.close();
    }
}
