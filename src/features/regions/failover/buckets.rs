//! Paired buckets: two buckets, one in each region. A *move* (a planned handover, or a takeover after a loss) changes
//! which of the two is the *writer*, the one that takes client writes. To *settle* a bucket means to write the last
//! move and any running handover into the bucket's configuration.
//!
//! Each bucket of a pair names the other in its [`WriterDocument`]. An index in the root shard lists the pairs of a
//! link. An index entry is written before the bucket's document and removed after it, so the index misses no pair.
//! A deleted bucket leaves its entry behind, until a later pairing removes it. A bucket that is being deleted
//! stays paired, because its deletion is cancelled if it has objects.
//!
//! A bucket has at most one partner in a linked region. Two partners would have no link to each other. So they could
//! not agree, and both could take over and become writers.

use std::sync::Arc;

use bytes::Bytes;
use cairn_catalog::command::{SetBucketDocument, VersionCheck};
use cairn_catalog::format::PROCESS_SETTINGS_FORMAT;
use cairn_catalog::query::RegionDocument;
use cairn_catalog::reply::Refusal;
use cairn_catalog::rows::BucketAddress;
use cairn_metadata::{MetadataError, record_configuration, set_bucket_document};
use cairn_model::Model;
use cairn_replication::homes::{Homes, Partner, WRITER_DOCUMENT, WriterDocument};
use cairn_replication::limits::RULE_PREFIXES_MAX;
use cairn_replication::site::LocalBucket;
use cairn_types::KEY_BYTES_MAX;
use cairn_types::record::{Record, record};

use super::calls::{HomeCall, NewPair, PairAddress};
use super::configuration::BucketImage;
use super::{HomeError, PeerRegion, run_all, run_each};
use crate::limits::{PAIRS_CHECKED_PER_PAIRING, SETTLE_CALL_MAX};
use crate::pairs::places::bucket_after_deletion;
use crate::pairs::rules::{RuleOptions, add_return_rule, may_pair};

/// The regions that take client writes to a replicated bucket.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Writers {
    /// Both regions take writes, but only this region's writes are replicated. After the first handover or takeover,
    /// only one region takes writes. `deletes` says whether deletes by version id are replicated.
    OneWay { deletes: bool },
    /// Only this region takes writes.
    OneWriter,
    /// Both regions take writes, and a handover or takeover does not change that.
    Both,
}

/// The region whose administrator asked to begin or end a pair.
#[derive(Clone, Copy, PartialEq, Eq)]
enum AskedBy {
    ThisRegion,
    OtherRegion,
}

record! {
    pub struct Paired {
        1 => pub is_paired: bool,
    }
}

record! {
    pub struct Settled {
        1 => pub is_settled: bool,
    }
}

/// A bucket of this region with the entry for its partner.
pub(crate) struct PairedBucket {
    pub(crate) bucket: Arc<LocalBucket>,
    pub(crate) partner: Partner,
}

/// Records the writer of a bucket in both regions. If the pair already has a single writer, that writer stays. So
/// repeating `replication enable` after a failover moves nothing. With one-way replication, the two buckets stay
/// unpaired if either already has another partner. `prefixes` are those of the bucket's new rule.
pub(crate) async fn pair_bucket(
    model: &Model,
    here: &BucketAddress,
    there: &BucketAddress,
    writers: Writers,
    prefixes: &[String],
) -> Result<(), HomeError> {
    let peer = PeerRegion::new(model, there.cluster);
    let homes = peer.exchange_moves().await?;
    if homes.handover.is_some() {
        return Err(HomeError::Refused("a handover is running: try again when it has ended".to_owned()));
    }
    let bucket = peer.existing_bucket(here).await?;
    let known = writer_of(&bucket)?.partner(there).filter(|known| known.is_exclusive).cloned();
    let partner = (writers != Writers::Both).then(|| {
        let (writer, is_exclusive) = (homes.claim(here.cluster), writers == Writers::OneWriter);
        let returns_removals = writers == Writers::OneWay { deletes: true };
        known.unwrap_or_else(|| Partner {
            bucket: there.clone(),
            writer,
            is_exclusive,
            returns_removals,
            ..Partner::default()
        })
    });
    let partner = partner.map(|partner| Partner { prefixes: prefixes.to_vec(), ..partner });
    let partner = peer.as_only_partner(&bucket, partner).await?;
    let is_copy = homes.home_of(&bucket.row.owner) == Some(there.cluster);
    let configuration = BucketImage::of(&bucket.row.settings, &bucket.documents);
    if let Some(guard) = configuration.guard_of_format_3()
        && homes.home_of(&bucket.row.owner).is_some()
        && homes.peer_format < PROCESS_SETTINGS_FORMAT
    {
        return Err(HomeError::Refused(format!(
            "bucket '{}' uses {guard}. Upgrade the receiving region, and run `cairn cluster upgrade finish` there",
            here.name
        )));
    }
    let new = NewPair {
        address: PairAddress::new(there, here),
        partner: partner.clone().map(|partner| Partner { bucket: here.clone(), ..partner }),
        configuration: is_copy.then_some(configuration),
        ..NewPair::default()
    };
    let Paired { is_paired, .. } = peer.call(HomeCall::Pair(new)).await?;
    peer.set_partner(&PairAddress::new(here, there), partner.filter(|_| is_paired), AskedBy::ThisRegion).await
}

