// Turns a local directory into a Directory value and back. The value lists Files, so a FileStore does all transfers.
// The order and the limits are those of src/executor/calls/directory_listing.c, so equal trees give equal values.
import { randomUUID } from "node:crypto";
import { mkdir, readdir, rename, rm, stat } from "node:fs/promises";
import { basename, dirname, join, resolve, sep } from "node:path";
import { ClusterdError } from "./errors.js";
import { modeOf, withMode, type FileStore, type FileValue } from "./files.js";

const ENTRIES_MAX = 5000;
const PATH_BYTES = 700;
const TRANSFERS = 8;

/** A value of the type Directory. Its paths are relative, with `/` between their parts. */
export interface DirectoryValue {
  name: string;
  files: { path: string; file: FileValue }[];
  /** The subdirectories that have no entries. */
  empty?: string[];
}

const isName = (name: unknown) =>
  typeof name === "string" && !["", ".", ".."].includes(name) && !["/", sep, "\0"].some((one) => name.includes(one));

/** Transfers several items at a time. After an error it waits for those that have begun, so the caller can clean up. */
async function transferAll<T, Result>(items: T[], transfer: (item: T) => Promise<Result>): Promise<Result[]> {
  const results: Result[] = [];
  const errors: unknown[] = [];
  const queue = items.entries();
  const work = async () => {
    for (const [index, item] of queue) if (errors.length === 0) results[index] = await transfer(item);
  };
  await Promise.all(Array.from({ length: TRANSFERS }, () => work().catch((error) => errors.push(error))));
  if (errors.length > 0) throw errors[0];
  return results;
}

/** Follows symbolic links, as `clusterctl` does. */
async function list(root: string): Promise<{ files: { path: string; mode: number }[]; empty: string[] }> {
  const found = { files: [] as { path: string; mode: number }[], empty: [] as string[] };
  let count = 0;
  const visit = async (inner: string): Promise<void> => {
    const names = await readdir(join(root, inner));
    if ((count += names.length) > ENTRIES_MAX)
      throw new ClusterdError(`${root} has more than ${ENTRIES_MAX} entries; pass it as an archive`);
    if (names.length === 0 && inner) found.empty.push(inner);
    for (const name of names.sort((one, other) => Buffer.compare(Buffer.from(one), Buffer.from(other)))) {
      const path = inner ? `${inner}/${name}` : name;
      if (Buffer.byteLength(path) > PATH_BYTES)
        throw new ClusterdError(`the path ${path} in ${root} is longer than ${PATH_BYTES} bytes; pass an archive`);
      const status = await stat(join(root, path));
      if (status.isDirectory()) await visit(path);
      else if (status.isFile()) found.files.push({ path, mode: status.mode });
      else throw new ClusterdError(`cannot upload ${join(root, path)}: it is neither a regular file nor a directory`);
    }
  };
  await visit("");
  return found;
}

export async function uploadDirectory(
  store: FileStore,
  root: string,
  name = basename(resolve(root)),
): Promise<DirectoryValue> {
  if (!isName(name)) throw new TypeError(`${JSON.stringify(name)} cannot be the name of a directory`);
  const { files, empty } = await list(root);
  const send = async ({ path, mode }: (typeof files)[number]) => ({
    path,
    file: withMode(await store.put(join(root, path), basename(path)), mode),
  });
  return { name, files: await transferAll(files, send), empty };
}

function checkDirectory(directory: DirectoryValue): void {
  const { name, files, empty = [] } = Object(directory) as DirectoryValue;
  if (!isName(name) || !Array.isArray(files) || !Array.isArray(empty) || !files.every((entry) => entry?.file?.sha256))
    throw new TypeError("expected a Directory, which has a name and a list of files");
  const seen = new Set<string>();
  for (const path of [...files.map((entry) => entry.path), ...empty]) {
    if (typeof path !== "string" || !path.split("/").every(isName))
      throw new TypeError(`the path ${JSON.stringify(path)} does not stay inside the directory ${name}`);
    if (seen.has(path)) throw new TypeError(`the directory ${name} has the path ${path} twice`);
    seen.add(path);
  }
}

/** It fills a new directory and then renames that, so no link that is already in the target can lead elsewhere. */
export async function downloadDirectory(store: FileStore, directory: DirectoryValue, target: string): Promise<void> {
  checkDirectory(directory);
  const present = await readdir(target).catch((error) => (error.code === "ENOENT" ? [] : Promise.reject(error)));
  if (present.length > 0)
    throw new ClusterdError(
      `cannot download ${directory.name}: ${target} is not empty; remove it, or use another path`,
    );
  const partial = join(dirname(resolve(target)), `.${randomUUID()}.partial`);
  try {
    for (const path of new Set([".", ...(directory.empty ?? []), ...directory.files.map(({ path }) => dirname(path))]))
      await mkdir(join(partial, path), { recursive: true });
    await transferAll(directory.files, ({ path, file }) => store.get(file, join(partial, path), modeOf(file)));
    await rename(partial, resolve(target));
  } finally {
    await rm(partial, { recursive: true, force: true });
  }
}
