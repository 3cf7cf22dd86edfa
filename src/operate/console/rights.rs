//! Tells the page what its visitor may do, and which buckets the visitor can use. The gateway decides.

use std::sync::Arc;

use cairn_gateway::{BucketUse, Forecast, Need, VisibleBucket};
use cairn_policy::Action;
use serde::Deserialize;
use serde_json::{Value, json};

use crate::json::{self, Answer, Failure, answer};
use crate::limits::NEEDS_MAX;
use crate::routes::{Call, Called};
use crate::session::Session;

#[derive(Deserialize)]
struct Asked {
    action: String,
    bucket: Option<String>,
    key: Option<String>,
    prefix: Option<String>,
    resource: Option<String>,
}

/// Answers a list of needs with a list of booleans. `false` means that the request would be denied.
pub(crate) async fn forecast(call: Called) -> Answer {
    let mut forecast = begin(&call).await?;
    let needs = json::read::<Vec<Asked>>(&call).await?;
    if needs.len() > NEEDS_MAX {
        return Err(Failure::invalid(&format!("Ask for at most {NEEDS_MAX} rights at once.")));
    }
    let mut answers = Vec::new();
    for Asked { action, bucket, key, prefix, resource } in &needs {
        let need = Need {
            action: Action::parse(action).ok_or_else(|| Failure::invalid(&format!("No action is named {action}.")))?,
            bucket: bucket.as_deref(),
            key: key.as_deref(),
            prefix: prefix.as_deref(),
            resource: resource.as_deref(),
        };
        answers.push(forecast.may(need).await?);
    }
    Ok(answer(&json!(answers)))
}

pub(crate) async fn list_buckets(call: Called) -> Answer {
    let found = begin(&call).await?.visible_buckets().await?;
    let buckets: Vec<_> = found.buckets.iter().map(describe).collect();
    Ok(answer(&json!({"buckets": buckets, "is_complete": found.is_complete, "has_all": found.has_all})))
}

async fn begin(call: &Call) -> Result<Forecast, Failure> {
    let session = Session::by_proof(call).await?;
    Ok(call.visit.forecast(Arc::clone(&session.identity), call.head.clone()))
}

fn describe(bucket: &VisibleBucket) -> Value {
    let usable = match bucket.usable {
        BucketUse::List => "list",
        BucketUse::Upload => "upload",
        BucketUse::Read => "read",
        BucketUse::Nothing => "nothing",
    };
    let created = bucket.created.map(|time| time.to_string());
    json!({"name": bucket.name, "created": created, "use": usable, "prefixes": bucket.prefixes})
}