/// Ends a pair: the bucket takes client writes again. The other bucket also takes them again, if its region can be
/// reached. Returns `false` if that region had to be told, and has not confirmed it.
pub(crate) async fn unpair_bucket(
    model: &Model,
    here: &BucketAddress,
    there: &BucketAddress,
) -> Result<bool, HomeError> {
    let peer = PeerRegion::new(model, there.cluster);
    let Some(bucket) = model.replication().bucket(here).await? else { return Ok(true) };
    if writer_of(&bucket)?.partner(there).is_none() {
        return Ok(true);
    }
    let end = NewPair { address: PairAddress::new(there, here), ..NewPair::default() };
    let told = model.context().clock.within(SETTLE_CALL_MAX, peer.call::<Paired>(HomeCall::Pair(end))).await;
    let is_told = matches!(told, Ok(Ok(_)));
    if !is_told {
        let bucket = here.name.as_str();
        tracing::warn!(bucket, "the other region was not told that replication has ended; disable it there as well");
    }
    peer.set_partner(&PairAddress::new(here, there), None, AskedBy::ThisRegion).await?;
    Ok(is_told)
}

impl PairAddress {
    fn new(here: &BucketAddress, there: &BucketAddress) -> Self {
        Self { here: here.clone(), there: there.clone(), ..Self::default() }
    }

    /// Returns the name of the pair's entry in the index.
    fn entry_name(&self) -> String {
        let Self { here, there, .. } = self;
        format!("pairs/{}/{}:{}/{}:{}", there.cluster, here.namespace, here.name, there.namespace, there.name)
    }
}

fn address_in(entry: &RegionDocument) -> Result<PairAddress, HomeError> {
    let decoded = PairAddress::decode(entry.row.document.clone());
    decoded.map_err(|_| HomeError::Unreadable("the index of paired buckets".to_owned()))
}

impl PairedBucket {
    /// Returns a name by which the pairs of a link are sorted.
    pub(super) fn sort_key(&self) -> String {
        PairAddress::new(&self.bucket.address, &self.partner.bucket).entry_name()
    }
}

impl PeerRegion {
    /// Returns the pairs of this link, sorted by [`PairedBucket::sort_key`].
    pub(crate) async fn pairs(&self) -> Result<Vec<PairedBucket>, HomeError> {
        let addresses = self.index().await?;
        let found = run_all(addresses.iter().map(|address| self.find_pair(address)).collect()).await?;
        Ok(found.into_iter().flatten().collect())
    }

    /// Brings the documents of all paired buckets in line with the stored state of the link. When this returns, every
    /// shard refuses the writes that were authorised under an older document.
    pub(crate) async fn settle_buckets(&self) -> Result<(), HomeError> {
        let before = self.homes().await?;
        if !before.is_unsettled {
            return Ok(());
        }
        let addresses = self.index().await?;
        run_each(addresses.iter().map(|address| self.settle_bucket(address)).collect()).await?;
        self.remove_url_keys_of_copies(&before).await?;
        let note = |homes: &mut Homes| {
            if homes.last_move == before.last_move && homes.handover == before.handover {
                homes.is_unsettled = false;
            }
            Ok(())
        };
        self.change_homes(note).await.map(drop)
    }

