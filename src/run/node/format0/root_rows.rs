//! Converts the rows of the root shard: the cluster, its nodes and maps, buckets, policies and keys.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;

use anyhow::{Context as _, Result, anyhow};
use bytes::Bytes;
use cairn_catalog::keys::{
    Table, account_alias_key, account_key, bucket_key, cluster_key, deleted_bucket_key, identity_document_key, map_key,
    node_key, root_prefix, user_key,
};
use cairn_catalog::rows::{
    AccessKeyRow, AccountAliasRow, AccountRow, AliasKind, BucketDocumentRow, BucketRow, BucketState, ClusterRow,
    DeletedBucketRow, HolderRow, IdentityDocumentRow, KMS_KEY_KIND, KmsKey, MapKind, MapRow, NodeProfile, NodeRow,
    POLICY_KIND, Row,
};
use cairn_directories as directories;
use cairn_placement::ShardMap;
use cairn_policy::{BucketRef, IdentityPolicy, KeptPolicy, KeptUser, NamedPrincipal};
use cairn_runtime::Context;
use cairn_runtime::kv::{KvRead, KvRow, KvWrite};
use cairn_s3::S3Error;
use cairn_s3::configuration::{RequestPayment, parse_public_access_block};
use cairn_s3::cors::CorsConfiguration;
use cairn_s3::encryption::{BucketEncryption, DefaultEncryption};
use cairn_s3::lock::ObjectLockConfiguration;
use cairn_tls::Identity;
use cairn_types::record::{Record, Unknown, record};
use cairn_types::{AccountId, BucketId, Epoch, Geometry, GroupId, NodeId, NodeState, Role};

use super::copy::{ShardRows, decode, put, read, read_all};
use super::keys::Keys;
use super::{first_release, metadata_name};
use crate::register;

/// Length of the table's number and the shard's id, with which each key of the root shard begins.
const KEY_HEAD_BYTES: usize = 5;

record! {
    /// A cluster map. Only its groups differ from format 1.
    pub struct OldClusterMap {
        4 => pub groups: Vec<OldGroup>,
    }
}

record! {
    pub struct OldGroup without unknown {
        1 => pub id: GroupId,
        2 => pub epoch: Epoch,
        3 => pub geometry: Geometry,
        4 => pub disks: Vec<u64>,
        5 => pub domain: u64,
        /// Whether the group took new blobs. Format 1 uses this tag for another field.
        6 => pub state: u64,
    }
}

/// The facts of the old root shard that the conversion of other rows needs.
pub(super) struct OldCluster {
    pub(super) row: ClusterRow,
    pub(super) root_number: AccountId,
    other_accounts: Vec<AccountId>,
    nodes: Vec<(NodeId, NodeRow)>,
    /// The nodes whose directories are known to be in use.
    in_use: BTreeSet<NodeId>,
}

/// A process of a converted cluster.
pub(super) struct NamedNode {
    pub(super) role: Role,
    /// The name that the certificate must have.
    pub(super) name: String,
    pub(super) address: String,
    /// The node's id before the conversion.
    pub(super) id: NodeId,
    /// Whether another storage node now has the address: the one whose directories are in use, or else the newest. In
    /// format 0, a storage node with empty directories registered as a new node, and its earlier row stayed.
    pub(super) is_replaced: bool,
}

pub(super) struct RootRows {
    cluster: OldCluster,
    keys: Arc<Keys>,
    named: Vec<NamedNode>,
    new_member: NodeRow,
}

impl OldCluster {
    pub(super) fn read(old: &dyn KvRead) -> Result<Self> {
        let unfinished = "the old release never finished making this cluster, so it holds no objects: empty the \
                          directories";
        let row: ClusterRow = read(old, &cluster_key())?.context(unfinished)?;
        read::<MapRow>(old, &map_key(MapKind::Shards))?.context(unfinished)?;
        let root: AccountRow = read(old, &account_key(&row.root_account))?.context(unfinished)?;
        let accounts = read_all::<AccountRow>(old, root_prefix(Table::Account))?;
        let other_accounts = accounts.iter().map(|(_, row)| row.account).filter(|one| *one != root.account).collect();
        let nodes = read_all(old, root_prefix(Table::Node))?;
        let nodes = nodes.into_iter().map(|(key, row)| Ok((NodeId(id_in(&key)?), row))).collect::<Result<_>>()?;
        Ok(Self { row, root_number: root.account, other_accounts, nodes, in_use: BTreeSet::new() })
    }

