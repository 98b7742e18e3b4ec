// A worker whose values are encrypted. encrypted.py has the same in Python.
import { createRequire } from "node:module";

const { Client, Encryption, Worker } = createRequire(import.meta.url)("clusterd");
const worker = new Worker({ client: new Client({ codec: new Encryption(process.env.BENCH_KEY) }) });

worker.task("TsEncrypted", async ({ text }) => text);

await (process.argv[2] === "register" ? worker.declare() : worker.run());
