// Opens the web UI at the login link that is its argument. For each line of input, it prints the overview's problems.
import { createInterface } from "node:readline";
import { launchBrowser } from "../web/support.js";

const browser = await launchBrowser();
const page = await browser.newPage();
await page.goto(process.argv[2]);
for await (const line of createInterface({ input: process.stdin })) {
  await page.getByText(line).waitFor();
  const rows = await page.locator(".problem").evaluateAll((problems) =>
    problems.map((problem) => {
      const copy = problem.cloneNode(true); // What the page shows as code has backticks in the remedy.
      for (const code of copy.querySelectorAll("code")) code.textContent = `\`${code.textContent}\``;
      return copy.textContent;
    }),
  );
  console.log(JSON.stringify({ rows, none: (await page.getByText("No problems").count()) > 0 }));
}
await browser.close();