    /// Asks the other region to settle its buckets, and returns whether it has finished.
    pub(crate) async fn ask_to_settle(&self) -> Result<bool, HomeError> {
        Ok(self.call::<Settled>(HomeCall::Settle).await?.is_settled)
    }

    /// Settles buckets, and stops after the time `SETTLE_CALL_MAX`. The replicator also settles buckets in the
    /// background, and has no time limit.
    pub(super) async fn settle_for_a_while(&self) -> Result<Settled, HomeError> {
        self.model.context().clock.within(SETTLE_CALL_MAX, self.settle_buckets()).await.unwrap_or(Ok(()))?;
        Ok(Settled { is_settled: !self.homes().await?.is_unsettled, ..Settled::default() })
    }

    /// Pairs a bucket of this region with the caller's, if the bucket's administrator has agreed.
    pub(super) async fn receive_pair(&self, new: NewPair) -> Result<Paired, HomeError> {
        let NewPair { address, partner, configuration, .. } = new;
        let (ends, homes) = (self.ends(), self.homes().await?);
        let names_others = partner.as_ref().is_some_and(|partner| {
            let writer = &partner.writer;
            partner.prefixes.len() > RULE_PREFIXES_MAX
                || partner.prefixes.iter().any(|prefix| prefix.len() > KEY_BYTES_MAX)
                || partner.bucket != address.there
                || !ends.contains(writer.region)
                || writer.term > homes.last_move.term
        });
        if address.here.cluster != ends.here || address.there.cluster != ends.peer || names_others {
            return Err(HomeError::Refused(
                "the pair of buckets does not belong to this link between regions".to_owned(),
            ));
        }
        let Some(bucket) = bucket_after_deletion(&self.model, &address.here).await? else {
            return Ok(Paired::default());
        };
        let is_accepted = may_pair(&bucket, &address.there);
        if !is_accepted && (partner.is_some() || configuration.is_some()) {
            return Err(not_accepted(&bucket));
        }
        if let Some(configuration) = configuration.filter(|_| homes.home_of(&bucket.row.owner) == Some(ends.here)) {
            self.fill_blank_configuration(&bucket, &address.there, &configuration).await?;
        }
        // If this bucket already replicates to the caller's, two one-way rules point in opposite directions. Both
        // regions are then writers, so the buckets are not paired.
        let partner = partner.filter(|partner| partner.is_exclusive || bucket.route_to(&address.there).is_none());
        let partner = self.as_only_partner(&bucket, partner).await?;
        let is_paired = partner.is_some();
        self.set_partner(&address, partner, AskedBy::OtherRegion).await?;
        Ok(Paired { is_paired, ..Paired::default() })
    }

    /// Returns `partner` if `bucket` has no other partner. Otherwise fails if `partner` is exclusive (the pair would
    /// have only one writer), and returns `None` if it is not.
    async fn as_only_partner(
        &self,
        bucket: &LocalBucket,
        partner: Option<Partner>,
    ) -> Result<Option<Partner>, HomeError> {
        match partner {
            Some(partner) if self.has_other_partner(bucket, &partner.bucket).await? => {
                if partner.is_exclusive {
                    Err(second_partner(bucket))
                } else {
                    Ok(None)
                }
            }
            partner => Ok(partner),
        }
    }

    /// Returns whether `bucket` has a partner other than `there`. A partner in a removed region does not count.
    async fn has_other_partner(&self, bucket: &LocalBucket, there: &BucketAddress) -> Result<bool, HomeError> {
        for other in writer_of(bucket)?.partners.iter().filter(|other| other.bucket != *there) {
            if self.model.replication().regions.find(other.bucket.cluster).await?.is_some() {
                return Ok(true);
            }
        }
        Ok(false)
    }

    async fn index(&self) -> Result<Vec<PairAddress>, HomeError> {
        self.index_entries().await?.iter().map(address_in).collect()
    }

