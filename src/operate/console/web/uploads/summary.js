// The whole queue in words and figures.

import { count, duration, size } from "../lib/format.js";
import { groups, growing, unfinished } from "./queue.js";
import { traffic } from "./requests.js";

const RATE_WINDOW_SECONDS = 10;
/** A request takes about as long as this many bytes, which decides the time for many small files. */
const BYTES_PER_FILE = 64 * 1024;

/** @type {{seconds: number, bytes: number, files: number}[]} */
let samples = [];

/** Describes the queue. The rate comes from the calls of the last seconds. */
export function summary() {
  const { conflict, failed, sending, paused, waiting, stored, skipped, cancelled } = groups;
  const open = [conflict, failed, sending, paused, waiting];
  const bytes = open.reduce((sum, group) => sum + group.bytes, stored.bytes);
  const sent = open.reduce((sum, group) => sum + group.sentBytes, stored.bytes);
  const files = unfinished.size + stored.files;
  const others = Object.entries({ failed, paused, skipped, cancelled }).filter(([, group]) => group.files > 0);
  const headline = [
    unfinished.size > 0
      ? `${count(stored.files)} of ${count(files + skipped.files + cancelled.files, "file")} uploaded`
      : `${count(files, "file")} uploaded`,
    ...others.map(([state, group]) => `${count(group.files)} ${state}`),
  ];
  return {
    headline: headline.join(", "),
    figures: [unfinished.size > 0 ? `${size(sent)} of ${size(bytes)}` : size(bytes), ...pace()].join(" · "),
    share: (sent + stored.files * BYTES_PER_FILE) / (bytes + files * BYTES_PER_FILE || 1),
  };
}

function pace() {
  const { conflict, failed, sending, waiting, stored, skipped } = groups;
  const files = stored.files + skipped.files + conflict.files + failed.files;
  const now = { seconds: performance.now() / 1000, bytes: traffic.bytes, files };
  samples = sending.files > 0 ? [...samples.filter((old) => now.seconds - old.seconds < RATE_WINDOW_SECONDS), now] : [];
  if (growing.size > 0) return ["looking for more files"];
  if ([...sending.members].some((upload) => upload.error)) return ["trying again"];
  const [first = now] = samples;
  const [seconds, bytes] = [now.seconds - first.seconds, now.bytes - first.bytes];
  if (seconds < 1) return [];
  const done = bytes + Math.max(now.files - first.files, 0) * BYTES_PER_FILE;
  const left = [sending, waiting].reduce((sum, one) => sum + one.bytes - one.sentBytes + one.files * BYTES_PER_FILE, 0);
  const timeLeft = done > 0 ? `${duration(Math.ceil((left / done) * seconds))} left` : "time left unknown";
  return [`${size(bytes / seconds)}/s`, timeLeft];
}
