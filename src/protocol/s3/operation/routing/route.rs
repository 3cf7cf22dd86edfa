//! Describes which requests belong to an operation.

use http::Method;

use crate::dialect::{Dialect, State};
use crate::error::{S3Error, S3ErrorCode};
use crate::operation::arguments::{BucketConfiguration, RequestParameters};

/// The method, the sub-resource and the query parameters of an operation. For example, the route of `UploadPart` is
/// `S3Route::PUT.sub_resource("uploadId").parameters(&["partNumber"])`.
#[derive(Clone, Copy)]
pub struct S3Route {
    method: &'static Method,
    sub_resource: SubResource,
    marker: Marker,
    /// `None` if both dialects have the operation.
    dialect: Option<Dialect>,
    parameters: &'static [&'static str],
    /// The route for requests of OSS, if that dialect has another one.
    in_oss: Option<&'static Self>,
}

/// The query parameter that selects an operation: `acl` in `GET /b?acl`.
#[derive(Clone, Copy)]
enum SubResource {
    None,
    Named(&'static str),
    /// The operation may have this sub-resource or none.
    Optional(&'static str),
    /// A parameter that names a kind of bucket configuration, such as `cors`. The function says which kinds match.
    Configuration(fn(BucketConfiguration) -> bool),
}

/// Distinguishes operations with the same method and sub-resource. For example, the header `x-amz-copy-source` makes a
/// PUT a `CopyObject` instead of a `PutObject`.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Marker {
    None,
    Header(&'static str),
    Parameter(&'static str),
    /// The parameter has one of these values.
    Value(&'static str, &'static [&'static str]),
    ContentType(&'static str),
    /// No request has this marker.
    Never,
}

/// The parts of a request that are compared with routes.
#[derive(Clone, Copy)]
pub(super) struct RouteRequest<'a> {
    pub(super) method: &'a Method,
    pub(super) sub_resource: Option<&'a str>,
    pub(super) parameters: RequestParameters<'a>,
}

impl S3Route {
    pub(crate) const GET: Self = Self::new(&Method::GET);
    pub(crate) const HEAD: Self = Self::new(&Method::HEAD);
    pub(crate) const PUT: Self = Self::new(&Method::PUT);
    pub(crate) const POST: Self = Self::new(&Method::POST);
    pub(crate) const DELETE: Self = Self::new(&Method::DELETE);
    pub(crate) const OPTIONS: Self = Self::new(&Method::OPTIONS);
    /// Matches no request. Only the APIs of Swift and OCI use such an operation, and they build it themselves.
    pub(crate) const NEVER: Self = Self { marker: Marker::Never, ..Self::new(&Method::TRACE) };

    const fn new(method: &'static Method) -> Self {
        Self {
            method,
            sub_resource: SubResource::None,
            marker: Marker::None,
            dialect: None,
            parameters: &[],
            in_oss: None,
        }
    }

    /// Requires a sub-resource. The name must be listed in `names.rs`, or for OSS in `dialect/names.rs`.
    pub(crate) const fn sub_resource(self, name: &'static str) -> Self {
        Self { sub_resource: SubResource::Named(name), ..self }
    }

    pub(crate) const fn optional_sub_resource(self, name: &'static str) -> Self {
        Self { sub_resource: SubResource::Optional(name), ..self }
    }

    /// Requires a sub-resource that names a bucket configuration, such as `?cors`. `accepts` decides which kinds of
    /// configuration match.
    pub(crate) const fn configuration(self, accepts: fn(BucketConfiguration) -> bool) -> Self {
        Self { sub_resource: SubResource::Configuration(accepts), ..self }
    }

    /// Keeps the operation from the other dialect.
    pub(crate) const fn only(self, dialect: Dialect) -> Self {
        Self { dialect: Some(dialect), ..self }
    }

    /// Gives the operation another route in OSS.
    pub(crate) const fn in_oss(self, route: &'static Self) -> Self {
        Self { in_oss: Some(route), ..self }
    }

    /// Returns the route that applies to the request's dialect.
    #[inline]
    pub(super) fn of(&self, request: RouteRequest<'_>) -> &Self {
        self.in_oss.filter(|_| request.parameters.dialect() == Dialect::Oss).unwrap_or(self)
    }

    pub(crate) const fn if_value(self, name: &'static str, values: &'static [&'static str]) -> Self {
        Self { marker: Marker::Value(name, values), ..self }
    }

    pub(crate) const fn if_header(self, name: &'static str) -> Self {
        Self { marker: Marker::Header(name), ..self }
    }

    pub(crate) const fn if_parameter(self, name: &'static str) -> Self {
        Self { marker: Marker::Parameter(name), ..self }
    }

    pub(crate) const fn if_content_type(self, media_type: &'static str) -> Self {
        Self { marker: Marker::ContentType(media_type), ..self }
    }

    /// Lists the query parameters that a PUT, POST or DELETE may have besides its sub-resource. Reads need no list,
    /// because they ignore the parameters of other operations.
    pub(crate) const fn parameters(self, names: &'static [&'static str]) -> Self {
        Self { parameters: names, ..self }
    }

    #[inline]
    pub(super) fn matches(&self, request: RouteRequest<'_>) -> bool {
        self.method == request.method
            && self.dialect.is_none_or(|only| only == request.parameters.dialect())
            && self.sub_resource.matches(request.sub_resource)
            && self.marker.is_in(request.parameters)
    }

    /// Refuses a PUT, POST or DELETE whose query has a parameter that the operation would ignore.
    pub(super) fn refuse_other_parameters(&self, request: RouteRequest<'_>) -> Result<(), S3Error> {
        if matches!(*self.method, Method::GET | Method::HEAD | Method::OPTIONS) {
            return Ok(());
        }
        let query = request.parameters.query;
        // OSS can encode the keys in the answer to a POST.
        let is_encoding =
            |name: &str| name == "encoding-type" && query.dialect() == Dialect::Oss && *self.method == Method::POST;
        // The SDK `oss2` repeats the version of a copy's source in the query. The operation compares both ids.
        // `CopyFile` of the first SDK for Go also sends that id when it begins its upload. There it has no effect.
        let is_source_version = |name: &str| {
            name == "versionId"
                && query.dialect() == Dialect::Oss
                && (self.marker == Marker::Header("x-amz-copy-source") || request.sub_resource == Some("uploads"))
        };
        // OSS ignores `response-*` in a PUT. The SDKs for Go sign URLs for uploads and downloads with the same options.
        let is_for_download = |name: &str| {
            query.dialect() == Dialect::Oss
                && *self.method == Method::PUT
                && name.starts_with("response-")
                && State::is_accepted(name)
        };
        // A presigned URL can carry headers in its query, such as `x-amz-acl`.
        match query.iter().find(|(name, _)| {
            !query.is_header_name(name)
                && !is_encoding(name)
                && !is_source_version(name)
                && !is_for_download(name)
                && !self.allows_parameter(name, request.sub_resource)
        }) {
            None => Ok(()),
            Some(("versionId", _)) => {
                Err(S3Error::invalid_argument("versionId", "", "This operation does not accept a version-id."))
            }
            Some((name, _)) => Err(S3Error::not_implemented_parameter(name)),
        }
    }

    /// Refuses a write that names its version in `x-oss-version-id`, because it would change another version.
    pub(super) fn refuse_version_in_header(&self, request: RouteRequest<'_>) -> Result<(), S3Error> {
        const HEADER: &str = "x-oss-version-id";
        let RequestParameters { query, headers } = request.parameters;
        if query.dialect() == Dialect::Oss
            && !matches!(*self.method, Method::GET | Method::HEAD)
            && self.parameters.contains(&"versionId")
            && headers.nonempty(HEADER)?.is_some_and(|id| query.get("versionId") != Some(id))
        {
            let message = "The header x-oss-version-id selects no version. Use the parameter versionId.";
            return Err(S3Error::with_message(S3ErrorCode::NotImplemented, message).element("Header", HEADER));
        }
        Ok(())
    }

    fn allows_parameter(&self, name: &str, sub_resource: Option<&str>) -> bool {
        match name {
            // SDKs send the operation's name in `x-id`. `id` selects one of several configurations of the same kind.
            "x-id" => true,
            "inventoryId" => sub_resource == Some("inventory"),
            "category" | "styleName" => sub_resource == Some("style"),
            "id" if sub_resource.and_then(BucketConfiguration::from_name).is_some_and(|kind| kind.has_ids()) => true,
            _ => sub_resource == Some(name) || self.parameters.contains(&name),
        }
    }

    /// Returns whether this route also matches requests that are meant for `later`, a route further down in the table.
    /// Assumes that both routes are for the same kind of path.
    #[cfg(test)]
    pub(super) fn hides(&self, later: &Self) -> bool {
        let shares_sub_resource = self.sub_resources().any(|name| later.sub_resource.matches(name));
        let shares_dialect = self.dialect.is_none() || self.dialect == later.dialect;
        self.method == later.method
            && self.marker != Marker::Never
            && shares_dialect
            && shares_sub_resource
            && [Marker::None, later.marker].contains(&self.marker)
    }

    /// Returns the known sub-resources that this route matches. `None` stands for a query without a sub-resource.
    #[cfg(test)]
    pub(super) fn sub_resources(&self) -> impl Iterator<Item = Option<&'static str>> {
        let known =
            crate::names::SUB_RESOURCES.iter().copied().chain(crate::dialect::names::all_sub_resources()).map(Some);
        known.chain([None]).filter(|name| self.sub_resource.matches(*name))
    }
}

impl SubResource {
    #[inline]
    fn matches(self, found: Option<&str>) -> bool {
        match self {
            Self::None => found.is_none(),
            Self::Named(name) => found == Some(name),
            Self::Optional(name) => found.is_none_or(|found| found == name),
            Self::Configuration(accepts) => found.and_then(BucketConfiguration::from_name).is_some_and(accepts),
        }
    }
}

impl Marker {
    #[inline]
    fn is_in(self, request: RequestParameters<'_>) -> bool {
        match self {
            Self::None => true,
            Self::Never => false,
            Self::Header(name) => request.headers.has(name),
            Self::Parameter(name) => request.query.has(name),
            Self::Value(name, values) => request.query.get(name).is_some_and(|value| values.contains(&value)),
            Self::ContentType(wanted) => media_type(request).eq_ignore_ascii_case(wanted),
        }
    }
}

/// Returns `Content-Type` without its parameters: `text/xml` for `text/xml; charset=utf-8`.
fn media_type(request: RequestParameters<'_>) -> &str {
    let value = request.headers.all().get(http::header::CONTENT_TYPE);
    let text = value.and_then(|value| value.to_str().ok()).unwrap_or("");
    text.split(';').next().unwrap_or("").trim()
}
