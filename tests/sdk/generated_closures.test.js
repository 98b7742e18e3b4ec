// Generates workflow functions with loops and closures, and compares what each attempt of each run saw with running it at
// its call. SEED or SEEDS=FIRST-LAST selects other functions. WORKER_RUNTIME runs the worker on Deno or Bun.
import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { startNode } from "clusterd/testing";
import { seeded } from "./generated.js";
import { spawnWorker } from "./helpers.js";

// Each loop runs BODY with `i` from 0 to `count` - 1. Only some give each iteration its own `i`.
const LOOPS = [
  "for (let i = 0; i < count; i++) { BODY }",
  "for (var i = 0; i < count; i++) { BODY }",
  "let i = -1; while (++i < count) { BODY }",
  "for (const i of Array(count).keys()) { BODY }",
  "for (let row = 0; row < count; row += 7) for (var i = row; i < Math.min(row + 7, count); i++) { BODY }",
];

// How `value` changes: never, in every iteration, for one iteration only, or to a new object.
const CHANGES = ["", "value = i * 3;", 'value = i === RARE ? "USD" : "EUR";', "value = { at: i };"];

// How the run gets to its variables.
const CALLS = [
  'ctx.run("step", () => see(i, value), OPTIONS)',
  'ctx.run("step", async () => later(see(i, value)), OPTIONS)',
  'ctx.run("step", (n, given) => later(see(n, given)), { ...OPTIONS, args: [i, value] })',
  'ctx.run("step", ((n) => later(see(n, value))).bind(null, i), OPTIONS)',
  'ctx.run("step", () => later(see(i, read())), OPTIONS)',
  'ctx.run("step", () => later(see(i, getHidden())), OPTIONS)',
  "wrapped(ctx, () => later(see(i, value)), OPTIONS)",
];

const HELPERS = `
  const wrapped = (ctx, work, options) => ctx.run("step", () => work(), options);
  const cell = (held) => [() => held, (next) => (held = next)];`;

function generate(pick, count, options) {
  const one = (list) => list[pick(list.length)];
  const pause = one(["", `if (i % ${Math.ceil(count / 3)} === 0) await ctx.sleep(1);`]);
  const body = `${one(CHANGES)} setHidden(value); runs.push(${one(CALLS)}); ${pause}`;
  return `async (ctx, { count }) => {
    let value = "first";
    const [runs, read, [getHidden, setHidden]] = [[], () => value, cell()];
    ${one(LOOPS).replace("BODY", body)}
    ${one(["", 'value = "last"; setHidden(value);'])}
    return Promise.all(runs);
  }`
    .replace("RARE", pick(count))
    .replace("OPTIONS", JSON.stringify(options));
}

function expectedOf({ source, count }) {
  const body = new Function("see", "later", `${HELPERS} return ${source}`)(
    (...seen) => seen,
    (seen) => seen,
  );
  return body({ run: (_, work, { args = [] }) => work(...args), sleep() {} }, { count });
}

/** Steps note what they see in a file. Some fail at first, and one ends the process once. */
function workerCode(programs, file) {
  return `
    import { appendFileSync, existsSync, writeFileSync } from "node:fs";
    import { currentCall } from "clusterd";
    ${HELPERS}
    const later = (seen) => sleep(1, seen);
    const seer = ({ name, failEvery, crashAt }) => (...seen) => {
      appendFileSync("${file}", JSON.stringify([name, seen]) + "\\n");
      if (seen[0] === crashAt && !existsSync("${file}" + name)) {
        writeFileSync("${file}" + name, "");
        process.kill(process.pid, "SIGKILL");
      }
      if (seen[0] % failEvery === 0 && currentCall().attempt === 1) throw new Error("a first attempt");
      return seen;
    };
    ${programs
      .map(
        ({ source, ...how }) =>
          `{ const see = seer(${JSON.stringify(how)}); worker.workflow("${how.name}", ${source}); }`,
      )
      .join("\n")}`;
}

async function check(t, programs, options) {
  const [node, directory] = [await startNode(), mkdtempSync(join(tmpdir(), "closures-"))];
  const file = join(directory, "seen");
  t.after(() => node.stop().then(() => rmSync(directory, { recursive: true })));
  let crashes = 0;
  const spawn = () => spawnWorker(t, node, workerCode(programs, file), options);
  let child = spawn();
  await child.connected;
  for (const program of programs) {
    const result = node.client.run(program.name, { count: program.count });
    while (!(await Promise.race([result, child.exited.then(() => false)]))) {
      assert.ok(program.crashAt !== undefined && crashes++ < programs.length, child.printed);
      child = spawn();
    }
    const expected = await expectedOf(program);
    const lines = readFileSync(file, "utf8").trim().split("\n");
    for (const [name, seen] of lines.map((line) => JSON.parse(line)))
      if (name === program.name) assert.deepEqual(seen, expected[seen[0]], program.source);
    assert.deepEqual(await result, expected, program.source);
  }
  assert.equal(crashes, programs.filter(({ crashAt }) => crashAt !== undefined).length);
}

const [first, last = first] = (process.env.SEEDS ?? process.env.SEED ?? "1").split("-").map(Number);
for (let seed = first; seed <= last; seed++) {
  const pick = seeded(`closures ${seed}`);
  const programOf = (count, index, crashes) => {
    const retries = crashes || pick(4) > 0 ? 5 : 0;
    return {
      name: `Loop${index}`,
      count,
      source: generate(pick, count, { retries, backoffMs: 1 }),
      failEvery: retries > 0 ? Math.ceil(count / 60) * (1 + pick(9)) : undefined,
      crashAt: crashes ? pick(count) : undefined,
    };
  };
  const calm = [1, 1, 1, ...Array(16).fill(60), 2000].map((count, index) => programOf(count, index, false));
  const crashing = [1, 60, 2000].map((count, index) => programOf(count, index, true));
  test(`seed ${seed}: runs that wait for a slot or are retried`, (t) => check(t, calm, {}));
  test(`seed ${seed}: the same without a cache`, (t) => check(t, calm.slice(0, 8), { cache: 0 }));
  test(`seed ${seed}: runs whose worker crashes`, (t) => check(t, crashing, { concurrency: 64 }));
}
