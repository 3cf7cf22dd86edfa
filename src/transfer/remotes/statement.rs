//! Judges an answer by the statement of its operation. `operation.rs` has the statements.

use http::{HeaderMap, Method, Response, StatusCode};

use crate::bucket::unexpected;
use crate::error::{CallError, Meaning, Refusal};
use crate::head::header_text;
use crate::store_signs::StoreSigns;
use crate::xml::{Element, has_root};

/// How an operation is asked, and which answers have a known meaning.
pub(crate) struct Statement {
    pub(crate) method: Method,
    pub(crate) target: Target,
    pub(crate) success: Success,
    pub(crate) absence: Absence,
}

#[derive(Clone, Copy)]
pub(crate) enum Target {
    /// The bucket or the key.
    Plain,
    /// The same with a parameter such as `tagging`.
    SubResource(&'static str),
    /// A path outside of all buckets.
    Path(&'static str),
}

/// The one answer that means success.
#[derive(Clone, Copy)]
pub(crate) enum Success {
    /// 200. For a HEAD, and for a ZIP file, whose reader checks its sums.
    Status,
    /// 206, or 200 with a header that describes an object.
    Object,
    /// 200 without a body, and with an ETag or another header of a store. SeaweedFS gave a folder no ETag until 2026.
    Stored,
    /// 200 or 204 without a body.
    Empty,
    /// 204, or 200 without a body. [`Statement::needs_read`] says whether a read must confirm the 200.
    Deleted,
    /// 200 with a whole XML document that has one of these roots.
    Document(&'static [&'static str]),
    /// 200 with a whole XML document in which one of `children` has a value.
    Result { root: &'static str, children: &'static [&'static str] },
    /// 200 with one of these roots. A page has megabytes, so only its reader parses it, and refuses a cut one.
    Listing(&'static [&'static str]),
    /// 200 with a whole JSON object.
    Json,
}

/// The answers which say that something is not there.
#[derive(Clone, Copy)]
pub(crate) struct Absence {
    /// The key, the version or the upload does not exist.
    pub(crate) missing: &'static [Reply],
    /// The setting or the attribute is not set.
    pub(crate) unset: &'static [Reply],
    /// The server lacks the operation, or a header of the request.
    pub(crate) lacking: &'static [&'static [Reply]],
}

#[derive(Clone, Copy)]
pub(crate) enum Reply {
    /// A status with S3's error code. Vendors differ in the case of its letters.
    Code(u16, &'static str),
    /// 404 or 405 with `x-amz-delete-marker`.
    DeleteMarker,
    /// 200 with a whole listing of the bucket.
    Listing,
}

impl Absence {
    pub(crate) const NEVER: Self = Self { missing: &[], unset: &[], lacking: &[] };

    fn lacks_if(self, is_given: impl Fn(&Reply) -> bool) -> bool {
        self.lacking.iter().copied().flatten().any(is_given)
    }
}

impl Statement {
    /// Reads an error answer.
    pub(crate) fn refusal(&self, answer: &Response<String>) -> CallError {
        let refusal = Refusal::of(answer);
        let is_given = |reply: &Reply| match *reply {
            Reply::Code(status, code) => refusal.status == status && refusal.code.eq_ignore_ascii_case(code),
            Reply::DeleteMarker => matches!(refusal.status, 404 | 405) && refusal.is_delete_marker,
            Reply::Listing => false,
        };
        let meaning = if self.absence.missing.iter().any(is_given) {
            Meaning::Missing
        } else if self.absence.unset.iter().any(is_given) {
            Meaning::Unset
        } else if self.absence.lacks_if(is_given) {
            Meaning::Lacking
        } else {
            Meaning::Unknown
        };
        CallError::Refused(Refusal { meaning, ..refusal })
    }

    /// Checks an answer with a status of 2xx, before its body is read.
    pub(crate) fn check_head(&self, status: StatusCode, headers: &HeaderMap) -> Result<(), CallError> {
        let has = |name| header_text(headers, name).is_some();
        let fits = match (self.success, status.as_u16()) {
            (Success::Object, 206) | (Success::Empty | Success::Deleted, 204) => true,
            // Google drops the ETag of an object that it unpacks, and a folder of SeaweedFS has none.
            (Success::Object, 200) => has("etag") || has("last-modified") || has("x-goog-generation"),
            (_, status) => status == 200,
        };
        if fits { Ok(()) } else { Err(unconfirmed(status)) }
    }

