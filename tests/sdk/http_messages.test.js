// Fuzzes the SDK's parser of HTTP responses, and compares it with that of Node.js. SEEDS=FIRST-LAST chooses the inputs.
import assert from "node:assert/strict";
import http from "node:http";
import { Duplex } from "node:stream";
import { test } from "node:test";
import { BufferedResponse } from "./node_modules/clusterd/dist/http/messages.js";

const [first, last = first] = (process.env.SEEDS ?? "1").split("-").map(Number);
const PIECES = ["\r\n", "\n", "\r", "0", "1", "f", "-", ":", ";", " ", "\0", "\xff", "0\r\n\r\n", "x".repeat(500)];
let state;
const below = (limit) => (state = (state * 48271) % 2147483647) % limit;
const pick = (...choices) => choices[below(choices.length)];
const noise = () => Array.from({ length: 1 + below(4) }, () => pick(...PIECES)).join("");

function generate() {
  const parts = Array.from({ length: below(4) }, noise);
  const body = parts.join("");
  const chunks = parts.map((part) => `${part.length.toString(16)}${pick("", ";a=b")}\r\n${part}\r\n`).join("");
  const [status, rest] = pick(
    ["200 OK", `${pick("Content-Length: ", "content-length:")}${body.length}\r\n\r\n${body}`],
    ["200 ", `Transfer-Encoding: ${pick("chunked", "Chunked")}\r\n\r\n${chunks}0\r\n${pick("", "A: b\r\n")}\r\n`],
    ["502 Bad Gateway", `\r\n${body}`],
    [pick("204", "304 Not Modified"), "\r\n"],
  );
  const early = pick("", "", "HTTP/1.1 103 Early Hints\r\nLink: x\r\n\r\n");
  const extra = pick("", "A: 1\r\na:  2 \r\n", "Connection: close\r\n", `Long: ${"y".repeat(below(1100))}\r\n`);
  return `${early}HTTP/1.1 ${status}\r\n${extra}${rest}`;
}

function mutate(text) {
  const at = below(text.length);
  return text.slice(0, at) + pick("", pick("", noise()) + text.slice(at + below(3)));
}

/** Returns undefined for a response that is malformed or incomplete. */
function parse(text, nextSize) {
  const response = new BufferedResponse();
  let isComplete = false;
  try {
    for (let at = 0; at < text.length && !isComplete;) {
      const data = Buffer.from(text.slice(at, (at += nextSize())), "latin1");
      isComplete = response.take(data);
      data.fill(0); // A connection reuses its buffer too.
    }
  } catch (error) {
    return assert.match(error.code, /^HPE_/);
  }
  if (isComplete || response.endsAtClose) return [response.statusCode, response.body, response.headers];
}

function parseWithNode(text) {
  const socket = new Duplex({ read() {}, write: () => (socket.push(text, "latin1"), socket.push(null)) });
  return new Promise((resolve) => {
    const request = http.get({ createConnection: () => socket }, (response) => {
      const whole = (parts) => resolve([response.statusCode, Buffer.concat(parts), { ...response.headers }]);
      response.toArray().then(whole, () => resolve());
    });
    request.on("error", () => resolve());
  });
}

for (let seed = first; seed <= last; seed++) {
  test(`valid and damaged responses are read as Node.js reads them, with seed ${seed}`, async () => {
    state = seed;
    for (let round = 0; round < 300; round++) {
      const valid = generate();
      for (const text of [valid, mutate(valid)]) {
        const [ours, split] = [parse(text, () => Infinity), parse(text, () => 1 + below(pick(2, 40, 900)))];
        const [theirs, shown] = [await parseWithNode(text), JSON.stringify(text)];
        assert.deepEqual(split, ours, shown);
        if (text === valid) assert.deepEqual(ours, theirs ?? "a response", shown);
        else if (valid.startsWith(text) || (ours && theirs))
          assert.deepEqual(ours?.slice(0, 2), theirs?.slice(0, 2), shown);
      }
    }
  });
}

test("a response whose length is in doubt, or whose head does not end, is refused", () => {
  const chunked = "Transfer-Encoding: chunked\r\n\r\n";
  for (const [rest, code] of [
    ["Content-Length: 1\r\nContent-Length: 2\r\n\r\n", /LENGTH/],
    ["Content-Length: -1\r\n\r\n", /LENGTH/],
    [`Content-Length: 1\r\n${chunked}`, /LENGTH/],
    ["Content-Length : 1\r\n\r\n", /TOKEN/],
    ["A: b\rContent-Length: 1\r\n\r\n", /LF_EXPECTED/],
    [`${chunked}1x\r\n`, /CHUNK_SIZE/],
    [`${chunked}1\r\nab\r\n`, /STRICT/],
    ["A: b\r\n".repeat(10000), /OVERFLOW/],
    [chunked + "0".repeat(60000), /OVERFLOW/],
  ])
    assert.throws(() => new BufferedResponse().take(Buffer.from(`HTTP/1.1 200 OK\r\n${rest}`)), { code });
});
