// Performs S3 operations with aws-sdk, version 2 of the AWS SDK for JavaScript.
"use strict";

const fs = require("node:fs");
const { pipeline } = require("node:stream/promises");
const { endpoint, installed, serve } = require("./lines.cjs");

process.env.AWS_SDK_JS_SUPPRESS_MAINTENANCE_MODE_MESSAGE = "1";
const S3 = installed("aws-sdk/clients/s3");
const client = new S3({ endpoint, s3ForcePathStyle: true, maxRetries: 0 });
const call = (name, params) => client[name](params).promise();

const operations = {
  async makeBucket({ bucket }) {
    await call("createBucket", { Bucket: bucket });
  },
  async removeBucket({ bucket }) {
    await call("deleteBucket", { Bucket: bucket });
  },
  async buckets() {
    return (await call("listBuckets", {})).Buckets.map((bucket) => bucket.Name);
  },
  async put({ bucket, key, path }) {
    await call("upload", { Bucket: bucket, Key: key, Body: fs.createReadStream(path) });
  },
  async get({ bucket, key, path }) {
    await pipeline(client.getObject({ Bucket: bucket, Key: key }).createReadStream(), fs.createWriteStream(path));
  },
  async keys({ bucket }) {
    return (await list({ Bucket: bucket })).keys;
  },
  async folders({ bucket, prefix }) {
    return list({ Bucket: bucket, Prefix: prefix, Delimiter: "/" });
  },
  async copy({ bucket, source, target }) {
    await call("copyObject", { Bucket: bucket, Key: target, CopySource: `${bucket}/${encodeURIComponent(source)}` });
  },
  async remove({ bucket, key, version }) {
    const answer = await call("deleteObject", { Bucket: bucket, Key: key, VersionId: version });
    return { marker: answer.DeleteMarker ?? false, version: answer.VersionId ?? "" };
  },
  async putText({ bucket, key, text, tags }) {
    const Tagging = tags && new URLSearchParams(tags).toString();
    const answer = await call("putObject", { Bucket: bucket, Key: key, Body: text, Tagging });
    return { etag: answer.ETag, version: answer.VersionId ?? "" };
  },
  async getText({ bucket, key, range, version }) {
    return (await call("getObject", { Bucket: bucket, Key: key, Range: range, VersionId: version })).Body.toString();
  },
  async multipart({ bucket, key, path, partBytes }) {
    const bytes = fs.readFileSync(path);
    const at = { Bucket: bucket, Key: key };
    const { UploadId } = await call("createMultipartUpload", at);
    const Parts = [];
    for (let start = 0; start < bytes.length; start += partBytes) {
      const part = { ...at, UploadId, PartNumber: Parts.length + 1, Body: bytes.subarray(start, start + partBytes) };
      Parts.push({ PartNumber: part.PartNumber, ETag: (await call("uploadPart", part)).ETag });
    }
    const listed = await call("listParts", { ...at, UploadId });
    const done = await call("completeMultipartUpload", { ...at, UploadId, MultipartUpload: { Parts } });
    return { etag: done.ETag, parts: listed.Parts.length };
  },
  async enableVersioning({ bucket }) {
    await call("putBucketVersioning", { Bucket: bucket, VersioningConfiguration: { Status: "Enabled" } });
  },
  async versions({ bucket }) {
    const answer = await call("listObjectVersions", { Bucket: bucket });
    const row = (marker) => (entry) => ({ key: entry.Key, version: entry.VersionId, latest: entry.IsLatest, marker });
    return [...answer.Versions.map(row(false)), ...answer.DeleteMarkers.map(row(true))];
  },
  async setTags({ bucket, key, tags }) {
    const TagSet = Object.entries(tags).map(([Key, Value]) => ({ Key, Value }));
    await call("putObjectTagging", { Bucket: bucket, Key: key, Tagging: { TagSet } });
  },
  async tags({ bucket, key }) {
    const answer = await call("getObjectTagging", { Bucket: bucket, Key: key });
    return Object.fromEntries(answer.TagSet.map((tag) => [tag.Key, tag.Value]));
  },
  async presign({ bucket, key, method }) {
    return client.getSignedUrlPromise(`${method.toLowerCase()}Object`, { Bucket: bucket, Key: key });
  },
  // Without `signatureVersion`, the SDK signs URLs with version 2.
  async presignPut({ params, signatureVersion }) {
    const signer = signatureVersion ? new S3({ endpoint, s3ForcePathStyle: true, signatureVersion }) : client;
    return signer.getSignedUrlPromise("putObject", params);
  },
  async presignPost({ bucket, key }) {
    return new Promise((resolve, reject) => {
      const done = (error, form) => (error ? reject(error) : resolve(form));
      client.createPresignedPost({ Bucket: bucket, Fields: { key } }, done);
    });
  },
};

async function list(params) {
  const found = { keys: [], prefixes: [] };
  let ContinuationToken;
  do {
    const page = await call("listObjectsV2", { ...params, ContinuationToken });
    found.keys.push(...page.Contents.map((entry) => entry.Key));
    found.prefixes.push(...page.CommonPrefixes.map((entry) => entry.Prefix));
    ContinuationToken = page.NextContinuationToken;
  } while (ContinuationToken);
  return found;
}

serve(operations);
