//! Requests to `/v1/ACCOUNT/CONTAINER`.

use cairn_dialects::{Answer, Call, Refusal, Sender, Session};
use cairn_policy::Action;
use cairn_s3::configuration::VersioningStatus;
use cairn_s3::header::format_http_date;
use cairn_s3::operation::{
    CreateBucket, DeleteBucket, DescribeBucket, DescribeBucketOutput, Metadata, NewCompartment, PublicAccess,
    PutBucketConfiguration, UpdateBucket,
};
use cairn_s3::{S3Error, S3ErrorCode};
use cairn_types::{BucketName, UnixMillis};
use http::{Method, StatusCode};

use crate::container_acl::ReadAcl;
use crate::format::Format;
use crate::listing::{self, Listed};
use crate::metadata::{CONTAINER, Changes};
use crate::request::{Request, is_true};
use crate::route::method_not_allowed;
use crate::times::timestamp;

/// The name of the only storage policy. Clients repeat it when they create a container for segments.
pub(crate) const STORAGE_POLICY: &str = "default";

pub(crate) async fn serve(request: &Request<'_>, name: &BucketName) -> Result<Answer, Refusal> {
    match *request.method() {
        Method::GET => list(request, name).await,
        Method::HEAD => {
            let mut answer = listing::without_entries(Format::of(request)?);
            describe(&mut answer, request.session.run_unrouted(DescribeBucket { bucket: name.clone() }).await?);
            Ok(answer)
        }
        Method::PUT => create(request, name).await,
        Method::POST => {
            let update = Update::parse(request, name)?;
            if matches!(request.session.sender, Sender::Anonymous) {
                return Err(S3ErrorCode::AccessDenied.into());
            }
            if update.is_empty() {
                request.session.run_unrouted(DescribeBucket { bucket: name.clone() }).await?;
            }
            update.apply(&request.session).await?;
            Ok(Answer::empty(StatusCode::NO_CONTENT))
        }
        Method::DELETE => {
            delete(&request.session, name).await?;
            Ok(Answer::empty(StatusCode::NO_CONTENT))
        }
        _ => Err(method_not_allowed(request.method(), "GET, HEAD, PUT, POST, DELETE, OPTIONS")),
    }
}

pub(crate) async fn delete(session: &Session<'_>, name: &BucketName) -> Result<(), S3Error> {
    session.run::<DeleteBucket>(Call::on_bucket(Method::DELETE, name)).await.map(drop)
}

async fn list(request: &Request<'_>, name: &BucketName) -> Result<Answer, Refusal> {
    let listed = if request.query.has("versions") { Listed::Versions(name) } else { Listed::Objects(name) };
    let mut answer = listing::answer(request, listed).await?;
    match request.session.run_unrouted(DescribeBucket { bucket: name.clone() }).await {
        Ok(bucket) => describe(&mut answer, bucket),
        // A caller who may list only a prefix does not learn the totals.
        Err(error) if error.code == S3ErrorCode::AccessDenied => {}
        Err(error) => return Err(error.into()),
    }
    Ok(answer)
}

fn describe(answer: &mut Answer, bucket: DescribeBucketOutput) {
    answer
        .set("x-container-object-count", bucket.contents.objects.to_string())
        .set("x-container-bytes-used", bucket.contents.bytes.to_string())
        .set("x-storage-policy", STORAGE_POLICY)
        .set("x-timestamp", timestamp(bucket.created))
        .set("last-modified", format_http_date(UnixMillis(bucket.created.0.next_multiple_of(1_000))));
    CONTAINER.write(answer, &bucket.metadata.unwrap_or_default(), &bucket.temp_url_keys);
    if let Some((access, referers)) = bucket.public_access.zip(bucket.referers)
        && let Some(acl) = (ReadAcl { access, referers }).header()
    {
        answer.set("x-container-read", acl);
    }
    if let Some(status) = bucket.versioning.flatten() {
        answer.set("x-versions-enabled", if status == VersioningStatus::Enabled { "True" } else { "False" });
    }
}