    /// Notes that the nodes with these claims are in use.
    pub(super) fn with_claims(self, claims: &[Bytes]) -> Self {
        let in_use = self.nodes.iter().filter(|(_, row)| claims.contains(&row.claim)).map(|(id, _)| *id).collect();
        Self { in_use, ..self }
    }

    /// Returns whether the cluster is a `cairn server`, whose metadata members have no address.
    pub(super) fn is_server(&self) -> bool {
        self.nodes.iter().any(|(_, row)| row.profile.has_role("metadata") && row.profile.address.is_empty())
    }

    /// Gives each process a name that a certificate can carry. Format 0 allowed any text, also twice. The node `first`
    /// comes first.
    pub(super) fn name_nodes(&self, first: NodeId) -> Vec<NamedNode> {
        let role_of =
            |row: &NodeRow| Role::named(row.profile.roles.first()?).filter(|_| row.state != NodeState::Removed);
        let nodes = || self.nodes.iter().filter_map(|(id, row)| Some((*id, role_of(row)?, &row.profile)));
        // The directory of the certificates has a folder for each name, and two folders of its own.
        let mut taken = BTreeSet::from(["ca", "operator"].map(str::to_owned));
        taken.extend(nodes().filter(|(_, role, _)| *role == Role::Metadata).map(|(id, ..)| metadata_name(id)));
        let mut named = Vec::new();
        for (id, role, profile) in nodes() {
            let same_address =
                nodes().filter(|(_, other_role, other)| (*other_role, &other.address) == (role, &profile.address));
            let holder = same_address.map(|(other, ..)| other).max_by_key(|one| (self.in_use.contains(one), *one));
            let is_replaced = role == Role::Storage && holder != Some(id);
            let name = match role {
                Role::Metadata => metadata_name(id),
                _ if is_replaced => String::new(),
                _ if Identity::new(role, &profile.name).is_ok() && taken.insert(profile.name.clone()) => {
                    profile.name.clone()
                }
                _ => String::new(),
            };
            named.push(NamedNode { role, name, address: profile.address.clone(), id, is_replaced });
        }
        named.sort_by_key(|node| (node.id != first, node.is_replaced));
        for node in named.iter_mut().filter(|node| node.name.is_empty()) {
            let mut names = (1u64..).map(|number| format!("{}-{number}", node.role));
            node.name = names.find(|name| taken.insert(name.clone())).expect("some number is free");
        }
        named
    }
}

impl RootRows {
    /// The new member will live in `directory`, in the place of the member `old_id`.
    pub(super) fn new(cluster: OldCluster, directory: &Path, old_id: NodeId, keys: Arc<Keys>) -> Result<Self> {
        let (random, now) = (keys.entropy.bytes::<16>(), Context::current().clock.wall());
        let (claim, profile, named) = if cluster.is_server() {
            // The server finds the disk of a member by the beginning of the member's claim.
            let disk_claim = directories::known_claim(directory)?.unwrap_or_default();
            let name = format!("metadata in {}", std::path::absolute(directory)?.display());
            ([&disk_claim[..], &random].concat(), register::profile(&name, String::new(), &["metadata"], ""), vec![])
        } else {
            let named = cluster.name_nodes(old_id);
            let own = named.first().filter(|node| node.id == old_id).with_context(|| {
                format!("the member in {} is not part of the cluster: leave it out", directory.display())
            })?;
            (random.to_vec(), register::profile(&own.name, own.address.clone(), &["metadata"], ""), named)
        };
        let new_member =
            NodeRow { claim: claim.into(), profile, registered: now, release_since: now, ..NodeRow::default() };
        Ok(Self { cluster, keys, named, new_member })
    }

    pub(super) fn cluster(&self) -> &OldCluster {
        &self.cluster
    }

    pub(super) fn keys(&self) -> Arc<Keys> {
        Arc::clone(&self.keys)
    }

    pub(super) fn new_node(&self) -> NodeId {
        self.cluster.row.next_node
    }

    pub(super) fn named_nodes(&self) -> &[NamedNode] {
        &self.named
    }

