// Uses a client whose types were generated from the node's OpenAPI document. It must compile without a cast.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import createClient from "openapi-fetch";
import type { components, paths } from "./api.js";

const [baseUrl, token] = process.argv.slice(2);
const client = createClient<paths>({ baseUrl, headers: { Authorization: `Bearer ${token}` } });

function ok<T>(result: { data?: T; error?: components["schemas"]["Problem"] }): T {
  assert.ok(result.data !== undefined, result.error?.detail);
  return result.data;
}

const files = [{ path: "hello.flow", text: readFileSync("hello.flow", "utf8") }];
ok(await client.POST("/v1/definitions", { body: { files } }));

const started: number[] = [];
for (const key of ["a", "b", "c"]) {
  const params = { path: { name: "Hello" }, query: { wait: "30s" }, header: { "Idempotency-Key": key } };
  const outcome = ok(await client.POST("/v1/workflows/{name}/start", { params, body: { names: ["Ada", "Grace"] } }));
  const state: components["schemas"]["InstanceState"] = outcome.state;
  assert.deepEqual([state, outcome.result], ["completed", ["hello, Ada", "hello, Grace"]]);
  started.unshift(outcome.id);
}
assert.equal(ok(await client.GET("/v1/instances/{id}", { params: { path: { id: "key:c" } } })).id, started[0]);

const listed: components["schemas"]["Instance"][] = [];
let after: number | undefined;
do {
  const query = { process: "Hello", state: "completed", limit: 2, after } as const;
  const page = ok(await client.GET("/v1/instances", { params: { query } }));
  listed.push(...page.items);
  after = page.next ?? undefined;
} while (after !== undefined);
assert.equal(listed.map((instance) => instance.id).join(), started.join());
// @ts-expect-error There is no such state.
const refused = await client.GET("/v1/instances", { params: { query: { state: "finished" } } });
assert.equal(refused.error?.code, "invalid");

const path = { key: "config/color" };
const put = (body: string, header: { "If-Match"?: string; "If-None-Match"?: "*" }) =>
  client.PUT("/v1/kv/{key}", { params: { path, header }, body, bodySerializer: (text) => text });
const { version } = ok(await put("blue", { "If-None-Match": "*" }));
ok(await put("green", { "If-Match": `"${version}"` }));
assert.equal((await put("red", { "If-Match": `"${version}"` })).error?.code, "precondition_failed");
assert.equal(ok(await client.GET("/v1/kv/{key}", { params: { path }, parseAs: "text" })), "green");

const sql = "SELECT count(*) FROM pi_instance WHERE finished_ms - started_ms < ?1";
assert.deepEqual(ok(await client.POST("/v1/sql", { body: { sql, parameters: [-1] } })).rows, [[0]]);