    /// Checks an answer that has passed [`Self::check_head`], with its body.
    pub(crate) fn check_body(&self, answer: &Response<String>) -> Result<(), CallError> {
        let text = answer.body();
        let whole = || Element::parse(text);
        let (fits, wanted) = match self.success {
            Success::Status | Success::Object => return Ok(()),
            Success::Stored => {
                let has_etag = header_text(answer.headers(), "etag").is_some();
                (text.is_empty() && (has_etag || is_from_store(answer.headers())), "ETag")
            }
            Success::Empty | Success::Deleted => (text.is_empty(), "confirmation"),
            Success::Document(roots) => (whole().is_some_and(|found| roots.contains(&found.name.as_str())), roots[0]),
            Success::Result { root, children } => {
                let has_value = |found: &Element| children.iter().any(|child| found.value(child).is_some());
                (whole().is_some_and(|found| found.name == root && has_value(&found)), root)
            }
            Success::Listing(roots) => (roots.iter().any(|root| has_root(text, root)), "listing"),
            Success::Json => (serde_json::from_str::<serde_json::Map<_, _>>(text).is_ok(), "JSON object"),
        };
        if fits {
            Ok(())
        } else if has_root(text, "Error") {
            Err(self.refusal(answer))
        } else if self.absence.lacks_if(|reply| matches!(reply, Reply::Listing))
            && whole().is_some_and(|found| found.name == "ListBucketResult")
        {
            let message = "with a listing".to_owned();
            Err(CallError::Refused(Refusal { status: 200, message, meaning: Meaning::Lacking, ..Refusal::default() }))
        } else {
            Err(unexpected(wanted, text))
        }
    }

    /// Returns whether an answer that has passed both checks is a delete's 200 that a proxy may have made up.
    pub(crate) fn needs_read(&self, answer: &Response<String>) -> bool {
        matches!(self.success, Success::Deleted)
            && answer.status() == StatusCode::OK
            && !is_from_store(answer.headers())
    }
}

/// Returns whether an answer has a header that a proxy's own answer lacks.
fn is_from_store(headers: &HeaderMap) -> bool {
    header_text(headers, "x-amz-request-id").is_some() || !StoreSigns::of(headers).server.is_empty()
}

fn unconfirmed(status: StatusCode) -> CallError {
    CallError::Other(format!("the server answers {}, but not as S3 does: the outcome is unknown", status.as_u16()))
}

#[cfg(test)]
mod tests {
    use http::Response;

    use super::Statement;
    use crate::error::{CallError, Fault};
    use crate::operation::{Reading, RemoteSetting, Writing};

    const PAGE: &str = "<html><body>Sign in</body></html>";

    fn judge(statement: &Statement, status: u16, header: &str, body: &str) -> Result<(), CallError> {
        let answer = Response::builder().status(status).header(header, "true").body(body.to_owned()).unwrap();
        if !answer.status().is_success() {
            return Err(statement.refusal(&answer));
        }
        statement.check_head(answer.status(), answer.headers())?;
        statement.check_body(&answer)?;
        if statement.needs_read(&answer) { Err(CallError::Other("needs a read".to_owned())) } else { Ok(()) }
    }

    fn refusal(reading: Reading, status: u16, code: &str) -> CallError {
        judge(&reading.statement(), status, "date", &format!("<Error><Code>{code}</Code></Error>")).unwrap_err()
    }

    #[test]
    fn a_completion_needs_its_whole_result() {
        let complete = Writing::CompleteUpload.statement();
        let result = "<CompleteMultipartUploadResult><ETag>e</ETag></CompleteMultipartUploadResult>";
        judge(&complete, 200, "date", result).unwrap();
        for body in ["", "<?xml version=\"1.0\"?>", PAGE, &result[..50], "<CompleteMultipartUploadResult/>"] {
            assert_eq!(judge(&complete, 200, "etag", body).unwrap_err().fault(), Fault::Unavailable, "{body}");
        }
        let late = judge(&complete, 200, "date", "<Error><Code>InternalError</Code></Error>").unwrap_err();
        assert!(late.has_code("InternalError") && late.is_transient());
    }

