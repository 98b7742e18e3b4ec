// Hashes a file part by part. The browser's own SHA-256 needs the whole file in memory, and exists only on secure pages.

const PART_SIZE = 1 << 20;
const BLOCK_SIZE = 64;

/** @type {number[]} */
const PRIMES = [];
for (let n = 2; PRIMES.length < 64; n++) if (PRIMES.every((prime) => n % prime !== 0)) PRIMES.push(n);
const fraction = (/** @type {number} */ root) => (root % 1) * 2 ** 32;
const ROUND_CONSTANTS = Int32Array.from(PRIMES, (prime) => fraction(Math.cbrt(prime)));

const rotate = (/** @type {number} */ word, /** @type {number} */ bits) => (word >>> bits) | (word << (32 - bits));

/** Adds the whole blocks of `data` to the state. @param {Int32Array} state @param {DataView} data */
function compress(state, data) {
  const w = new Int32Array(64);
  for (let at = 0; at + BLOCK_SIZE <= data.byteLength; at += BLOCK_SIZE) {
    let [a, b, c, d, e, f, g, h] = state;
    for (let i = 0; i < 16; i++) w[i] = data.getInt32(at + 4 * i);
    for (let i = 16; i < 64; i++) {
      const s0 = rotate(w[i - 15], 7) ^ rotate(w[i - 15], 18) ^ (w[i - 15] >>> 3);
      w[i] = w[i - 16] + s0 + w[i - 7] + (rotate(w[i - 2], 17) ^ rotate(w[i - 2], 19) ^ (w[i - 2] >>> 10));
    }
    for (let i = 0; i < 64; i++) {
      const t1 = h + (rotate(e, 6) ^ rotate(e, 11) ^ rotate(e, 25)) + ((e & f) ^ (~e & g)) + ROUND_CONSTANTS[i] + w[i];
      const t2 = (rotate(a, 2) ^ rotate(a, 13) ^ rotate(a, 22)) + ((a & b) ^ (a & c) ^ (b & c));
      h = g;
      g = f;
      f = e;
      e = (d + t1) | 0;
      d = c;
      c = b;
      b = a;
      a = (t1 + t2) | 0;
    }
    [a, b, c, d, e, f, g, h].forEach((word, i) => (state[i] += word));
  }
}

/** Returns the hash in hexadecimal. @param {Blob} file @param {AbortSignal} [signal] */
export async function sha256(file, signal) {
  const state = Int32Array.from(PRIMES.slice(0, 8), (prime) => fraction(Math.sqrt(prime)));
  for (let at = 0; at < file.size; at += PART_SIZE) {
    signal?.throwIfAborted();
    compress(state, new DataView(await file.slice(at, at + PART_SIZE).arrayBuffer()));
  }
  const rest = new Uint8Array(await file.slice(file.size - (file.size % BLOCK_SIZE)).arrayBuffer());
  const last = new Uint8Array(rest.length < BLOCK_SIZE - 8 ? BLOCK_SIZE : 2 * BLOCK_SIZE);
  last.set([...rest, 0x80]);
  const padded = new DataView(last.buffer);
  padded.setBigUint64(last.length - 8, 8n * BigInt(file.size));
  compress(state, padded);
  return [...state].map((word) => (word >>> 0).toString(16).padStart(8, "0")).join("");
}