    async fn index_entries(&self) -> Result<Vec<RegionDocument>, HomeError> {
        let prefix = format!("pairs/{}/", self.cluster);
        Ok(self.model.metadata().region_documents(&prefix, self.deadline()).await?)
    }

    async fn find_pair(&self, address: &PairAddress) -> Result<Option<PairedBucket>, HomeError> {
        let Some(bucket) = self.model.replication().bucket(&address.here).await? else { return Ok(None) };
        let partner = writer_of(&bucket)?.partner(&address.there).cloned();
        Ok(partner.map(|partner| PairedBucket { bucket, partner }))
    }

    pub(super) async fn existing_bucket(&self, address: &BucketAddress) -> Result<Arc<LocalBucket>, HomeError> {
        let found = bucket_after_deletion(&self.model, address).await?;
        found.ok_or_else(|| HomeError::Refused(format!("there is no bucket '{}'", address.name)))
    }

    async fn set_partner(
        &self,
        address: &PairAddress,
        mut partner: Option<Partner>,
        asked_by: AskedBy,
    ) -> Result<(), HomeError> {
        if let Some(partner) = partner.as_mut().filter(|partner| !partner.prefixes.is_empty())
            && !self.model.replication().has_second_copy_format().await?
        {
            partner.prefixes.clear();
        }
        let (session, name) = (self.model.objects().session(), address.entry_name());
        let any = || VersionCheck::Any;
        let is_paired = partner.is_some();
        if is_paired {
            session.put_region_document(&name, any(), address.encode(), self.deadline()).await?;
        }
        loop {
            let bucket = self.existing_bucket(&address.here).await?;
            // `replication disable` may have run after the caller's check. It then removed the rule, but found no pair
            // to end. So check again, with the configuration version that the change is based on.
            if is_paired && asked_by == AskedBy::OtherRegion && !may_pair(&bucket, &address.there) {
                return Err(not_accepted(&bucket));
            }
            if self.store_partner(&bucket, &address.there, partner.clone()).await? {
                break;
            }
        }
        if is_paired {
            // A move may have happened after the caller built `partner`. The settling for that move may have missed
            // this new pair, so settle it now.
            self.settle_bucket(address).await?;
            if let Err(error) = self.forget_deleted_buckets().await {
                tracing::debug!(%error, "the pairs of deleted buckets stay in the index until the next pairing");
            }
            return Ok(());
        }
        self.remove_from_index(address).await
    }

    /// Checks a few random entries of the index, and removes those whose bucket is gone.
    async fn forget_deleted_buckets(&self) -> Result<(), HomeError> {
        let mut entries = self.index_entries().await?;
        for _ in 0..PAIRS_CHECKED_PER_PAIRING.min(entries.len()) {
            let entry = entries.swap_remove(self.model.context().entropy.below(entries.len() as u64) as usize);
            if self.model.replication().bucket(&address_in(&entry)?.here).await?.is_some() {
                continue;
            }
            // If a new bucket of that name is paired meanwhile, its entry has another version, and stays.
            let unchanged = VersionCheck::Is(entry.row.version);
            match self.model.objects().session().delete_region_document(&entry.name, unchanged, self.deadline()).await {
                Ok(()) | Err(MetadataError::Refused(Refusal::NoSuchEntity | Refusal::VersionDiffers(_))) => {}
                Err(error) => return Err(error.into()),
            }
        }
        Ok(())
    }

    async fn remove_from_index(&self, address: &PairAddress) -> Result<(), HomeError> {
        let (session, any) = (self.model.objects().session(), VersionCheck::Any);
        match session.delete_region_document(&address.entry_name(), any, self.deadline()).await {
            Ok(()) | Err(MetadataError::Refused(Refusal::NoSuchEntity)) => Ok(()),
            Err(error) => Err(error.into()),
        }
    }

