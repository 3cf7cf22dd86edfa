// Sends one request. `fetch` would report no progress of an upload, and has no `responseXML`.

/**
 * @typedef {object} Options
 * @property {Record<string, string | null | undefined>} [headers]
 * @property {XMLHttpRequestBodyInit} [body]
 * @property {AbortSignal} [signal]
 * @property {(sentBytes: number) => void} [onProgress]
 * @property {(bytes: Uint8Array) => unknown} [onBytes] gets the body of a successful answer, as it arrives
 * @property {number} [silenceSeconds] how long no byte may move before the request fails
 */

/** Longer than a gateway waits for the metadata, so that the gateway's own error arrives first. */
const SILENCE_SECONDS = 40;

export class ApiError extends Error {
  /**
   * @param {{status: number, code: string, message: string, requestId?: string | null, answer?: XMLHttpRequest}} facts
   */
  constructor({ status, code, message, requestId, answer }) {
    super(message);
    /** 0 if no answer has arrived. */
    this.status = status;
    this.code = code;
    this.requestId = requestId;
    this.answer = answer;
  }
}

/**
 * Returns whether an error has one of these codes or statuses.
 * @param {unknown} error
 * @param {(string | number)[]} kinds
 */
export function isError(error, ...kinds) {
  return error instanceof ApiError && (kinds.includes(error.code) || kinds.includes(error.status));
}

/**
 * Returns whether the same request may succeed later.
 * @param {unknown} error
 */
export function isTransient(error) {
  return isError(error, 0, 500, 502, 503, 504, "RequestTimeout", "IncompleteBody");
}

/**
 * Resolves for a status below 300. Rejects with an `ApiError`, or with the reason of the signal.
 * @param {string} method
 * @param {string} url
 * @param {Options} [options]
 * @returns {Promise<XMLHttpRequest>}
 */
export function send(method, url, options = {}) {
  const { headers = {}, body, signal, onProgress, silenceSeconds = SILENCE_SECONDS } = options;
  return new Promise((resolve, reject) => {
    signal?.throwIfAborted();
    const request = new XMLHttpRequest();
    const abort = () => request.abort();
    let timer = 0;
    const noteLife = () => {
      clearTimeout(timer);
      timer = setTimeout(abort, silenceSeconds * 1000);
    };
    request.open(method, url);
    // The server sends S3's documents as downloads, like everything that could be an object.
    request.overrideMimeType("text/xml; charset=utf-8");
    for (const [name, value] of Object.entries(headers)) {
      if (typeof value === "string") request.setRequestHeader(name, value);
    }
    if (options.onBytes) passBytes(request, options.onBytes);
    request.onprogress = noteLife;
    request.upload.onprogress = (event) => {
      noteLife();
      onProgress?.(event.loaded);
    };
    request.onloadend = () => {
      clearTimeout(timer);
      signal?.removeEventListener("abort", abort);
      if (signal?.aborted) reject(signal.reason);
      else if (request.status >= 200 && request.status < 300) resolve(request);
      else reject(errorOf(request));
    };
    signal?.addEventListener("abort", abort);
    noteLife();
    request.send(body);
  });
}

/**
 * Only text can be read before its end, so this asks for a character set with one character for each byte. An error
 * stays XML.
 * @param {XMLHttpRequest} request
 * @param {(bytes: Uint8Array) => unknown} onBytes
 */
function passBytes(request, onBytes) {
  let passed = 0;
  const pass = () => {
    if (request.status !== 200) return;
    const text = request.responseText.slice(passed);
    const bytes = new Uint8Array(text.length);
    for (let at = 0; at < text.length; at++) bytes[at] = text.charCodeAt(at);
    passed += text.length;
    onBytes(bytes);
  };
  request.onreadystatechange = () => {
    if (request.readyState === request.HEADERS_RECEIVED && request.status === 200)
      request.overrideMimeType("text/plain; charset=x-user-defined");
  };
  request.addEventListener("progress", pass);
  request.addEventListener("load", pass);
}

/**
 * Returns the options that send `value` as JSON.
 * @param {unknown} value
 */
export function asJson(value) {
  return { headers: { "content-type": "application/json" }, body: JSON.stringify(value) };
}

/**
 * Returns the answer as XML, or null if it is no XML or quotes a character that XML forbids. The parser must not see
 * such an answer, because Chromium's report of a parse error violates the page's policy.
 * @param {XMLHttpRequest} request
 */
export function xmlOf(request) {
  const forbidden = /[^\t\n\r -\ufffd]|&#x0*([0-8bcef]|1[0-9a-f]|fff[ef]);|&#0*([0-8]|1[124-9]|2\d|3[01]);/i;
  return /^\s*<.*>\s*$/s.test(request.responseText) && !forbidden.test(request.responseText)
    ? request.responseXML
    : null;
}

/**
 * Reads an error of S3, IAM, the admin API or a proxy.
 * @param {XMLHttpRequest} request
 */
export function errorOf(request) {
  const { status, statusText, responseText } = request;
  const requestId = request.getResponseHeader("x-amz-request-id");
  const type = request.getResponseHeader("content-type") ?? "";
  if (status === 0 || (!requestId && status > 501)) {
    return new ApiError({ status, code: "GatewayAway", message: "The gateway does not answer." });
  }
  if (!requestId) {
    return new ApiError({ status, code: "ProxyError", message: `A proxy has answered ${status} ${statusText}` });
  }
  if (type === "application/json" && responseText)
    return new ApiError({ ...JSON.parse(responseText), status, requestId });
  const field = (/** @type {string} */ name) =>
    xmlOf(request)?.querySelector(name)?.textContent ?? responseText.match(`<${name}>([^<]*)`)?.[1];
  const plain = type.startsWith("text/plain") && responseText.trim();
  const message = plain || field("Message") || `The server has answered ${status} ${statusText}`;
  return new ApiError({ status, code: field("Code") ?? String(status), message, requestId, answer: request });
}