async fn create(request: &Request<'_>, name: &BucketName) -> Result<Answer, Refusal> {
    if request.header("x-storage-policy")?.is_some_and(|policy| !policy.eq_ignore_ascii_case(STORAGE_POLICY)) {
        return Err(Refusal::bad_request(format!("The only storage policy is \"{STORAGE_POLICY}\".")));
    }
    let update = Update::parse(request, name)?;
    update.settings.metadata.apply_to(&Metadata::new())?;
    let created = request.session.run_with(Call::on_bucket(Method::PUT, name), |create: &mut CreateBucket| {
        create.compartment = NewCompartment::DefaultForSwift;
        create.only_if_missing = true;
    });
    let status = match created.await {
        Ok(_) => StatusCode::CREATED,
        Err(error) if error.code == S3ErrorCode::BucketAlreadyOwnedByYou => StatusCode::ACCEPTED,
        Err(error) => return Err(error.into()),
    };
    update.apply(&request.session).await?;
    Ok(Answer::empty(status))
}

/// The changes in the headers of a PUT or POST.
struct Update {
    settings: UpdateBucket,
    has_versions: Option<bool>,
}

impl Update {
    fn parse(request: &Request<'_>, name: &BucketName) -> Result<Self, Refusal> {
        let headers = request.headers();
        let Changes { metadata, temp_url_keys } = CONTAINER.changes(headers)?;
        let mut settings = UpdateBucket { bucket: name.clone(), metadata, temp_url_keys, ..UpdateBucket::default() };
        if headers.contains_key("x-container-read") || headers.contains_key("x-remove-container-read") {
            let acl = ReadAcl::parse(request.header("x-container-read")?.unwrap_or_default())?;
            settings.public_access = Some(acl.access);
            settings.referers = Some(acl.referers);
        }
        Ok(Self { settings, has_versions: request.header("x-versions-enabled")?.map(is_true) })
    }

    fn has_settings(&self) -> bool {
        self.settings != UpdateBucket { bucket: self.settings.bucket.clone(), ..UpdateBucket::default() }
    }

    fn is_empty(&self) -> bool {
        !self.has_settings() && self.has_versions.is_none()
    }

    /// Turns versioning on first, and off last. So a request that fails halfway has not made the bucket less safe.
    async fn apply(mut self, session: &Session<'_>) -> Result<(), S3Error> {
        let bucket = self.settings.bucket.clone();
        if self.settings.public_access == Some(PublicAccess::Private) && !is_public(session, &bucket).await? {
            // These rules guard the bucket's presigned URLs, and Swift does not show them.
            self.settings.referers = None;
        }
        let has_versions = self.has_versions;
        match has_versions {
            Some(true) => set_versioning(session, &bucket, "Enabled").await?,
            Some(false) => drop(session.authorise(&bucket, Action::PutBucketVersioning).await?),
            None => {}
        }
        if self.has_settings() {
            session.run_unrouted(self.settings).await?;
        }
        if has_versions == Some(false) { set_versioning(session, &bucket, "Suspended").await } else { Ok(()) }
    }
}

/// Returns `false` also if the caller may not know.
async fn is_public(session: &Session<'_>, bucket: &BucketName) -> Result<bool, S3Error> {
    match session.run_unrouted(DescribeBucket { bucket: bucket.clone() }).await {
        Ok(found) => Ok(found.public_access.is_some_and(|access| access != PublicAccess::Private)),
        Err(error) if error.code == S3ErrorCode::AccessDenied => Ok(false),
        Err(error) => Err(error),
    }
}

async fn set_versioning(session: &Session<'_>, bucket: &BucketName, status: &str) -> Result<(), S3Error> {
    let document = format!("<VersioningConfiguration><Status>{status}</Status></VersioningConfiguration>");
    let call = Call::on_bucket(Method::PUT, bucket).parameter("versioning", "").with_document(document);
    session.run::<PutBucketConfiguration>(call).await.map(drop)
}
