// Runs the workflow of words.flow the given number of times, and prints each result.
import { readFile } from "node:fs/promises";
import { Client } from "clusterd";

const client = new Client();
await client.register(await readFile(new URL("words.flow", import.meta.url), "utf8"));
for (let count = 0; count < Number(process.argv[2] ?? 1); count++) {
  console.log(await client.run("TotalWords", { texts: ["one two three", "word ".repeat(count)] }));
}
