// The lines with which each client lists a folder, uploads a file or downloads an object.

import { visible } from "../../lib/dom.js";

/**
 * @typedef {object} Wish
 * @property {"list" | "upload" | "download"} task
 * @property {string} endpoint
 * @property {string} region
 * @property {string} bucket
 * @property {string} prefix a folder
 * @property {string} file a name on the visitor's computer, and in the folder
 */

/** @type {Record<string, (wish: Wish) => string[]>} */
export const CLIENTS = {
  aws(wish) {
    const start = `aws --endpoint-url ${forShell(wish.endpoint)} --region ${forShell(wish.region)} s3`;
    return [`${start} ${command(wish, "s3://", "cp")}`];
  },
  mc: (wish) => [
    `mc alias set --api S3v4 -- cairn ${forShell(wish.endpoint)} "$AWS_ACCESS_KEY_ID" "$AWS_SECRET_ACCESS_KEY"`,
    `mc ${command(wish, "cairn/", "cp")}`,
  ],
  rclone: (wish) => [
    `rclone ${command(wish, ":s3:", "copyto").replace(/^ls/, "lsf")} \\`,
    // Before an upload rclone tries to create the bucket, which few users may do.
    "  --s3-provider Other --s3-env-auth --s3-no-check-bucket \\",
    `  --s3-endpoint ${forShell(wish.endpoint)} --s3-region ${forShell(wish.region)}`,
  ],
  boto3({ task, endpoint, region, bucket, prefix, file }) {
    const [name, key, local] = [bucket, prefix + file, `./${file}`].map(forPython);
    const steps = {
      list: [
        'pages = s3.get_paginator("list_objects_v2")',
        `for page in pages.paginate(Bucket=${name}, Prefix=${forPython(prefix)}):`,
        '    for item in page.get("Contents", []):',
        '        print(item["Key"])',
      ],
      upload: [`s3.upload_file(${local}, ${name}, ${key})`],
      download: [`s3.download_file(${name}, ${key}, ${local})`],
    };
    const client = `s3 = boto3.client("s3", endpoint_url=${forPython(endpoint)}, region_name=${forPython(region)})`;
    return ["import boto3", "", client, ...steps[task]];
  },
};

/**
 * Returns one line, because `read` would take a second pasted line for the secret.
 * @param {string | null} accessKey
 */
export function keyLine(accessKey) {
  const first = accessKey
    ? `AWS_ACCESS_KEY_ID=${forShell(accessKey)}`
    : "printf 'Access key: '; read -r AWS_ACCESS_KEY_ID";
  const secret = "printf 'Secret key: '; read -rs AWS_SECRET_ACCESS_KEY";
  return `${first}; ${secret}; echo; export AWS_ACCESS_KEY_ID AWS_SECRET_ACCESS_KEY`;
}

/**
 * @param {Wish} wish
 * @param {string} store what the client writes before the bucket
 * @param {string} copy the client's word for copying one file
 */
function command({ task, bucket, prefix, file }, store, copy) {
  const folder = `${store}${bucket}/${prefix}`;
  // With "./", a name such as "-r" or "a:b" is neither a flag nor a remote.
  const [local, remote] = [`./${file}`, folder + file].map(forShell);
  return {
    list: `ls ${forShell(folder)}`,
    upload: `${copy} ${local} ${remote}`,
    download: `${copy} ${remote} ${local}`,
  }[task];
}

/**
 * Quotes a word for bash. An invisible character becomes its bytes, which no terminal takes for a keystroke.
 * @param {string} word
 */
function forShell(word) {
  if (/^[\w./:@-]+$/.test(word)) return word;
  const bytesOf = (/** @type {string} */ sign) =>
    [...new TextEncoder().encode(sign)].map((byte) => `\\x${byte.toString(16).padStart(2, "0")}`).join("");
  return `'${escaped(word.replaceAll("'", "'\\''"), (sign) => `'$'${bytesOf(sign)}''`)}'`;
}

/** @param {string} text */
function forPython(text) {
  return escaped(JSON.stringify(text), (sign) => `\\u${sign.charCodeAt(0).toString(16).padStart(4, "0")}`);
}

/**
 * @param {string} text
 * @param {(sign: string) => string} spell gets each invisible character
 */
function escaped(text, spell) {
  return [...text].map((sign) => (visible(sign) === sign ? sign : spell(sign))).join("");
}