    fn node(&self, id: NodeId, mut row: NodeRow) -> NodeRow {
        // The only unknown field is the number of the old command format.
        row.profile = NodeProfile { release: first_release(), unknown: Unknown::default(), ..row.profile };
        if row.profile.has_role("metadata") {
            row.state = NodeState::Removed;
        } else if let Some(named) = self.named.iter().find(|named| named.id == id) {
            row.profile.name.clone_from(&named.name);
        }
        row
    }

    fn map(&self, key: &[u8], mut row: MapRow) -> Result<MapRow> {
        if key == map_key(MapKind::Groups) {
            let mut map = OldClusterMap::decode(row.document).context("the cluster map does not have format 0")?;
            map.groups.iter_mut().for_each(|group| group.state = 0);
            row.document = map.encode();
        } else {
            let mut map = ShardMap::decode(row.document).context("the shard map does not have format 0")?;
            let members = vec![self.new_node()];
            map.shards.iter_mut().for_each(|shard| shard.members.clone_from(&members));
            row.epoch = row.epoch.next();
            row.document = ShardMap { epoch: row.epoch, root_members: members.clone(), hosts: members, ..map }.encode();
        }
        Ok(row)
    }

    /// Converts a configuration of a bucket. Fails if today's gateway could not read it, because the gateway would then
    /// close the bucket.
    fn bucket_document(&self, old: &dyn KvRead, key: &[u8], document: Bytes) -> Result<Bytes> {
        let (id, name) = key[KEY_HEAD_BYTES..].split_first_chunk().context("a bucket document lacks its bucket")?;
        let bucket = read::<BucketRow>(old, &bucket_key(BucketId(u64::from_be_bytes(*id))))?;
        let Some(bucket) = bucket else { return Ok(document) };
        let unchanged = |parsed: Result<(), S3Error>| parsed.map(|()| document.clone()).map_err(message_of);
        let converted = match name {
            b"policy" => bucket_policy(old, &bucket, &document),
            b"encryption" => self.default_encryption(&bucket, &document),
            b"cors" => unchanged(CorsConfiguration::parse(&document).map(drop)),
            b"object-lock" => unchanged(ObjectLockConfiguration::parse(&document).map(drop)),
            b"publicAccessBlock" => unchanged(parse_public_access_block(&document).map(drop)),
            b"requestPayment" => unchanged(RequestPayment::parse(&document).map(drop)),
            _ => Ok(document.clone()),
        };
        let name = String::from_utf8_lossy(name);
        converted.map_err(|error| refused(&format!("configuration ?{name} of bucket {}", bucket.name), &error))
    }

    /// Lets a default encryption go on with its KMS key. A bare name now means a key of the bucket's owner, and the
    /// account in an ARN counts.
    fn default_encryption(&self, bucket: &BucketRow, document: &Bytes) -> Result<Bytes> {
        let mut rule = BucketEncryption::parse(document).map_err(message_of)?;
        let Some(DefaultEncryption::Kms { key_id: Some(key_id), .. }) = &mut rule.default else {
            return Ok(document.clone());
        };
        let name = match key_id.strip_prefix("arn:").and_then(|arn| arn.rsplit_once(':')) {
            Some((_, local)) => local.strip_prefix("key/").or_else(|| local.strip_prefix("alias/")),
            None if bucket.owner == self.cluster.row.root_account => None,
            None => Some(key_id.strip_prefix("alias/").unwrap_or(key_id)),
        };
        let Some(name) = name else { return Ok(document.clone()) };
        *key_id = self.keys.arn(name);
        Ok(rule.to_xml().into())
    }

    fn identity_document(&self, key: Bytes, mut row: IdentityDocumentRow) -> Result<KvWrite> {
        let place = String::from_utf8_lossy(&key[KEY_HEAD_BYTES..]).into_owned();
        match place.splitn(3, '\0').collect::<Vec<_>>()[..] {
            [_, KMS_KEY_KIND, name] => {
                let mut kms_key: KmsKey = decode(&key, row.document)?;
                for version in &mut kms_key.versions {
                    version.wrapped = self.keys.rewrap_material(name, version)?;
                }
                // Every account could use every key, and may own objects that need this one.
                kms_key.shared_with.clone_from(&self.cluster.other_accounts);
                row.document = kms_key.to_value();
                let name = self.keys.document_name(name);
                Ok(put(identity_document_key(&self.cluster.row.root_account, KMS_KEY_KIND, &name), &row))
            }
            [account, POLICY_KIND, name] => match IdentityPolicy::parse(&row.document) {
                Ok(_) => Ok(put(key, &row)),
                Err(error) => Err(refused(&format!("policy {name} of account {account}"), &error.into())),
            },
            _ => Ok(put(key, &row)),
        }
    }
}

