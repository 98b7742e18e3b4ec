// Compiles the callers of a release's TypeScript SDK against that SDK and against today's, and prints each error that only
// today's causes. The callers are the release's tests, its examples, the programs in its manual, and a generated use of each
// function and method as the callback of `map`, which passes more arguments than the release took.
//   node typescript_callers.js RELEASED_SOURCE TODAYS_SOURCE
import { readFileSync } from "node:fs";
import { resolve } from "node:path";
import ts from "typescript";

const [released, today] = process.argv.slice(2).map((path) => resolve(path));
const tools = new URL("../../node_modules", import.meta.url).pathname;
const PRIVATE = ["**/connections.test.js", "**/waits.test.js"]; // These read private members of the HTTP client.
const find = (directory, extensions) =>
  ts.sys.readDirectory(`${released}/${directory}`, extensions, ["**/node_modules", ...PRIVATE]);
const callers = new Map();

function compile(source, roots) {
  const sdk = `${source}/sdk/typescript/src`;
  const options = {
    strict: true,
    checkJs: true,
    allowJs: true,
    skipLibCheck: true,
    target: ts.ScriptTarget.ES2025,
    lib: ["lib.es2025.d.ts"],
    module: ts.ModuleKind.ES2022,
    moduleResolution: ts.ModuleResolutionKind.Bundler,
    moduleDetection: ts.ModuleDetectionKind.Force,
    types: ["node"],
    typeRoots: [`${tools}/@types`],
    paths: {
      clusterd: [`${sdk}/index.ts`],
      "clusterd/*": [`${sdk}/*.ts`, `${sdk}/*/index.ts`],
      ...Object.fromEntries(["zod", "@opentelemetry/api"].map((name) => [name, [`${tools}/${name}`]])),
    },
  };
  const host = ts.createCompilerHost(options);
  host.readFile = (path) => callers.get(path) ?? ts.sys.readFile(path);
  host.fileExists = (path) => callers.has(path) || ts.sys.fileExists(path);
  host.directoryExists = () => true; // The programs of the manual are in no directory.
  return ts.createProgram(roots, options, host);
}

function callbacks() {
  const index = `${released}/sdk/typescript/src/index.ts`;
  const program = compile(released, [index]);
  const checker = program.getTypeChecker();
  const lines = ['import * as sdk from "clusterd";'];
  function add(expression, symbol) {
    const signatures = checker.getTypeOfSymbol(symbol).getCallSignatures();
    if (signatures.some(({ parameters }) => parameters.length <= 1)) lines.push(`([] as never[]).map(${expression});`);
  }
  for (const exported of checker.getExportsOfModule(checker.getSymbolAtLocation(program.getSourceFile(index)))) {
    const symbol = exported.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(exported) : exported;
    if (symbol.flags & ts.SymbolFlags.Function) add(`sdk.${exported.name}`, symbol);
    if (!(symbol.flags & (ts.SymbolFlags.Class | ts.SymbolFlags.Interface))) continue;
    const type = checker.getDeclaredTypeOfSymbol(symbol);
    const parameters = type.typeParameters?.length ? `<${type.typeParameters.map(() => "any")}>` : "";
    for (const member of type.getProperties().filter(({ name }) => /^[a-z]\w*$/.test(name)))
      add(`(null! as sdk.${exported.name}${parameters}).${member.name}`, member);
  }
  if (lines.length === 1) throw new Error(`${index} exports no function`);
  return lines.join("\n");
}

/** Returns the message of each error, by its place. Callers have errors with both SDKs if they import other packages. */
function errorsWith(source) {
  const program = compile(source, [...callers.keys()]);
  const errors = new Map();
  for (const path of callers.keys()) {
    const file = program.getSourceFile(path);
    for (const { start, messageText } of program.getSemanticDiagnostics(file)) {
      const { line } = file.getLineAndCharacterOfPosition(start);
      const message = ts.flattenDiagnosticMessageText(messageText, "\n  ");
      errors.set(`${path}:${line + 1}`, `${file.text.split("\n")[line].trim()}\n  ${message}`);
    }
  }
  return errors;
}

for (const directory of ["tests", "examples"])
  for (const path of find(directory, [".ts", ".mts", ".js", ".mjs"])) {
    const text = readFileSync(path, "utf8");
    if (/from "clusterd[/"]/.test(text)) callers.set(path, text);
  }
for (const page of find("docs", [".md"]))
  for (const [, name, text] of readFileSync(page, "utf8").matchAll(/^```\w+ file=(\S+\.m?[jt]s)\n(.*?)^```/gms))
    callers.set(page.replace(/\.md$/, `/${name}`), text);
callers.set(`${released}/callbacks.ts`, callbacks());

const known = errorsWith(released);
const added = [...errorsWith(today)].filter(([place]) => !known.has(place));
for (const [place, message] of added) console.log(`${place}: ${message}`);
console.log(`${callers.size} TypeScript and JavaScript callers have ${added.length} new errors`);
process.exitCode = added.length > 0 ? 1 : 0;
