//! The table of S3's error codes, with their HTTP status and AWS's message. Each code also has an [`ErrorKind`], which
//! tells a caller how to react.

use cairn_types::{ErrorKind, HasKind};
use http::StatusCode;

use super::S3Error;

macro_rules! error_codes {
    // By default, `<Code>` contains the variant's name. Rust names cannot contain dots, so a code such as
    // `KMS.DisabledException` is spelled out after `as`.
    (@text $name:ident) => { stringify!($name) };
    (@text $name:ident $text:literal) => { $text };
    ($($name:ident $(as $text:literal)? $status:literal $message:literal;)+) => {
        /// An error code of S3. It decides the text of `<Code>`, the HTTP status and the default message.
        #[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
        pub enum S3ErrorCode {
            $(#[doc = concat!("HTTP ", stringify!($status), ": ", $message)] $name,)+
        }

        impl S3ErrorCode {
            pub const ALL: &[Self] = &[$(Self::$name,)+];

            /// Returns the text of `<Code>`.
            pub fn as_str(self) -> &'static str {
                match self {
                    $(Self::$name => error_codes!(@text $name $($text)?),)+
                }
            }

            pub fn status(self) -> StatusCode {
                let number: u16 = match self {
                    $(Self::$name => $status,)+
                };
                StatusCode::from_u16(number).expect("the table holds valid HTTP statuses")
            }

            /// Returns AWS's general message for this code. An [`S3Error`](super::S3Error) may have a more specific
            /// one.
            pub fn message(self) -> &'static str {
                match self {
                    $(Self::$name => $message,)+
                }
            }
        }
    };
}

