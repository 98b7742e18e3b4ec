// The stored files of a TestCluster. They stay in memory for as long as the TestCluster does.
import { readFile, writeFile } from "node:fs/promises";
import { ApiError } from "../errors.js";
import { valueOf, type FileStore, type FileValue } from "../files.js";

export class MemoryStore implements FileStore {
  readonly #contents = new Map<string, Buffer>();

  async put(path: string, name: string): Promise<FileValue> {
    const data = await readFile(path);
    const file = valueOf(data, name);
    this.#contents.set(file.sha256, data);
    return file;
  }

  async get({ name, sha256 }: FileValue, path: string, mode: number): Promise<void> {
    const data = this.#contents.get(sha256);
    if (!data)
      throw new ApiError(404, { code: "not_found", detail: `the TestCluster has no file ${name}; upload it there` });
    await writeFile(path, data, { mode });
  }
}