    #[test]
    fn a_page_or_a_bare_200_confirms_no_write_delete_or_read() {
        let put = Writing::PutObject.statement();
        let delete = Writing::DeleteObject.statement();
        judge(&put, 200, "etag", "").unwrap();
        judge(&delete, 204, "date", "").unwrap();
        for statement in [&put, &delete, &Reading::GetObject.statement(), &Reading::ListObjects.statement()] {
            for (status, body) in [(200, ""), (200, PAGE), (202, "")] {
                assert_eq!(judge(statement, status, "date", body).unwrap_err().fault(), Fault::Unavailable);
            }
        }
        judge(&put, 200, "etag", PAGE).unwrap_err();
        judge(&Writing::PutRetention.statement(), 200, "date", PAGE).unwrap_err();
    }

    #[test]
    fn the_confirmations_of_known_servers_count() {
        let of_ceph_17 = "<CompleteMultipartUploadResult><Key>k</Key><ETag></ETag></CompleteMultipartUploadResult>";
        judge(&Writing::CompleteUpload.statement(), 200, "date", of_ceph_17).unwrap();
        for operation in [Writing::PutObject, Writing::DeleteObject, Writing::AbortUpload] {
            judge(&operation.statement(), 200, "x-amz-request-id", "").unwrap();
            judge(&operation.statement(), 200, "x-amz-request-id", PAGE).unwrap_err();
        }
    }

    #[test]
    fn only_the_servers_own_word_makes_an_object_missing() {
        for (status, code, expected) in [
            (404, "NoSuchKey", Fault::Missing),
            (404, "NoSuchBucket", Fault::Unavailable),
            (403, "InvalidAccessKeyId", Fault::Unavailable),
            (400, "ExpiredToken", Fault::Unavailable),
            (307, "TemporaryRedirect", Fault::Unavailable),
            (403, "InvalidObjectState", Fault::Refused),
            (400, "InvalidRequest", Fault::Refused),
            (412, "PreconditionFailed", Fault::Changed),
            (429, "", Fault::Throttled),
        ] {
            assert_eq!(refusal(Reading::GetObject, status, code).fault(), expected, "{code}");
        }
        let get = Reading::GetObject.statement();
        for status in [400, 403, 404] {
            assert_eq!(
                judge(&get, status, "date", "<html><hr>NoSuchKey</html>").unwrap_err().fault(),
                Fault::Unavailable
            );
        }
        assert_eq!(judge(&get, 405, "x-amz-delete-marker", "").unwrap_err().fault(), Fault::Missing);
        assert_eq!(refusal(Reading::ListObjects, 404, "NoSuchKey").fault(), Fault::Unavailable);
    }

    #[test]
    fn a_setting_is_absent_only_by_the_answers_that_it_names() {
        let is_absent = |error: CallError| error.is_unset() || error.is_not_implemented();
        let policy = Reading::Setting(RemoteSetting::Policy);
        let website = Reading::Setting(RemoteSetting::Website);
        for (reading, status, code, expected) in [
            (policy, 404, "NoSuchBucketPolicy", true),
            (policy, 501, "NotImplemented", true),
            (policy, 405, "MethodNotAllowed", false),
            (policy, 404, "NotFound", false),
            (policy, 404, "NoSuchWebsiteConfiguration", false),
            (policy, 501, "", false),
            (website, 405, "MethodNotAllowed", true),
            (Reading::GetRetention, 400, "InvalidRequest", true),
            (Reading::GetTags, 400, "InvalidRequest", false),
            (Reading::GetLegalHold, 405, "MethodNotAllowed", false),
        ] {
            assert_eq!(is_absent(refusal(reading, status, code)), expected, "{reading:?} {code}");
        }
        for reading in [policy, website] {
            let answer = |body| judge(&reading.statement(), 200, "date", body).unwrap_err();
            assert!(is_absent(answer("<ListBucketResult/>")));
            for body in ["", PAGE, "{\"Statement\": [", "<WebsiteConfiguration>", "<ListBucketResult>", "<Other/>"] {
                assert!(!is_absent(answer(body)), "{body}");
            }
        }
    }
}
