//! A shard that exchanges versions with other shards, as the buckets of two regions do.

use bytes::Bytes;
use cairn_catalog::command::*;
use cairn_catalog::keys::{ObjectRowKey, Table};
use cairn_catalog::query::*;
use cairn_catalog::reply::{Arrived, Reply};
use cairn_catalog::rows::*;
use cairn_types::s3::{Retention, RetentionMode, VersionSelector};
use cairn_types::{ClusterId, ConfigVersion, ObjectKey, RegionNumber, UnixMillis, VersionOrder};

use super::recount::table;
use super::{BUCKET, Shard, delete, inline, key, order_of, publish, put, scope};

pub const BUCKET_SCOPE: BucketScope = BucketScope { bucket: BUCKET, config_version: ConfigVersion(1) };

/// The bucket of one region, stored in a single shard.
pub struct Site {
    pub shard: Shard,
    pub address: BucketAddress,
    /// Number of the last request.
    number: u64,
}

/// A message to another site. It carries the state of a version, or says that the version was removed.
#[derive(Clone, Debug)]
pub struct Message {
    pub from: BucketAddress,
    pub name: VersionName,
    pub content: Exported,
}

pub fn address(region: u8) -> BucketAddress {
    BucketAddress { cluster: ClusterId([region; 16]), namespace: String::new(), name: "photos".into() }
}

pub fn tags(value: &str) -> VersionChange {
    VersionChange::Tags(TagsChange { tags: vec![("tag".into(), value.into())], ..TagsChange::default() })
}

pub fn acl(text: &str) -> VersionChange {
    VersionChange::Acl(AclChange { acl: Some(Bytes::copy_from_slice(text.as_bytes())), ..AclChange::default() })
}

pub fn retention(mode: RetentionMode, until: u64) -> VersionChange {
    let retention = Some(Retention { mode, until: UnixMillis(until) });
    VersionChange::Retention(RetentionChange { retention, bypass_governance: true, ..RetentionChange::default() })
}

impl Site {
    /// Creates a site whose bucket is not replicated to any destination.
    pub fn plain(region: u8) -> Self {
        let mut shard = Shard::with_bucket();
        shard.context.region = RegionNumber(region.into());
        Self { shard, address: address(region), number: 1 }
    }

    /// Creates a site whose bucket is replicated to one destination.
    pub fn new(region: u8) -> Self {
        let mut site = Self::plain(region);
        let reader = AddReader { bucket: BUCKET, destination: address(0), ..AddReader::default() };
        assert_eq!(site.send(CommandBody::AddReader(Box::new(reader))), Reply::Done);
        site
    }

    pub fn send(&mut self, body: CommandBody) -> Reply {
        self.number += 1;
        self.shard.send_with_floor(1, self.number, self.number, body)
    }

    pub fn write(&mut self, command: PublishVersion) -> VersionName {
        let key = command.scope.key.clone();
        VersionName { key, order: order_of(&self.send(publish(command))) }
    }

    pub fn put(&mut self, name: &str, text: &str) -> VersionName {
        self.write(put(name, VersioningMode::Enabled, text, inline(text)))
    }

    /// Writes a delete marker.
    pub fn mark(&mut self, name: &str) -> VersionName {
        let reply = self.send(delete(name, VersioningMode::Enabled, VersionSelector::default()));
        VersionName { key: key(name), order: order_of(&reply) }
    }

    pub fn remove(&mut self, name: &VersionName) -> Reply {
        let target = match self.row(name) {
            Some(row) if row.null => VersionSelector::Null,
            _ => VersionSelector::Ordered(name.order),
        };
        self.send(delete(name.key.as_str(), VersioningMode::Enabled, target))
    }

    pub fn change(&mut self, name: &VersionName, change: VersionChange) -> Reply {
        let target = match self.row(name) {
            Some(row) if row.null => VersionSelector::Null,
            _ => VersionSelector::Ordered(name.order),
        };
        let (scope, changes) = (scope(name.key.as_str()), vec![change]);
        let command = UpdateVersion { scope, target, object_lock: true, changes, ..UpdateVersion::default() };
        self.send(CommandBody::UpdateVersion(Box::new(command)))
    }

    pub fn export(&self, name: &VersionName) -> Message {
        let versions = vec![name.clone()];
        let query = ExportVersions { scope: BUCKET_SCOPE, versions, inline_bytes: u64::MAX, ..Default::default() };
        let Answer::Exported(mut page) = self.shard.ask(Query::ExportVersions(query)) else { panic!("no export") };
        Message { from: self.address.clone(), name: name.clone(), content: page.entries.remove(0) }
    }

    pub fn row(&self, name: &VersionName) -> Option<VersionRow> {
        match self.export(name).content {
            Exported::Version(version) => Some(version.row),
            Exported::Absent | Exported::Removed(_) => None,
        }
    }

    pub fn state(&self, name: &VersionName) -> VersionState {
        VersionState::of(self.row(name).expect("the version exists"))
    }

    /// Returns the fields that are common to all commands that deliver `message` to this site: the sender, the current
    /// time and the settings of this bucket.
    pub fn terms(&self, message: &Message) -> ArrivalTerms {
        let (source, sent) = (message.from.clone(), UnixMillis(self.shard.now));
        ArrivalTerms {
            scope: scope(message.name.key.as_str()),
            versioning: VersioningMode::Enabled,
            object_lock: true,
            sender: ArrivalSender { source, epoch: 1, sent, ..ArrivalSender::default() },
            access: SenderAccess::OwnVersions,
            ..ArrivalTerms::default()
        }
    }

    /// Builds the command that stores the message's version in this site. If the version is a replica at the sender,
    /// the command has no body and can only change an existing version.
    pub fn arrival(&self, message: &Message) -> Arrive {
        let Exported::Version(version) = &message.content else { panic!("no version in {message:?}") };
        let body = match &version.inline {
            _ if version.row.replica.is_some() => ArrivingBody::ChangeOnly,
            Some(bytes) => ArrivingBody::Whole(Body::Inline(bytes.clone())),
            None => ArrivingBody::default(),
        };
        Arrive { terms: self.terms(message), state: version.state(), body, ..Arrive::default() }
    }

    pub fn arrive(&mut self, command: Arrive) -> Reply {
        self.send(CommandBody::Arrive(Box::new(command)))
    }

    pub fn try_receive(&mut self, message: &Message) -> Reply {
        let Exported::Removed(removal) = &message.content else { return self.arrive(self.arrival(message)) };
        let (terms, order, removal) = (self.terms(message), message.name.order, (**removal).clone());
        self.send(CommandBody::ArriveRemoval(Box::new(ArriveRemoval { terms, order, removal, ..Default::default() })))
    }

    pub fn receive(&mut self, message: &Message) -> Arrived {
        match self.try_receive(message) {
            Reply::Arrived(outcome) => outcome,
            other => panic!("{message:?} got {other:?}"),
        }
    }

    /// Returns all versions, by key and from newest to oldest.
    pub fn versions(&self) -> Vec<(VersionName, VersionRow)> {
        let named = |(raw, row): (Bytes, VersionRow)| {
            let key = ObjectKey::parse(ObjectRowKey::parse(&raw).expect("a version").key.to_vec()).expect("a key");
            (VersionName { key, order: row.order }, row)
        };
        table(&self.shard, Table::Version).into_iter().map(named).collect()
    }

    pub fn latest(&self, name: &str) -> VersionOrder {
        match self.shard.ask(super::lookup(name, LookupTarget::default(), BodyRange::default())) {
            Answer::Version(found) => found.version.order,
            other => panic!("{other:?}"),
        }
    }
}
