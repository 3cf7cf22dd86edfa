// CRC-32, the checksum of uploads and documents. Browsers have none, and lack WebCrypto on plain HTTP.

/** Eight tables of 256 entries, so that one step takes eight bytes. */
const TABLES = new Int32Array(8 * 256);
for (let index = 0; index < TABLES.length; index++) {
  let crc = index < 256 ? index : TABLES[index - 256];
  for (let bit = 0; bit < 8; bit++) crc = (crc >>> 1) ^ (crc & 1 ? 0xedb88320 : 0);
  TABLES[index] = crc;
}

/**
 * @param {Uint8Array} bytes
 * @param {number} [before] the checksum of the preceding bytes
 */
export function crc32(bytes, before = 0) {
  const words = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  let crc = ~before;
  let at = 0;
  for (; at + 8 <= bytes.length; at += 8) {
    crc = fold(crc ^ words.getInt32(at, true), 1024) ^ fold(words.getInt32(at + 4, true), 0);
  }
  for (; at < bytes.length; at++) crc = (crc >>> 8) ^ TABLES[(crc ^ bytes[at]) & 255];
  return ~crc >>> 0;
}

/**
 * Returns the value of the header `x-amz-checksum-crc32`.
 * @param {number} crc
 */
export function crc32Text(crc) {
  return btoa(String.fromCharCode(crc >>> 24, (crc >>> 16) & 255, (crc >>> 8) & 255, crc & 255));
}

/**
 * @param {number} word
 * @param {number} first the position of the first of four tables
 */
function fold(word, first) {
  const low = TABLES[first + 768 + (word & 255)] ^ TABLES[first + 512 + ((word >>> 8) & 255)];
  return low ^ TABLES[first + 256 + ((word >>> 16) & 255)] ^ TABLES[first + (word >>> 24)];
}
