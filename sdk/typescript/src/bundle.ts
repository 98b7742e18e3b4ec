// Sends a .flow file with the files that it names, to register its definitions or to run its jobs.
import { readFile } from "node:fs/promises";
import type { Diagnostic } from "./records.js";
import type { Transport } from "./transport.js";
import { encode } from "./values.js";

export interface RegisterOptions {
  /** The file name for messages. The default is "main.flow". */
  path?: string;
  /** Maps each name in a `files` setting to a local path. */
  files?: Record<string, string>;
  /** Gets each warning about the source. The default prints it on standard error. */
  onWarning?: (warning: Diagnostic) => void;
}

function printWarning({ path, line, column, severity, message }: Diagnostic): void {
  console.error(`${path}:${line}:${column}: ${severity}: ${message}`);
}

export async function sendBundle<T>(
  transport: Transport,
  route: string,
  text: string,
  options: RegisterOptions,
): Promise<T> {
  const attachments = await Promise.all(
    Object.entries(options.files ?? {}).map(async ([path, local]) => ({
      path,
      base64: await readFile(local, "base64"),
    })),
  );
  const body = encode({ files: [{ path: options.path ?? "main.flow", text }], attachments });
  const response = await transport.write<T & { diagnostics?: Diagnostic[] }>({ method: "POST", path: route, body });
  for (const warning of response.diagnostics ?? []) (options.onWarning ?? printWarning)(warning);
  return response;
}