error_codes! {
    // `NotModified` is not in AWS's list of error codes. It is the response to `If-None-Match` and `If-Modified-Since`
    // for an unchanged object.
    NotModified 304 "Not Modified";

    AccessControlListNotSupported 400 "The bucket does not allow ACLs";
    AccessDenied 403 "Access Denied";
    AccessForbidden 403 "CORSResponse: This CORS request is not allowed.";
    AnnotationLimitExceeded 400 "The object has as many annotations as it may have.";
    AnnotationNameTooLong 400 "The annotation name is too long.";
    ArchiveRestoreFileStale 409 "The object is not restored.";
    ArchiveRestoreNotFinished 409 "The restore of the object is not finished.";
    AuthorizationHeaderMalformed 400 "The authorization header you provided is invalid.";
    AuthorizationQueryParametersError 400 "Error parsing the X-Amz-Credential parameter.";
    BadDigest 400 "The Content-MD5 you specified did not match what we received.";
    BadRequest 400 "Bad Request";
    BucketAlreadyExists 409 "The requested bucket name is not available. The bucket namespace is shared by all users of the system. Please select a different name and try again.";
    BucketAlreadyOwnedByYou 409 "Your previous request to create the named bucket succeeded and you already own it.";
    BucketNotEmpty 409 "The bucket you tried to delete is not empty";
    ConditionalRequestConflict 409 "The conditional request cannot succeed due to a conflicting operation against this resource.";
    CredentialsNotSupported 400 "This request does not support credentials.";
    DeleteConflict 409 "The entity cannot be deleted while it has subordinate entities.";
    EntityAlreadyExists 409 "The entity exists already.";
    EntityTooLarge 400 "Your proposed upload exceeds the maximum allowed size";
    EntityTooSmall 400 "Your proposed upload is smaller than the minimum allowed size";
    ExpiredToken 400 "The provided token has expired.";
    IdempotencyParameterMismatch 400 "The request uses the same client token as an earlier one with other parameters.";
    IllegalVersioningConfigurationException 400 "The Versioning element must be specified";
    IncompleteBody 400 "You did not provide the number of bytes specified by the Content-Length HTTP header";
    InternalError 500 "We encountered an internal error. Please try again.";
    InvalidAccessKeyId 403 "The AWS Access Key Id you provided does not exist in our records.";
    InvalidAnnotationName 400 "The annotation name is not valid.";
    InvalidArgument 400 "Invalid Argument";
    InvalidBucketAclWithObjectOwnership 400 "Bucket cannot have ACLs set with ObjectOwnership's BucketOwnerEnforced setting";
    InvalidBucketOwnerAWSAccountID 400 "The value of the expected bucket owner parameter must be an AWS account ID";
    InvalidBucketName 400 "The specified bucket is not valid.";
    InvalidBucketState 409 "The request is not valid for the current state of the bucket.";
    InvalidChunkSizeError 400 "Only the last chunk is allowed to have a size less than 8192 bytes";
    InvalidDigest 400 "The Content-MD5 you specified was invalid.";
    InvalidEncryptionAlgorithmError 400 "The encryption request you specified is not valid. The valid value is AES256.";
    InvalidIdentityToken 400 "The web identity token that was passed could not be validated.";
    InvalidLocationConstraint 400 "The specified location-constraint is not valid";
    InvalidObjectState 403 "The operation is not valid for the object's storage class";
    InvalidPart 400 "One or more of the specified parts could not be found.  The part may not have been uploaded, or the specified entity tag may not match the part's entity tag.";
    InvalidPartNumber 416 "The requested partnumber is not satisfiable";
    InvalidPartOrder 400 "The list of parts was not in ascending order. Parts must be ordered by part number.";
    InvalidPolicyDocument 400 "Invalid Policy: Invalid JSON.";
    InvalidRange 416 "The requested range is not satisfiable";
    InvalidRedirectLocation 400 "The website redirect location must have a prefix of 'http://' or 'https://' or '/'.";
    InvalidRequest 400 "Invalid Request";
    InvalidRetentionPeriod 400 "The retention period must be a positive integer value.";
    InvalidSegment 409 "A segment of the large object is missing or has changed.";
    InvalidStorageClass 400 "The storage class you specified is not valid";
    InvalidTag 400 "The tag provided was not a valid tag. This error can occur if the tag did not pass input validation.";
    InvalidTargetBucketForLogging 400 "The target bucket for logging does not exist";
    InvalidToken 400 "The provided token is malformed or otherwise invalid.";
    InvalidURI 400 "Couldn't parse the specified URI.";
    InvalidWriteOffset 400 "The write offset value that you specified does not match the current object size.";
    KmsDisabledException as "KMS.DisabledException" 400 "The request was rejected because the specified key is disabled.";
    KmsInvalidStateException as "KMS.KMSInvalidStateException" 400 "The request was rejected because the state of the specified key is not valid for this request.";
    KmsNotFoundException as "KMS.NotFoundException" 400 "The request was rejected because the specified key does not exist.";
    KeyTooLongError 400 "Your key is too long";
    MalformedACLError 400 "The XML you provided was not well-formed or did not validate against our published schema";
    MalformedPOSTRequest 400 "The body of your POST request is not well-formed multipart/form-data.";
    MalformedPolicy 400 "Policies must be valid JSON and the first byte must be '{'";
    MalformedTrailerError 400 "The request contained trailing data that was not well-formed or did not conform to our published schema.";
    MalformedXML 400 "The XML you provided was not well-formed or did not validate against our published schema";
    MaxMessageLengthExceeded 400 "Your request was too big.";
    MaxPostPreDataLengthExceededError 400 "Your POST request fields preceding the upload file were too large.";
    MetadataConfigurationNotFound 404 "The metadata configuration was not found";
    MetadataTooLarge 400 "Your metadata headers exceed the maximum allowed metadata size";
    MethodNotAllowed 405 "The specified method is not allowed against this resource.";
    MisdirectedRequest 421 "This cluster has sent the request to another store, and that store's address leads here.";
    MissingContentLength 411 "You must provide the Content-Length HTTP header.";
    MissingRequestBodyError 400 "Request Body is empty";
    MissingSecurityHeader 400 "Your request was missing a required header.";
    NoSuchAnnotation 404 "The specified annotation does not exist.";
    NoSuchBucket 404 "The specified bucket does not exist";
    NoSuchBucketPolicy 404 "The bucket policy does not exist";
    NoSuchCORSConfiguration 404 "The CORS configuration does not exist";
    NoSuchConfiguration 404 "The specified configuration does not exist.";
    ConcurrentModification 409 "The entity was changed by another request at the same time.";
    ExpiredTokenException 400 "The web identity token that was passed is expired.";
    IDPCommunicationError 400 "The identity provider could not be reached.";
    IDPRejectedClaim 403 "The claims of the identity provider were rejected.";
    LimitExceeded 409 "The request would exceed a limit of the account.";
    MalformedPolicyDocument 400 "The policy document is malformed.";
    PackedPolicyTooLarge 400 "The session policies and session tags do not fit into a token.";
    ValidationError 400 "A parameter of the request is not valid.";
    NoSuchEntity 404 "The specified entity does not exist.";
    NoSuchKey 404 "The specified key does not exist.";
    NoSuchLifecycleConfiguration 404 "The lifecycle configuration does not exist";
    NoSuchObjectLockConfiguration 404 "The specified object does not have a ObjectLock configuration";
    NoSuchPart 404 "The specified multipart upload part does not exist.";
    NoSuchPublicAccessBlockConfiguration 404 "The public access block configuration was not found";
    NoSuchTagSet 404 "The TagSet does not exist";
    NoSuchUpload 404 "The specified upload does not exist. The upload ID may be invalid, or the upload may have been aborted or completed.";
    NoSuchVersion 404 "The specified version does not exist.";
    NoSuchWebsiteConfiguration 404 "The specified bucket does not have a website configuration";
    NotImplemented 501 "A header you provided implies functionality that is not implemented";
    ObjectLockConfigurationNotFoundError 404 "Object Lock configuration does not exist for this bucket";
    OperationAborted 409 "A conflicting conditional operation is currently in progress against this resource. Please try again.";
    OwnershipControlsNotFoundError 404 "The bucket ownership controls were not found";
    PreconditionFailed 412 "At least one of the pre-conditions you specified did not hold";
    QuotaExceeded 403 "The request would exceed a quota.";
    ReplicationConfigurationNotFoundError 404 "The replication configuration was not found";
    RequestHeaderSectionTooLarge 400 "Your request header section exceeds the maximum allowed request header section size.";
    RequestTimeTooSkewed 403 "The difference between the request time and the current time is too large.";
    RequestTimeout 400 "Your socket connection to the server was not read from or written to within the timeout period. Idle connections will be closed.";
    RestoreAlreadyInProgress 409 "Object restore is already in progress";
    ServerSideEncryptionConfigurationNotFoundError 404 "The server side encryption configuration was not found";
    ServiceUnavailable 503 "Service is unable to handle request.";
    SignatureDoesNotMatch 403 "The request signature we calculated does not match the signature you provided. Check your key and signing method.";
    SlowDown 503 "Please reduce your request rate.";
    TooManyBuckets 400 "You have attempted to create more buckets than allowed";
    TooManyConfigurations 400 "The bucket has reached its limit of 1,000 configurations.";
    TooManyParts 400 "The number of parts exceeds the maximum of 10000.";
    UnexpectedContent 400 "This request does not support content";
    UnresolvableGrantByEmailAddress 400 "The e-mail address you provided does not match any account on record.";
    UnsupportedMediaType 415 "The media type of the request is not supported.";
    XAmzContentSHA256Mismatch 400 "The provided 'x-amz-content-sha256' header does not match what was computed.";

    // The codes of OSS and its features.
    AccessKeyIdAndSecurityTokenNotMatch 403 "The security token belongs to another access key.";
    BadReplicationLocation 400 "The location of the destination is not valid.";
    BucketReplicationAlreadyExist 400 "The bucket is already replicated to this destination.";
    CallbackFailed 203 "The object is stored, but its callback has failed.";
    FieldItemTooLong 400 "A field of the form is too long.";
    FileAlreadyExists 409 "The object exists, and the request forbids overwriting it.";
    FileImmutable 409 "The object is locked.";
    Found 302 "The origin of the mirror rule redirects to another location.";
    InvalidObjectName 400 "A new key must have 1 to 1,023 bytes, and must not begin with a slash or a backslash.";
    InvalidSecurityToken 403 "The security token is not valid.";
    InvalidTargetBucket 400 "The destination bucket is not valid.";
    InvalidTargetLocation 400 "The destination bucket is not in the named location.";
    InvalidTargetType 400 "The target of the symlink is another symlink.";
    MirrorFailed 424 "The object could not be fetched from the origin.";
    MissingArgument 400 "The request lacks a required argument.";
    NoSuchInventory 404 "The inventory does not exist.";
    NoSuchLifecycle 404 "The bucket has no lifecycle rules.";
    NoSuchRegion 404 "The region is neither this one nor a linked one.";
    NoSuchObjectWormConfiguration 404 "The bucket has no ObjectWorm configuration.";
    NoSuchReplicationConfiguration 404 "The bucket has no replication rules.";
    NoSuchReplicationRule 404 "The replication rule does not exist.";
    NoSuchServerSideEncryptionRule 404 "The bucket has no default encryption.";
    NoSuchStyle 404 "The style does not exist.";
    NoSuchTransferAccelerationConfiguration 404 "The bucket has no transfer acceleration.";
    NotExpressible 409 "The setting cannot be written in this dialect. Read it in the dialect that set it.";
    NotSymlink 400 "The object is not a symlink.";
    ObjectNotAppendable 409 "The object cannot be appended to.";
    OperationNotSupported 400 "The operation is not supported for this object.";
    PositionNotEqualToLength 409 "The position is not the size of the object.";
    SecurityTokenExpired 403 "The security token has expired.";
    SymlinkTargetNotExist 404 "The target of the symlink does not exist.";
    TooManyReplicationRules 400 "The bucket has too many replication rules.";

    // Only SelectObjectContent has these codes.
    AmbiguousFieldName 400 "The name fits several columns.";
    CSVParsingError 400 "The object is not valid CSV.";
    CastFailed 400 "A value cannot be converted.";
    EvaluatorInvalidArguments 400 "A function or an operator has an invalid argument.";
    ExpressionTooLong 400 "The SQL expression is too long.";
    InvalidCompressionFormat 400 "CompressionType must be NONE, GZIP or BZIP2.";
    InvalidExpressionType 400 "ExpressionType must be SQL.";
    InvalidFileHeaderInfo 400 "FileHeaderInfo must be NONE, IGNORE or USE.";
    InvalidJsonType 400 "The Type of JSON must be DOCUMENT or LINES.";
    InvalidQuoteFields 400 "QuoteFields must be ALWAYS or ASNEEDED.";
    InvalidRequestParameter 400 "A setting of the query is invalid.";
    InvalidTextEncoding 400 "The object is not written in UTF-8.";
    JSONParsingError 400 "The object is not valid JSON.";
    LikeInvalidInputs 400 "The pattern of LIKE is invalid.";
    MissingHeaders 400 "The query names a column that the file lacks.";
    MissingRequiredParameter 400 "The request lacks a required element.";
    ObjectSerializationConflict 400 "InputSerialization and OutputSerialization must each name one format.";
    OverMaxRecordSize 400 "A record is too large.";
    ParquetParsingError 400 "The object is not valid Parquet.";
    ParquetUnsupportedCompressionCodec 400 "The compression of a Parquet column is not supported.";
    UnsupportedFunction 400 "The function is unknown.";
    UnsupportedScanRangeInput 400 "ScanRange needs Parquet, or uncompressed JSON LINES, or uncompressed CSV without AllowQuotedRecordDelimiter.";
    UnsupportedSyntax 400 "The SQL expression is invalid.";

    // Only OSS's SelectObject has these codes.
    DecompressFailure 400 "The object cannot be decompressed.";
    InvalidCommentCharacter 400 "CommentCharacter must be one character in Base64.";
    InvalidCsvLine 400 "A record of the object is not valid.";
    InvalidInputFieldDelimiter 400 "The FieldDelimiter of the input must be one character in Base64.";
    InvalidInputQuote 400 "QuoteCharacter must be one ASCII character in Base64.";
    InvalidInputRecordDelimiter 400 "The RecordDelimiter of the input must be one or two characters in Base64.";
    InvalidJsonData 400 "The object is not valid JSON.";
    InvalidMaxSkippedRecordsAllowed 400 "MaxSkippedRecordsAllowed must be a whole number.";
    InvalidOSSSelectParameters 400 "The settings of the query contradict each other.";
    InvalidOutputFieldDelimiter 400 "The FieldDelimiter of the output must be one character in Base64.";
    InvalidOutputRecordDelimiter 400 "The RecordDelimiter of the output must be one or two characters in Base64.";
    InvalidSelectRange as "InvalidRange" 400 "Range must be line-range=FIRST-LAST or split-range=FIRST-LAST. LAST may be left out.";
    InvalidSqlParameter 400 "Expression must be a query in Base64.";
    JsonNodeExceedsMaxSize 400 "A value of the object is too large.";
    SqlInvalidColumnName 400 "The query names a column that the file lacks.";
    SqlInvalidKeepAllColumnsWithAggregation 400 "KeepAllColumns does not work with an aggregate.";
    SqlInvalidKeepAllColumnsWithDuplicateColumn 400 "KeepAllColumns does not work with a repeated column.";
    SqlInvalidLikeOperand 400 "The pattern of LIKE is invalid.";
    SqlInvalidLimitValue 400 "LIMIT must be at least 1.";
    SqlSyntaxError 400 "The SQL expression is invalid.";
    UnsupportedCompressionFormat 400 "CompressionType must be None or GZIP.";
}

