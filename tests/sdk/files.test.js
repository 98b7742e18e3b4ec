// Files and directories: their transfers, their declaration, and the store of a TestCluster.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import * as fs from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { promisify } from "node:util";
import { ApiError, Client, Worker } from "clusterd";
import { startNode, TestCluster } from "clusterd/testing";

process.umask(0o022);
const TREE = { a: "", "a/b.txt": "644 b", "a/none": "", "a.sh": "755 run", key: "600 secret" };
const newPath = () => join(fs.mkdtempSync("files-"), "tree");

function write(root = newPath()) {
  fs.mkdirSync(root);
  for (const [path, entry] of Object.entries(TREE))
    if (entry) fs.writeFileSync(join(root, path), entry.slice(4), { mode: entry.slice(0, 3) });
    else fs.mkdirSync(join(root, path));
  return root;
}

function show(path) {
  const status = fs.statSync(path);
  return status.isFile() ? `${(status.mode & 0o777).toString(8)} ${fs.readFileSync(path)}` : "";
}

const read = (root) =>
  Object.fromEntries(fs.readdirSync(root, { recursive: true }).map((path) => [path, show(join(root, path))]));

const parameters = [
  { name: "tree", type: "directory" },
  { name: "script", type: "file" },
];
const declared = { parameters, result: { record: parameters } };
const worker = new Worker();
const copy = worker.step(
  "Copy",
  async ({ tree, script }, call) => ({
    tree: await call.outputDirectory(await call.inputDirectory(tree)),
    script: await call.outputFile(await call.inputFile(script), { keepMode: true }),
  }),
  { ...declared, retries: 0 },
);
worker.workflow("Twice", async (ctx, args) => ctx.call(copy, await ctx.call(copy, args)), declared);

let node;
before(async () => {
  node = await startNode();
  await node.serve(worker);
});
after(() => node.stop());

async function passesThroughSteps(client) {
  const [source, target] = [write(), newPath()];
  const args = {
    tree: await client.uploadDirectory(source),
    script: await client.upload(join(source, "a.sh"), { keepMode: true }),
  };
  const result = await client.run("Twice", args);
  assert.deepEqual(result, args);
  await client.downloadDirectory(result.tree, target);
  assert.deepEqual(read(target), TREE);
  await client.download(result.script, `${target}.sh`);
  assert.equal(show(`${target}.sh`), TREE["a.sh"]);
}

test("files and directories pass through the steps of a node", () => passesThroughSteps(node.client));

test("and through those of a TestCluster", async (t) => {
  const cluster = new TestCluster(worker).attach();
  t.after(() => cluster.detach());
  await passesThroughSteps(new Client());
  const file = { name: "x", size: 1, sha256: "0".repeat(64) };
  await assert.rejects(new Client().download(file, newPath()), /TestCluster has no file x/);
});

test("inputFile refuses a name that is not that of a file", async () => {
  const reader = new Worker();
  reader.task("Read", ({ file }, call) => call.inputFile(file));
  for (const name of ["", ".", "..", "a/.."]) {
    const file = { name, size: 1, sha256: "0".repeat(64) };
    await assert.rejects(new TestCluster(reader).run("Read", { file }), /cannot save the File/);
  }
});

test("a step of a TestCluster also takes paths", async () => {
  const tree = write();
  const result = await new TestCluster(worker).run("Twice", { tree, script: join(tree, "a.sh") });
  assert.deepEqual([result.tree.empty, result.script.mode], [["a/none"], "755"]);
});

test("clusterctl takes paths for the declared types, and downloads the result", async () => {
  const [source, target] = [write(), newPath()];
  const clusterctl = (...args) =>
    promisify(execFile)(process.env.CLUSTERCTL_PROGRAM, ["--data-dir", node.dataDir, "workflow", ...args]);
  const started = await clusterctl("start", "Twice", source, join(source, "a.sh"));
  const { stdout } = await clusterctl("wait", started.stdout.trim(), "--output-dir", target);
  assert.deepEqual(JSON.parse(stdout).tree, await node.client.uploadDirectory(source));
  assert.deepEqual(read(join(target, "tree")), TREE);
});

test("a single file has a mode only on request, because old signatures refuse it", async () => {
  const [file, target] = [await node.client.upload(join(write(), "a.sh")), newPath()];
  assert.deepEqual(Object.keys(file), ["name", "size", "sha256"]);
  await node.client.download({ ...file, mode: "600" }, target);
  assert.equal(show(target), "644 run");
  await node.client.download({ ...file, mode: "600" }, target, { keepMode: true });
  assert.equal(show(target), "600 run");
});

test("a download writes only to its target, and leaves nothing after a failure", async () => {
  const tree = await node.client.uploadDirectory(write());
  const [{ file }] = tree.files;
  const target = newPath();
  const download = (changes) => node.client.downloadDirectory({ ...tree, ...changes }, target);
  for (const path of ["../x", "a/../../x", join(process.cwd(), "x"), "", "a//b", "."]) {
    await assert.rejects(download({ files: [{ path, file }] }), /does not stay inside/);
    await assert.rejects(download({ empty: [path] }), /does not stay inside/);
  }
  await assert.rejects(download({ name: ".." }), /expected a Directory/);
  await assert.rejects(download({ empty: ["key"] }), /twice/);
  const absent = { path: "x", file: { ...file, sha256: "0".repeat(64) } };
  await assert.rejects(download({ files: [...tree.files, absent] }), ApiError);
  assert.deepEqual(fs.readdirSync(join(target, "..")), []);
  fs.mkdirSync(target);
  fs.symlinkSync("..", join(target, "a"));
  await assert.rejects(download(), /is not empty/);
});

test("a directory has at most 5,000 entries", async () => {
  const root = write();
  for (let count = Object.keys(TREE).length; count <= 5000; count++)
    fs.linkSync(join(root, "key"), join(root, `${count}`));
  await assert.rejects(node.client.uploadDirectory(root), /more than 5000 entries/);
});
