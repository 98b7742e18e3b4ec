// A codec that encrypts values. The Python SDK reads what it writes.
import { createCipheriv, createHmac, timingSafeEqual } from "node:crypto";
import type { Codec } from "./coding.js";
import { checkMethods } from "./signatures.js";

const KEY_BYTES = 32;
const ID_BYTES = 4;
const DIGEST_BYTES = 16;

function hmac(key: Uint8Array, data: Uint8Array | string): Buffer {
  return createHmac("sha256", key).update(data).digest();
}

function digestOf(key: Buffer, data: Uint8Array): Buffer {
  return hmac(hmac(key, "clusterd digest"), data).subarray(0, DIGEST_BYTES);
}

function crypt(key: Buffer, digest: Uint8Array, data: Uint8Array): Buffer {
  return createCipheriv("aes-256-ctr", hmac(key, "clusterd cipher"), digest).update(data);
}

/** AES-256-CTR, whose initial counter is a keyed digest of the value. Equal values give equal bytes. */
export class Encryption implements Codec {
  readonly #keys = new Map<string, Buffer>(); // By their ids. The first one encrypts.

  /**
   * @param key 32 random bytes, or their base64, as from `openssl rand -base64 32`.
   * @param oldKeys Keys that only decrypt.
   */
  constructor(key: Uint8Array | string, ...oldKeys: (Uint8Array | string)[]) {
    for (const one of [key, ...oldKeys]) {
      const bytes = typeof one === "string" ? Buffer.from(one, "base64") : Buffer.from(one ?? []);
      if (bytes.length !== KEY_BYTES)
        throw new RangeError(`a key must have ${KEY_BYTES} bytes; create one with \`openssl rand -base64 32\``);
      this.#keys.set(hmac(bytes, "clusterd id").toString("hex", 0, ID_BYTES), bytes);
    }
  }

  /** Returns the id of the key, the digest, and the encrypted data. */
  encode(data: Uint8Array): Uint8Array {
    const [id, key] = [...this.#keys][0]!;
    const digest = digestOf(key, data);
    return Buffer.concat([Buffer.from(id, "hex"), digest, crypt(key, digest, data)]);
  }

  /** Throws if the key is unknown, or the data has been changed. */
  decode(data: Uint8Array): Uint8Array {
    const id = Buffer.from(data.subarray(0, ID_BYTES)).toString("hex");
    const [key, digest] = [this.#keys.get(id), data.subarray(ID_BYTES, ID_BYTES + DIGEST_BYTES)];
    if (!key) throw new Error(`this program lacks the key with the id ${id}`);
    const plain = crypt(key, digest, data.subarray(ID_BYTES + DIGEST_BYTES));
    if (!timingSafeEqual(digest, digestOf(key, plain))) throw new Error("it has been changed since it was encrypted");
    return plain;
  }
}

checkMethods("encryption", Encryption.prototype);