impl From<ErrorKind> for S3ErrorCode {
    /// Returns a generic code for the kind of error. This is a fallback: operations return specific codes where they
    /// can.
    fn from(kind: ErrorKind) -> Self {
        match kind {
            ErrorKind::Invalid => Self::InvalidRequest,
            ErrorKind::Denied => Self::AccessDenied,
            ErrorKind::NotFound => Self::NoSuchKey,
            ErrorKind::Conflict => Self::OperationAborted,
            // An outcome is unknown if its answer did not come in time, usually because of slow disks or overload.
            ErrorKind::Busy | ErrorKind::Unknown => Self::SlowDown,
            ErrorKind::Unavailable => Self::ServiceUnavailable,
            ErrorKind::Corrupt | ErrorKind::Bug => Self::InternalError,
        }
    }
}

impl From<ErrorKind> for S3Error {
    fn from(kind: ErrorKind) -> Self {
        Self::new(kind.into())
    }
}

impl HasKind for S3Error {
    fn kind(&self) -> ErrorKind {
        match self.code {
            S3ErrorCode::SlowDown => ErrorKind::Busy,
            S3ErrorCode::ServiceUnavailable => ErrorKind::Unavailable,
            S3ErrorCode::InternalError => ErrorKind::Unknown,
            code => match code.status().as_u16() {
                403 => ErrorKind::Denied,
                404 => ErrorKind::NotFound,
                304 | 409 | 412 => ErrorKind::Conflict,
                _ => ErrorKind::Invalid,
            },
        }
    }
}

