// Identifies the code of this program, so that a replay compares arguments only with what the same code has recorded.
import { createHash, randomBytes, type Hash } from "node:crypto";
import { existsSync, readdirSync, readFileSync, realpathSync, statSync } from "node:fs";
import { dirname, join, relative } from "node:path";

const ENTRIES_MAX = 20_000; // A project with more files and directories gets no digest.
const SOURCE = /\.[cm]?[jt]sx?$|^(package(-lock)?\.json|pnpm-lock\.yaml|(yarn|bun|deno)\.lock)$/;

/** Adds the sources and the lock files of the outermost package around the main script, which may be a workspace. */
function addSources(hash: Hash): void {
  let root: string | undefined;
  for (let at = realpathSync(process.argv[1]!); at !== dirname(at); at = dirname(at))
    if (existsSync(join(dirname(at), "package.json"))) root = dirname(at);
  if (root === undefined) throw new Error("the program is in no package");
  const directories = [root];
  let count = 0;
  for (const directory of directories) {
    const entries = readdirSync(directory, { withFileTypes: true }).sort((a, b) => (a.name < b.name ? -1 : 1));
    if ((count += entries.length) > ENTRIES_MAX) throw new Error("the project is too large");
    for (const entry of entries) {
      const path = join(directory, entry.name);
      if (entry.isDirectory() && entry.name !== "node_modules" && entry.name !== ".git") directories.push(path);
      if (entry.isDirectory() || !SOURCE.test(entry.name)) continue;
      hash.update(`\0${relative(root, path)}\0`).update(readFileSync(path));
      if (statSync(path).mtimeMs > performance.timeOrigin) throw new Error("the program may have an earlier version");
    }
  }
}

let identity: number | undefined;

/** In doubt, the identity is that of this process alone. */
export function codeIdentity(): number {
  if (identity !== undefined) return identity;
  const hash = createHash("sha256").update(`${process.version} ${process.env.CLUSTERD_BUILD}`);
  try {
    if (!process.env.CLUSTERD_BUILD) addSources(hash);
  } catch {
    hash.update(randomBytes(16));
  }
  return (identity = hash.digest().readUInt32BE());
}
