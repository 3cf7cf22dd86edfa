//! Some steps of `cairn admin replication enable` and `verify` must run in the other region. This file sends and
//! answers those calls. They go over the link between the regions, to the service named `admin`.
//!
//! Every call and answer on the link consists of a short *head* and a streamed *body*. Here the call's head is a
//! [`Request`] in JSON. The answer's head is empty. The answer's body is any number of spaces, followed by a `Result`
//! in JSON. The spaces show the caller that a slow request is still being worked on.
//!
//! # Invariants
//! A request names two buckets. The first is in the called region. The second is always looked up in the calling
//! region. So a region cannot act for a third region.

use async_trait::async_trait;
use bytes::Bytes;
use cairn_model::Model;
use cairn_model::admin::AdminError;
use cairn_replication::compare::{ComparisonOptions, Progress};
use cairn_replication::link::{LinkBody, LinkError, LinkService, empty_body};
use cairn_replication::regions::Region;
use cairn_runtime::select::{Either, select};
use cairn_types::ClusterId;
use futures::{FutureExt, StreamExt, TryStreamExt, stream};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::enable::{self, Preparation};
use super::{coverage, verify};
use crate::limits::{PEER_ANSWER_BYTES_MAX, PEER_SIGN_OF_LIFE_PERIOD};
use crate::pairs::places::{Pair, bucket_text, parse_address};
use crate::pairs::rules::RuleOptions;

/// The name of the service.
pub(crate) const SERVICE: &str = "admin";

#[derive(Serialize, Deserialize)]
struct Request {
    /// The bucket in the region that is called.
    bucket: String,
    /// The bucket in the region that calls.
    caller: String,
    task: Task,
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Task {
    /// Make the bucket ready to receive replicas. The answer says whether the bucket was created.
    Prepare(Preparation),
    /// Add a rule that replicates the bucket to the caller's bucket. The answer is `null`.
    AddRule(RuleOptions),
    /// Do one step of comparing the bucket with its replicas in the caller's bucket. The answer is the new progress, or
    /// `null` if the bucket has no rule for the caller's bucket.
    Compare { options: ComparisonOptions, progress: Box<Progress> },
    /// The answer is the canonical id of the bucket's owner if that account is *carried* (also exists in the calling
    /// region). Otherwise the answer is `null`.
    CarriedOwner,
    /// The answer says whether the bucket replicates to the caller's bucket.
    HasRule,
    /// The answer is the number of blobs that the bucket's cluster cannot read now. It is `null` if that number is
    /// unknown, or if the bucket does not accept the caller's bucket as a source.
    UnreadableBlobs,
}

impl Task {
    /// Returns whether the task changes the called region, and so needs a permit.
    fn is_change(&self) -> bool {
        match self {
            Self::Prepare(_) | Self::AddRule(_) => true,
            // Only a deep repair replaces bodies there. Any other repair sends versions here.
            Self::Compare { options, .. } => options.repair && options.deep,
            Self::CarriedOwner | Self::HasRule | Self::UnreadableBlobs => false,
        }
    }
}

/// Asks the cluster that holds the bucket `pair.there` to perform `task` on that bucket.
pub(super) async fn ask<T: DeserializeOwned>(model: &Model, pair: Pair<'_>, task: Task) -> Result<T, AdminError> {
    let replication = model.replication();
    let answer = if pair.there.cluster == replication.cluster {
        perform(model, Pair { here: pair.there, there: pair.here }, task).await?
    } else {
        if task.is_change() {
            replication.sites.permit_change(pair.there.cluster).await?;
        }
        let request = Request { bucket: bucket_text(pair.there), caller: bucket_text(pair.here), task };
        let call = replication.link.call(pair.there.cluster, SERVICE, to_json(&request), empty_body());
        let (_, body) = call.await.map_err(AdminError::Link)?;
        let answer: Result<serde_json::Value, String> =
            serde_json::from_slice(&read_answer(body).await.map_err(AdminError::Link)?).map_err(not_understood)?;
        let printable = |text: String| text.replace(char::is_control, " ");
        answer.map_err(|text| AdminError::Refused(format!("the other region answers: {}", printable(text))))?
    };
    serde_json::from_value(answer).map_err(not_understood)
}

async fn read_answer(mut body: LinkBody) -> Result<Vec<u8>, LinkError> {
    let mut answer = Vec::new();
    while let Some(piece) = body.try_next().await? {
        if answer.len() + piece.len() > PEER_ANSWER_BYTES_MAX {
            return Err(LinkError::Service("the other region's answer is too long".to_owned()));
        }
        answer.extend_from_slice(&piece);
    }
    Ok(answer)
}

fn not_understood(error: serde_json::Error) -> AdminError {
    let text = format!("its answer cannot be read (line {}, column {})", error.line(), error.column());
    AdminError::Link(LinkError::IncompatibleRelease(text))
}

/// Answers the calls that a linked region makes when its administrator runs a `replication` command.
pub(crate) struct PeerService(Model);

impl PeerService {
    pub(crate) fn new(model: Model) -> Self {
        Self(model)
    }
}

#[async_trait]
impl LinkService for PeerService {
    async fn serve(&self, from: &Region, head: Bytes, _: LinkBody) -> Result<(Bytes, LinkBody), LinkError> {
        let request: Request = serde_json::from_slice(&head)
            .map_err(|_| LinkError::Service("this release does not understand the request".to_owned()))?;
        let (model, caller) = (self.0.clone(), from.cluster);
        let clock = model.context().clock.clone();
        let work = async move { answer(&model, caller, request).await.map_err(|error| error.to_string()) }.boxed();
        let body = stream::unfold(Some(work), move |work| {
            let clock = clock.clone();
            async move {
                let mut work = work?;
                Some(match select(&mut work, clock.sleep(PEER_SIGN_OF_LIFE_PERIOD)).await {
                    Either::Left(result) => (Ok(to_json(&result)), None),
                    Either::Right(()) => (Ok(Bytes::from_static(b" ")), Some(work)),
                })
            }
        });
        Ok((Bytes::new(), body.boxed()))
    }
}

async fn answer(model: &Model, caller: ClusterId, request: Request) -> Result<serde_json::Value, AdminError> {
    let here = parse_address(model.replication().cluster, &request.bucket)?;
    let there = parse_address(caller, &request.caller)?;
    perform(model, Pair { here: &here, there: &there }, request.task).await
}

async fn perform(model: &Model, pair: Pair<'_>, task: Task) -> Result<serde_json::Value, AdminError> {
    let answer = match task {
        Task::Prepare(preparation) => serde_json::to_value(enable::prepare(model, pair, &preparation).await?),
        Task::AddRule(options) => serde_json::to_value(enable::add_asked_rule(model, pair, &options).await?),
        Task::CarriedOwner => serde_json::to_value(coverage::carried_owner(model, pair).await?),
        Task::HasRule => serde_json::to_value(coverage::has_rule(model, pair).await?),
        Task::UnreadableBlobs => serde_json::to_value(coverage::unreadable_blobs(model, pair).await?),
        Task::Compare { options, progress } => {
            serde_json::to_value(verify::step(model, pair, verify::Asker::OtherRegion, options, *progress).await?)
        }
    };
    Ok(answer.expect("strings and numbers always serialise to JSON"))
}

fn to_json(value: &impl Serialize) -> Bytes {
    serde_json::to_vec(value).expect("strings and numbers always serialise to JSON").into()
}