#[cfg(test)]
mod tests {

    use cairn_types::{ErrorKind, HasKind};

    use super::{S3Error, S3ErrorCode};

    #[test]
    fn every_code_has_an_error_status_and_a_message() {
        for code in S3ErrorCode::ALL {
            let status = code.status().as_u16();
            assert!(matches!(status, 203 | 302 | 304 | 400..=503), "{code:?}");
            assert!(!code.message().is_empty(), "{code:?}");
            // Rust names cannot contain dots, so the `KMS.` prefix is written as `Kms`.
            // OSS's SelectObject has its own `InvalidRange`, with another status.
            let name = format!("{code:?}").replace("InvalidSelectRange", "InvalidRange");
            assert_eq!(name, code.as_str().replace("KMS.KMS", "KMS.").replace("KMS.", "Kms"));
        }
    }

    #[test]
    fn statuses_are_those_of_s3() {
        for (code, status) in [
            (S3ErrorCode::NoSuchKey, 404),
            (S3ErrorCode::AccessDenied, 403),
            (S3ErrorCode::NotImplemented, 501),
            (S3ErrorCode::SlowDown, 503),
            (S3ErrorCode::ServiceUnavailable, 503),
            (S3ErrorCode::InternalError, 500),
            (S3ErrorCode::InvalidRange, 416),
            (S3ErrorCode::InvalidPartNumber, 416),
            (S3ErrorCode::MissingContentLength, 411),
            (S3ErrorCode::PreconditionFailed, 412),
            (S3ErrorCode::MethodNotAllowed, 405),
            (S3ErrorCode::BucketNotEmpty, 409),
        ] {
            assert_eq!(code.status().as_u16(), status, "{code:?}");
        }
    }

    #[test]
    fn each_kind_has_its_code() {
        for (kind, code) in [
            (ErrorKind::Invalid, S3ErrorCode::InvalidRequest),
            (ErrorKind::Denied, S3ErrorCode::AccessDenied),
            (ErrorKind::NotFound, S3ErrorCode::NoSuchKey),
            (ErrorKind::Conflict, S3ErrorCode::OperationAborted),
            (ErrorKind::Busy, S3ErrorCode::SlowDown),
            (ErrorKind::Unavailable, S3ErrorCode::ServiceUnavailable),
            (ErrorKind::Unknown, S3ErrorCode::SlowDown),
            (ErrorKind::Corrupt, S3ErrorCode::InternalError),
            (ErrorKind::Bug, S3ErrorCode::InternalError),
        ] {
            let error = S3Error::from(kind);
            assert_eq!(error.code, code, "{kind:?}");
            assert_eq!(error.kind().is_retriable(), code.status().is_server_error(), "{kind:?}");
        }
    }
}
