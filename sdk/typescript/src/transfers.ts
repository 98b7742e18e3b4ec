// The client's methods for files and directories.
import { Coordination } from "./coordination.js";
import { downloadDirectory, uploadDirectory, type DirectoryValue } from "./directories.js";
import { download, storeOf, upload, type FileOptions, type FileValue } from "./files.js";

/** A part of Client. */
export abstract class Transfers extends Coordination {
  /**
   * Stores a local file in the cluster. Use the returned value in a workflow within ten minutes.
   * @param name Its name in the cluster, or else the options.
   */
  upload(path: string, name?: string | FileOptions, options?: FileOptions): Promise<FileValue> {
    if (name && typeof name === "object") return this.upload(path, undefined, { ...name, ...options });
    return upload(storeOf(this.transport), path, name, options);
  }

  /** Saves the content of a File value as `path`, which appears only when its checksum has been verified. */
  download(file: FileValue, path: string, options?: FileOptions): Promise<void> {
    return download(storeOf(this.transport), file, path, options);
  }

  /**
   * Stores a local directory like `upload`, with its empty subdirectories and the modes of its files.
   * @throws ClusterdError if it has more than 5,000 entries.
   */
  uploadDirectory(path: string, name?: string): Promise<DirectoryValue> {
    return uploadDirectory(storeOf(this.transport), path, name);
  }

  /**
   * Saves a Directory value as `path`, which appears only when it is complete.
   * @throws ClusterdError if `path` exists and is not empty, and TypeError if a path in the value leads outside.
   */
  downloadDirectory(directory: DirectoryValue, path: string): Promise<void> {
    return downloadDirectory(storeOf(this.transport), directory, path);
  }
}
