//! Requests to `/v1/ACCOUNT`.

use cairn_dialects::{Answer, Refusal};
use cairn_s3::operation::{DescribeAccount, UpdateAccount};
use http::{Method, StatusCode};

use crate::format::Format;
use crate::listing::{self, Listed};
use crate::metadata::{ACCOUNT, Changes};
use crate::request::Request;
use crate::route::method_not_allowed;
use crate::times::timestamp;

pub(crate) async fn serve(request: &Request<'_>) -> Result<Answer, Refusal> {
    match *request.method() {
        Method::GET => describe(request, listing::answer(request, Listed::Containers).await?).await,
        Method::HEAD => describe(request, listing::without_entries(Format::of(request)?)).await,
        Method::POST => update(request).await,
        _ => Err(method_not_allowed(request.method(), "GET, HEAD, POST, OPTIONS")),
    }
}

/// Adds the account's counts and metadata to `answer`.
async fn describe(request: &Request<'_>, mut answer: Answer) -> Result<Answer, Refusal> {
    let account = request.session.run_unrouted(DescribeAccount).await?;
    answer
        .set("x-account-container-count", account.buckets.to_string())
        .set("x-account-object-count", account.contents.objects.to_string())
        .set("x-account-bytes-used", account.contents.bytes.to_string())
        .set("x-timestamp", timestamp(account.created));
    ACCOUNT.write(&mut answer, &account.metadata, &account.temp_url_keys);
    Ok(answer)
}

async fn update(request: &Request<'_>) -> Result<Answer, Refusal> {
    let Changes { metadata, temp_url_keys } = ACCOUNT.changes(request.headers())?;
    request.session.run_unrouted(UpdateAccount { metadata, temp_url_keys, ..UpdateAccount::default() }).await?;
    Ok(Answer::empty(StatusCode::NO_CONTENT))
}
