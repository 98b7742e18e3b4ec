// Loads the TypeScript SDK of a release from the git history.
import { execFileSync } from "node:child_process";
import { existsSync, mkdirSync, readdirSync, realpathSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { dirname, resolve } from "node:path";
import { buildSync } from "esbuild";

/** The releases that have workflow functions. */
export const COMMITS = {
  0.3: "4039593162c90fed63dc1829fc7530c58284b9fd",
  0.4: "9090b92cc7a5ed35aa72504cf74091e01b66b671",
  0.5: "2bb845ac6e018dc3bb505ad940a03cd8576782cc",
  0.6: "00ce566c7d18c519b9b331b3d1b8345a414b1bef",
  0.7: "b7cb1344f40e2f7a3ee15dd1615ec5d73b39c43b",
  0.8: "5d0b83dc7fea47f0da46fe091322f12cd68b715c",
  0.9: "a088b1380d170e7056304de1d5c08f271c84efcf",
};

function compile(release, directory) {
  const cwd = dirname(dirname(realpathSync("node_modules/esbuild"))); // The source tree.
  const input = execFileSync("git", ["archive", `${COMMITS[release]}:sdk/typescript/src`], { cwd, maxBuffer: 1 << 26 });
  mkdirSync(directory);
  execFileSync("tar", ["-x", "-C", directory], { input });
  writeFileSync(`${directory}/package.json`, "{}");
  const sources = readdirSync(directory, { recursive: true }).filter((name) => name.endsWith(".ts"));
  buildSync({ absWorkingDir: directory, entryPoints: sources, outdir: ".", format: "cjs", platform: "node" });
}

/** Returns the exports of some modules of a release, or of "today", as one object. */
export function load(release, ...modules) {
  const directory = resolve(release === "today" ? "node_modules/clusterd/dist" : `release-${release}`);
  if (!existsSync(directory)) compile(release, directory);
  return Object.assign({}, ...modules.map((name) => createRequire(import.meta.url)(`${directory}/${name}.js`)));
}
