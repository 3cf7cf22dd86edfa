//! Initialises the cluster with its metadata nodes, a root account and the root access key.

use bytes::Bytes;
use cairn_catalog::command::InitCluster;
use cairn_catalog::rows::{AccessKeyRow, AccessKeyState, AccountRow};
use cairn_metadata::{Founder, MetadataClient, NewCluster, create_cluster};
use cairn_model::{ClusterKey, SecretOwner};
use cairn_runtime::sim::SimNode;
use cairn_runtime::{Context, Entropy, Instant};
use cairn_s3::auth::SecretKey;
use cairn_types::{AccountId, CanonicalId, ClusterId, RegionNumber};

use super::{METADATA_PORT, metadata_id, registration};

/// Key pair of the root account.
pub(crate) const ACCESS_KEY: &str = "AKIASIMULATEDCLUSTER";
pub(crate) const SECRET_KEY: &str = "a simulated secret, forty characters long";
pub(crate) const REGION: &str = "us-east-1";

/// Holds the cluster key, with which gateways encrypt and decrypt the secret keys of accounts.
pub(crate) struct Secrets {
    key: String,
}

impl Secrets {
    pub(crate) fn generate(entropy: &Entropy) -> Self {
        Self { key: ClusterKey::generate(entropy).as_str().to_owned() }
    }

    pub(crate) fn cluster_key(&self, entropy: Entropy) -> ClusterKey {
        ClusterKey::parse(&self.key, entropy).expect("it was generated")
    }
}

/// Forms a new cluster from metadata nodes that are running but not yet initialised.
pub(super) async fn found(
    client: &MetadataClient,
    metadata: &[SimNode],
    data_shards: u32,
    secrets: &Secrets,
    deadline: Instant,
) {
    let founder = |(index, host): (usize, &SimNode)| Founder {
        node: metadata_id(index),
        profile: registration::profile(host, METADATA_PORT, "metadata"),
        claim: Bytes::from(host.name().to_owned()),
    };
    let new = NewCluster {
        init: init(&Context::current(), secrets, CanonicalId { digits: "c0ffee00".repeat(8) }),
        founders: metadata.iter().enumerate().map(founder).collect(),
        data_shards,
    };
    create_cluster(client, new, deadline).await.expect("waiting nodes make a cluster");
}

pub(crate) fn init(context: &Context, secrets: &Secrets, root_account: CanonicalId) -> InitCluster {
    let now = context.clock.wall();
    let account = AccountRow {
        account: AccountId { number: 123_456_789_012 },
        name: "root".to_owned(),
        administrator: true,
        created: now,
        ..AccountRow::default()
    };
    let key = secrets.cluster_key(context.entropy.clone());
    let access_key = AccessKeyRow {
        account: root_account.clone(),
        wrapped_secret: key
            .wrap(SecretOwner::of_account(ACCESS_KEY, &root_account), &SecretKey::new(SECRET_KEY.to_owned())),
        state: AccessKeyState::Active,
        created: now,
        ..AccessKeyRow::default()
    };
    InitCluster {
        cluster: ClusterId(context.entropy.bytes()),
        region: RegionNumber(1),
        region_name: REGION.to_owned(),
        root_account,
        account,
        access_key_id: ACCESS_KEY.to_owned(),
        access_key,
        ..InitCluster::default()
    }
}