impl ShardRows for RootRows {
    fn convert(&mut self, old: &dyn KvRead, table: Table, (key, value): KvRow) -> Result<Vec<KvWrite>> {
        let write = match table {
            Table::Cluster => {
                let (next_node, cluster_key_id) = (self.new_node().next(), self.keys.cluster_key.id());
                put(key, &ClusterRow { next_node, cluster_key_id, ..self.cluster.row.clone() })
            }
            Table::Node => put(key.clone(), &self.node(NodeId(id_in(&key)?), decode(&key, value)?)),
            Table::Map => put(key.clone(), &self.map(&key, decode(&key, value)?)?),
            // Format 1 finds unfinished deletions by this row.
            Table::Bucket if decode::<BucketRow>(&key, value.clone())?.state == BucketState::Deleting => {
                let deletion = put(deleted_bucket_key(BucketId(id_in(&key)?)), &DeletedBucketRow::default());
                return Ok(vec![deletion, KvWrite::Put(key, value)]);
            }
            Table::BucketDocument => {
                let row: BucketDocumentRow = decode(&key, value)?;
                let document = self.bucket_document(old, &key, row.document.clone())?;
                put(key, &BucketDocumentRow { document, ..row })
            }
            Table::AccessKey => {
                let row: AccessKeyRow = decode(&key, value)?;
                let wrapped_secret = self.keys.rewrap_secret(&String::from_utf8_lossy(&key[KEY_HEAD_BYTES..]), &row)?;
                put(key, &AccessKeyRow { wrapped_secret, ..row })
            }
            Table::IdentityDocument => self.identity_document(key.clone(), decode(&key, value)?)?,
            _ => KvWrite::Put(key, value),
        };
        Ok(vec![write])
    }

    fn finish(self) -> Vec<KvWrite> {
        vec![put(node_key(self.new_node()), &self.new_member)]
    }
}

/// Stores a policy with the ids of the users that it names. Format 0 stored the text alone, and matched users by name.
fn bucket_policy(old: &dyn KvRead, bucket: &BucketRow, text: &[u8]) -> Result<Bytes> {
    let mut kept = KeptPolicy { text: str::from_utf8(text)?.to_owned(), users: Vec::new() };
    let policy = kept.compile(BucketRef { namespace: &bucket.namespace, name: &bucket.name })?;
    for principal in policy.named_principals() {
        if let NamedPrincipal::User { account, path_and_name, .. } = principal
            && let Some((arn, user_id)) = principal.user_arn().zip(user_id(old, *account, path_and_name)?)
        {
            kept.users.push(KeptUser { arn, user_id });
        }
    }
    Ok(kept.encode())
}

/// Returns the unique id of a user, unless the user was deleted.
fn user_id(old: &dyn KvRead, account: AccountId, path_and_name: &str) -> Result<Option<String>> {
    let alias = read::<AccountAliasRow>(old, &account_alias_key(AliasKind::Number, &account.to_string()))?;
    let Some((alias, (path, name))) = alias.zip(path_and_name.rsplit_once('/')) else { return Ok(None) };
    let user = read::<HolderRow>(old, &user_key(&alias.account, name))?;
    Ok(user.filter(|user| user.path.trim_end_matches('/') == path).map(|user| user.id))
}

/// Returns the id at the end of the key of a node or a bucket.
fn id_in(key: &[u8]) -> Result<u64> {
    Ok(u64::from_be_bytes(key[KEY_HEAD_BYTES..].try_into().context("a key of the root shard lacks its id")?))
}

fn message_of(error: S3Error) -> anyhow::Error {
    anyhow!("{}", error.message)
}

fn refused(document: &str, error: &anyhow::Error) -> anyhow::Error {
    anyhow!(
        "this release does not accept the {document} ({error:#}). Change or delete it with the old release, stop that \
         release cleanly, and try again"
    )
}
