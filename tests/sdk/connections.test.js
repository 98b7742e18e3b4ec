// A client's connections. The servers here do what a proxy might.
import assert from "node:assert/strict";
import { execFile, execFileSync } from "node:child_process";
import { setDefaultResultOrder } from "node:dns";
import { getEventListeners, once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import http from "node:http";
import https from "node:https";
import net from "node:net";
import { test } from "node:test";
import { createSecureContext } from "node:tls";
import { promisify } from "node:util";
import { Client } from "clusterd";
import { commandFor, until } from "./helpers.js";

const openssl = (words) => execFileSync("openssl", words.split(" "), { stdio: "pipe" });
const NEW = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes";
const LEAF = "-addext subjectAltName=DNS:localhost,DNS:node.test,IP:127.0.0.1 -addext basicConstraints=CA:FALSE";
const AUTHORITY = "ca -config ca.conf -name ca -cert ca.pem -keyfile ca.key -md sha256";
writeFileSync("ca.conf", "[ca]\ndatabase = revoked.txt\n");
writeFileSync("revoked.txt", "");
openssl(`${NEW} -subj /CN=authority -keyout ca.key -out ca.pem`);
openssl(`${NEW} -subj /CN=leaf -keyout leaf.key -out leaf.pem -CA ca.pem -CAkey ca.key ${LEAF}`);
openssl(`${AUTHORITY} -revoke leaf.pem`);
const crl = openssl(`${AUTHORITY} -gencrl -crldays 1`);
const pfx = openssl("pkcs12 -export -in leaf.pem -inkey leaf.key -passout pass:word");
const [ca, cert, key] = ["ca.pem", "leaf.pem", "leaf.key"].map((name) => readFileSync(name, "utf8"));

async function listen(t, server, path) {
  server.accepted = [];
  server.on("connection", (socket) => server.accepted.push(socket.on("error", () => {})));
  await once(server.listen(path ? { path } : { port: 0, host: "127.0.0.1" }), "listening");
  t.after(() => (server.close(), server.accepted.forEach((socket) => socket.destroy())));
  server.url = `${server instanceof https.Server ? "https" : "http"}://127.0.0.1:${server.address().port}`;
  return server;
}

async function echo(request, response) {
  const { url, headers, socket } = request;
  const tls = socket.encrypted && {
    name: socket.servername,
    peer: socket.getPeerCertificate().subject?.CN,
    version: socket.getProtocol(),
    cipher: socket.getCipher().name,
    isResumed: socket.isSessionReused(),
  };
  const body = Buffer.concat(await request.toArray()).toString();
  response.end(JSON.stringify({ id: 7, url, headers, body, from: socket.remoteAddress, ...tls }));
}

const plain = (t) => listen(t, http.createServer({ keepAliveTimeout: 0 }, echo));
const secure = (t, options, path) =>
  listen(
    t,
    https.createServer({ ca, cert, key, requestCert: true, rejectUnauthorized: false, ...options }, echo),
    path,
  );
const scripted = (t, respond) =>
  listen(
    t,
    net.createServer((socket) => socket.on("data", () => respond(socket))),
  );
const clientOf = ({ url }, options) => new Client({ urls: url, token: "t", retryForMs: 0, ...options });
const send = (client, request) => client.transport.request({ method: "GET", path: "/", ...request });
const reply = (headers = "", status = "1.1 200") => `HTTP/${status} X\r\n${headers}Content-Length: 2\r\n\r\n{}`;
const failure = (promise) => promise.then(assert.fail, (error) => error);

test("requests share a connection, with and without TLS", async (t) => {
  for (const server of [await plain(t), await secure(t, { keepAliveTimeout: 0 })]) {
    const client = clientOf({ url: `${server.url}/prefix/` }, { tls: { ca } });
    for (const body of ["", "é😀".repeat(50000), Buffer.from("bytes")]) {
      const seen = await send(client, { method: "PUT", body });
      assert.deepEqual([seen.url, seen.body, seen.headers.host], ["/prefix/", `${body}`, new URL(server.url).host]);
    }
    assert.equal(server.accepted.length, 1);
    assert.ok(client.transport.node.connections.hasIdle);
  }
});

test("unusual headers are merged, encoded or refused", async (t) => {
  const client = clientOf(await plain(t));
  for (const [name, value] of Object.entries({ Authorization: "mine", host: "other", a: "é", b: 1 }))
    assert.equal((await send(client, { headers: { [name]: value } })).headers[name.toLowerCase()], `${value}`);
  await assert.rejects(send(client, { headers: { a: "1\r\nb: 2" } }), { code: "ERR_INVALID_CHAR" });
  await assert.rejects(send(client, { headers: { "a b": "1" } }), { code: "ERR_INVALID_HTTP_TOKEN" });
  await assert.rejects(send(client, { path: "/a b" }), { code: "ERR_UNESCAPED_CHARACTERS" });
});

test("a failure has its class and its cause", async (t) => {
  for (const [respond, message, code] of [
    [(socket) => socket.end(), /socket hang up; if it serves TLS/, "ECONNRESET"],
    [(socket) => socket.resetAndDestroy(), /read ECONNRESET/, "ECONNRESET"],
    [(socket) => socket.end(reply().slice(0, -1)), /cut short \(aborted\)/, "ECONNRESET"],
    [(socket) => socket.write("another protocol"), /Parse Error/, "HPE_INVALID_CONSTANT"],
  ]) {
    const error = await failure(send(clientOf(await scripted(t, respond))));
    assert.match(error.message, message);
    assert.deepEqual([error.name, error.cause.cause.code], ["UnavailableError", code]);
  }
  const refusing = await scripted(t, (socket) => socket.end(reply("", "1.1 403").slice(0, -1)));
  await assert.rejects(send(clientOf(refusing)), { name: "ApiError", status: 403 });
  assert.equal((await failure(send(clientOf(refusing.close())))).cause.cause.code, "ECONNREFUSED");
});

test("a reset suggests TLS only until the address has responded without it", async (t) => {
  let response = "";
  const client = clientOf(await scripted(t, (socket) => socket.end(response)));
  assert.match((await failure(send(client))).message, /use https:/);
  for (response of [reply().slice(0, -1), ""]) assert.doesNotMatch((await failure(send(client))).message, /https:/);
});

test("silence, an abort and close() end a request, before or within its response", async (t) => {
  for (const part of ["", reply().slice(0, -1)]) {
    let then;
    const server = await scripted(t, (socket) => socket.write(part, then));
    const [client, stop] = [clientOf(server), new AbortController()];
    then = () => stop.abort("mine");
    assert.equal(await failure(send(client, { signal: stop.signal, timeoutMs: 1e9 })), "mine");
    then = () => client.close();
    await assert.rejects(send(client, { timeoutMs: 1e9 }), { name: "UnavailableError" });
    then = undefined;
    await assert.rejects(send(client, { timeoutMs: 30 }), /did not respond/);
    await until(() => server.accepted.every((socket) => socket.destroyed));
    assert.deepEqual(getEventListeners(stop.signal, "abort"), []);
  }
});

test("a connection is not reused if the server will close it, or is the wrong node", async (t) => {
  const closing = [reply("Connection: close\r\n"), reply("", "1.0 200"), reply("", "1.1 421")];
  for (const text of closing) {
    const server = await scripted(t, (socket) => socket.write(text));
    const client = clientOf(server);
    for (let count = 0; count < 2; count++) await send(client).catch(({ cause }) => assert.equal(cause.status, 421));
    assert.equal(server.accepted.length, 2, text);
  }
});

test("the server may close a connection to end a body, while it is idle, or as a request arrives", async (t) => {
  const respond = (socket) => socket.write(reply());
  const script = [
    (socket) => socket.end("HTTP/1.1 200 OK\r\n\r\n[]"),
    respond,
    respond,
    (socket) => socket.end(),
    respond,
  ];
  const server = await scripted(t, (socket) => script.shift()(socket));
  const client = clientOf(server, { retryForMs: 60000 });
  assert.deepEqual([await send(client), await send(client)], [[], {}]);
  await once(server.accepted[1].end(), "close");
  assert.deepEqual([await send(client), await send(client), server.accepted.length], [{}, {}, 4]);
});

test("each option of TLS takes effect", async (t) => {
  const server = await secure(t);
  const ask = (tls, target = server) => send(clientOf(target, { tls: { ca, ...tls } }));
  for (const [tls, member, value] of [
    [{}, "name", false],
    [{ servername: "node.test" }, "name", "node.test"],
    [{ cert, key }, "peer", "leaf"],
    [{ pfx, passphrase: "word" }, "peer", "leaf"],
    [{ secureContext: createSecureContext({ ca, cert, key }) }, "peer", "leaf"],
    [{ ca: undefined, rejectUnauthorized: false }, "id", 7],
    [{ maxVersion: "TLSv1.2" }, "version", "TLSv1.2"],
    [{ secureProtocol: "TLSv1_2_method" }, "version", "TLSv1.2"],
    [{ ciphers: "TLS_AES_128_GCM_SHA256" }, "cipher", "TLS_AES_128_GCM_SHA256"],
    [{ localAddress: "127.0.0.2" }, "from", "127.0.0.2"],
  ])
    assert.equal((await ask(tls))[member], value);
  await assert.rejects(ask({ ca: undefined }), { code: "SELF_SIGNED_CERT_IN_CHAIN" });
  await assert.rejects(ask({ servername: "other.test" }), { code: "ERR_TLS_CERT_ALTNAME_INVALID" });
  await assert.rejects(ask({ crl }), { code: "CERT_REVOKED" });
  await assert.rejects(ask({ checkServerIdentity: () => new Error("not pinned") }), /not pinned/);
  await assert.rejects(ask({ pfx, passphrase: "wrong" }), { name: "Error", message: /mac verify/ });
  await assert.rejects(ask({ minVersion: "TLSv1.3" }, await secure(t, { maxVersion: "TLSv1.2" })), /version/);
});

test("TLS sends the name of the host, and resumes its session", async (t) => {
  setDefaultResultOrder("ipv4first");
  const client = clientOf({ url: (await secure(t)).url.replace("127.0.0.1", "localhost") }, { tls: { ca } });
  assert.equal((await send(client)).name, "localhost");
  client.close();
  assert.equal((await send(client)).isResumed, true);
});

test("the options of an agent limit the connections, and choose a Unix socket", async (t) => {
  const [unused, local] = [await secure(t), await secure(t, { keepAliveTimeout: 0 }, "node.sock")];
  const client = clientOf(unused, { tls: { ca, socketPath: "node.sock", maxSockets: 1 } });
  await Promise.all([client.start("A"), client.start("B")]);
  assert.deepEqual([unused.accepted.length, local.accepted.length], [0, 1]);
});

test("the option proxyEnv leads through a proxy", async (t) => {
  const [server, proxy] = [await secure(t), await plain(t)];
  proxy.on("connect", (_, socket) => {
    socket.write("HTTP/1.1 200 OK\r\n\r\n");
    server.emit("connection", socket);
  });
  assert.equal(await clientOf(server, { tls: { ca, proxyEnv: { HTTPS_PROXY: proxy.url } } }).start("A"), 7);
  assert.equal(proxy.accepted.length, 1);
});

test("a library that wraps node:http later sees the requests", async (t) => {
  const server = await plain(t);
  const agent = http.Agent.prototype;
  for (const [name, owner] of Object.entries({ request: http, addRequest: agent, createConnection: agent })) {
    const client = clientOf(server);
    await client.start("A");
    client.close();
    const { mock } = t.mock.method(owner, name);
    await client.start("A").finally(() => mock.restore());
    assert.equal(mock.callCount(), 1);
  }
});

/** Runs a program that starts two workflows, and returns what it prints once it has ended by itself. */
async function runProgram({ url }, { prelude = "", tls, env }) {
  const [command, ...args] = commandFor(`${prelude}
    const { Client } = await import("clusterd");
    const client = new Client(${JSON.stringify({ urls: url, token: "t", tls })});
    process.stdout.write([await client.start("A"), await client.start("A")].join());
    // Deno also lists the sockets that do not keep it alive. This timer comes before an idle connection is closed.
    if (process.versions.deno) (await import("node:timers")).setTimeout(() => process.exit(1), 25000).unref();
    else process.stdout.write(process.getActiveResourcesInfo?.().filter((kind) => /TCP/.test(kind)).join() ?? "");`);
  return (await promisify(execFile)(command, args, { env: { ...process.env, ...env } })).stdout;
}

test("a program trusts NODE_EXTRA_CA_CERTS or its option, and its idle connection lets it end", async (t) => {
  const server = await secure(t);
  assert.equal(await runProgram(server, { env: { NODE_EXTRA_CA_CERTS: "ca.pem" } }), "7,7");
  assert.equal(await runProgram(server, { tls: { ca, cert, key } }), "7,7");
});

test("an aborted request is not sent again, and lets its program end", async (t) => {
  let count = 0;
  const server = await scripted(t, (socket) => ++count !== 2 && socket.write(reply()));
  const [command, ...args] = commandFor(`const { Client } = await import("clusterd");
    const { transport } = new Client({ urls: "${server.url}", token: "t" });
    await transport.request({ method: "GET", path: "/" });
    await new Promise((resolve) => setTimeout(resolve, 20));
    await transport.request({ method: "GET", path: "/", signal: AbortSignal.timeout(100) }).catch(() => {});`);
  await promisify(execFile)(command, args);
  assert.equal(server.accepted.length, 1);
});

test("a library that wrapped node:http before the import can redirect the requests to a proxy", async (t) => {
  const [server, proxy] = [await plain(t), await plain(t)];
  const prelude = `import http from "node:http";
    const original = http.request;
    http.request = function request(options) { return original({ ...options, port: ${proxy.address().port} }); };`;
  assert.equal(await runProgram(server, { prelude }), "7,7");
  assert.equal(server.accepted.length, 0);
});
