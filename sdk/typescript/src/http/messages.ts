// Writes the head of an HTTP/1.1 request, and parses a response. It does no I/O; direct.ts has the sockets.
import http from "node:http";

const TARGET = /^[!-~]+$/;
const VALUE = /^[ -~]*$/;
const NAME = /^(?!(?:host|connection|content-length|transfer-encoding|expect|trailer|upgrade)$)[a-z0-9_-]+$/;
const STATUS = /^HTTP\/1\.[01] [1-9]\d\d(?: |$)/;
const CHUNK_SIZE = /^[0-9a-f]{1,12}[ \t]*(?:;|$)/i;
const HEAD_BYTES = http.maxHeaderSize * 2; // Unlike node:http, this parser also counts the separators.
const NEWLINE = 10;

export interface Message {
  method: string;
  path: string;
  headers: Record<string, string>;
  body?: string | Uint8Array;
}

/** Returns undefined for a request that node:http would have to check, merge or interpret. */
export function requestHead(host: string, { method, path, headers, body }: Message): string | undefined {
  const isBytes = body === undefined || typeof body === "string" || body instanceof Uint8Array;
  if (!isBytes || !TARGET.test(path)) return undefined;
  let head = `${method} ${path} HTTP/1.1\r\nHost: ${host}\r\nConnection: keep-alive\r\n`;
  for (const name of Object.keys(headers)) {
    const value = headers[name];
    if (typeof value !== "string" || !NAME.test(name) || !VALUE.test(value)) return undefined;
    head += `${name}: ${value}\r\n`;
  }
  if (!body && (method === "GET" || method === "DELETE")) return `${head}\r\n`;
  return `${head}Content-Length: ${Buffer.byteLength(body ?? "")}\r\n\r\n`;
}

/** The codes are those of node:http. */
function malformed(code: string, reason: string): Error {
  return Object.assign(new Error(`Parse Error: ${reason}`), { code: `HPE_${code}` });
}

/** A response that is collected in memory. */
export class BufferedResponse {
  statusCode = 0;
  headers: Record<string, string | undefined> = {};
  /** Whether the connection can carry another request after this response. */
  keepsOpen = false;
  /** Why the body is incomplete. */
  failure?: Error;
  #next: "status" | "header" | "body" | "size" | "chunk" | "chunk end" | "trailer" | "nothing" = "status";
  #left = 0; // The bytes that remain of the body or of its current chunk.
  #line = ""; // The start of a line whose end has not arrived.
  #lineBytes = 0; // The size of all lines since the last byte of the body.
  readonly #parts: Buffer[] = [];

  get hasHead(): boolean {
    return this.#next !== "status" && this.#next !== "header";
  }

  /** Whether the body has no length, and ends with the connection. */
  get endsAtClose(): boolean {
    return this.#left === Infinity;
  }

  get body(): Buffer {
    return this.#parts.length === 1 ? this.#parts[0]! : Buffer.concat(this.#parts);
  }

  /** Copies what it needs of `data`, and returns whether the response is complete. Throws if it is malformed. */
  take(data: Buffer): boolean {
    let at = 0;
    while (at < data.length && this.#next !== "nothing")
      at = this.#left > 0 ? this.#takeBody(data, at) : this.#takeLines(data, at);
    if (at < data.length) this.keepsOpen = false;
    return this.#next === "nothing";
  }

  #takeBody(data: Buffer, at: number): number {
    const end = Math.min(at + this.#left, data.length);
    this.#parts.push(Buffer.from(data.subarray(at, end)));
    this.#lineBytes = 0;
    this.#left -= end - at;
    if (this.#left === 0) this.#next = this.#next === "chunk" ? "chunk end" : "nothing";
    return end;
  }

  /** One conversion to text serves all lines of a usual head. */
  #takeLines(data: Buffer, start: number): number {
    const text = data.toString("latin1", start, start + 512);
    let at = 0;
    while (at < text.length && this.#left === 0 && this.#next !== "nothing") {
      const end = text.indexOf("\n", at) + 1 || text.length;
      if ((this.#lineBytes += end - at) > HEAD_BYTES) throw malformed("HEADER_OVERFLOW", "Header overflow");
      const line = this.#line + text.slice(at, end);
      const isWhole = text.charCodeAt(end - 1) === NEWLINE;
      if (this.#next === "status" && !"HTTP/".startsWith(line.slice(0, 5)) && line.trim())
        throw malformed("INVALID_CONSTANT", "Expected HTTP/");
      this.#line = isWhole ? "" : line;
      if (isWhole) this.#parseLine(line.slice(0, line.endsWith("\r\n") ? -2 : -1));
      at = end;
    }
    return start + at;
  }

  #parseLine(line: string): void {
    if (line.includes("\r")) throw malformed("LF_EXPECTED", "Missing expected LF after CR");
    switch (this.#next) {
      case "status":
        if (!line) return;
        if (!STATUS.test(line)) throw malformed("INVALID_STATUS", "Invalid status line");
        this.statusCode = Number(line.slice(9, 12));
        this.keepsOpen = line.startsWith("HTTP/1.1");
        this.#next = "header";
        return;
      case "header":
        return line ? this.#addHeader(line) : this.#beginBody();
      case "size":
        if (!CHUNK_SIZE.test(line)) throw malformed("INVALID_CHUNK_SIZE", "Invalid character in chunk size");
        this.#left = parseInt(line, 16);
        this.#next = this.#left > 0 ? "chunk" : "trailer";
        return;
      case "chunk end":
        if (line) throw malformed("STRICT", "Expected LF after chunk data");
        this.#next = "size";
        return;
      case "trailer":
        if (!line) this.#next = "nothing";
    }
  }

  #addHeader(line: string): void {
    if (!/^[\w!#$%&'*+.^`|~-]+:/.test(line)) throw malformed("INVALID_HEADER_TOKEN", "Invalid header token");
    const colon = line.indexOf(":");
    const name = line.slice(0, colon).toLowerCase();
    const value = line.slice(colon + 1).trim();
    const earlier = this.headers[name];
    this.headers[name] = typeof earlier === "string" ? `${earlier}, ${value}` : value;
  }

  #beginBody(): void {
    const { connection, "content-length": length, "transfer-encoding": encoding } = this.headers;
    if (length !== undefined && (encoding !== undefined || !/^\d{1,15}$/.test(length)))
      throw malformed("INVALID_CONTENT_LENGTH", "Invalid Content-Length");
    if (connection) this.keepsOpen = !/close/i.test(connection) && (this.keepsOpen || /keep-alive/i.test(connection));
    if (this.statusCode < 200) {
      this.headers = {};
      this.#next = "status";
    } else if (this.statusCode === 204 || this.statusCode === 304) {
      this.#next = "nothing";
    } else if (encoding && /(?:^|,)\s*chunked$/i.test(encoding)) {
      this.#next = "size";
    } else {
      this.#left = Number(length ?? Infinity);
      this.#next = this.#left > 0 ? "body" : "nothing";
    }
  }
}