    async fn settle_bucket(&self, address: &PairAddress) -> Result<(), HomeError> {
        loop {
            // Read the bucket before the link's state. If another task settles the bucket from a newer state meanwhile,
            // the bucket's configuration version changes, and our outdated change is refused.
            let Some(bucket) = bucket_after_deletion(&self.model, &address.here).await? else { return Ok(()) };
            let Some(partner) = writer_of(&bucket)?.partner(&address.there).cloned() else { return Ok(()) };
            let here = address.here.cluster;
            let settled = partner.settled(&self.homes().await?, here);
            let opens = settled.writer.region == here && partner.writer.region != here;
            if opens {
                let (prefixes, deletes) = (settled.prefixes.clone(), settled.returns_removals);
                let options = RuleOptions { prefixes, deletes, ..RuleOptions::default() };
                let added = add_return_rule(&self.model, &address.here, &address.there, &options).await;
                let name = &address.here.name;
                let has_rule = added.map_err(|error| {
                    HomeError::Refused(format!(
                        "cannot add a replication rule for the way back to bucket '{name}': {error}"
                    ))
                })?;
                if !has_rule {
                    // Keep the buckets paired even without a rule: the other region still treats them as a pair, and
                    // may have versions to deliver.
                    let (bucket, region) = (name.as_str(), self.cluster.to_string());
                    tracing::warn!(
                        bucket,
                        region,
                        "the bucket takes the writes now, but has no rule that replicates them to the other region"
                    );
                }
            }
            // Read the link's state again after storing. Example: we see a handover and decide to stop the bucket's
            // writes. The handover ends before we store that change. Nobody has changed the bucket, so its
            // configuration version is the same, and our outdated change is accepted.
            // The next pass of the loop allows writes again.
            if self.store_partner(&bucket, &address.there, Some(settled.clone())).await?
                && settled.settled(&self.homes().await?, here) == settled
            {
                return Ok(());
            }
        }
    }

    /// Changes one entry of a bucket's [`WriterDocument`]. Returns `false` if `bucket` is outdated.
    async fn store_partner(
        &self,
        bucket: &LocalBucket,
        there: &BucketAddress,
        partner: Option<Partner>,
    ) -> Result<bool, HomeError> {
        let session = self.model.objects().session();
        let before = writer_of(bucket)?;
        let mut writer = before.clone();
        if partner.is_some() && before.partner(there).is_none() {
            // An administrator may have revoked the source after the caller checked it. A revocation first removes the
            // accepted source and then ends the pair, so check the source again here.
            if bucket.sources().find(there).is_none() {
                return Err(HomeError::Refused(format!("bucket '{}' no longer accepts this source", bucket.row.name)));
            }
            if self.has_other_partner(bucket, there).await? {
                return Err(second_partner(bucket));
            }
            // Any remaining partners are in removed regions. Drop them, or they would count again if such a region is
            // linked again.
            writer.partners.clear();
        }
        writer.set_partner(there, partner);
        if writer == before {
            // An earlier attempt may have ended before every shard knew the document.
            record_configuration(session, bucket.view.id, self.deadline()).await?;
            return Ok(true);
        }
        let change = SetBucketDocument {
            bucket: bucket.view.id,
            expected: bucket.row.config_version,
            sub_resource: WRITER_DOCUMENT.to_owned(),
            document: (!writer.partners.is_empty()).then(|| writer.encode()),
            ..SetBucketDocument::default()
        };
        match set_bucket_document(session, change, self.deadline()).await {
            Ok(_) => Ok(true),
            Err(MetadataError::Refused(Refusal::ConfigurationChanged(_) | Refusal::BucketBusy)) => Ok(false),
            Err(error) => Err(error.into()),
        }
    }
}

fn not_accepted(bucket: &LocalBucket) -> HomeError {
    HomeError::Refused(format!(
        "bucket '{}' does not accept this source: run `cairn admin replication accept` in its region",
        bucket.address.name
    ))
}

fn second_partner(bucket: &LocalBucket) -> HomeError {
    HomeError::Refused(format!(
        "bucket '{}' can fail over to only one other bucket, and has one already: see `cairn admin region homes`",
        bucket.row.name
    ))
}

fn writer_of(bucket: &LocalBucket) -> Result<WriterDocument, HomeError> {
    let document = bucket.document(WRITER_DOCUMENT).cloned().unwrap_or_else(Bytes::new);
    WriterDocument::decode(document)
        .map_err(|_| HomeError::Unreadable(format!("the writer of bucket '{}'", bucket.row.name)))
}
