// Prints the public names of the TypeScript SDK: what its entry point exports, and their members.
//   node list_typescript.js INDEX_TS
import ts from "typescript";

const entry = process.argv[2];
const options = { target: ts.ScriptTarget.ES2022, module: ts.ModuleKind.NodeNext, lib: ["lib.es5.d.ts"], types: [] };
const program = ts.createProgram([entry], options);
const checker = program.getTypeChecker();

const isPublic = (member) =>
  member.name !== "transport" && // only for the SDK's own modules
  !member.name.startsWith("#") &&
  !member.name.startsWith("__") &&
  !member.getJsDocTags().some(({ name }) => name === "internal") &&
  (member.declarations ?? []).every(
    (declaration) =>
      !program.isSourceFileDefaultLibrary(declaration.getSourceFile()) &&
      !(ts.getCombinedModifierFlags(declaration) & ts.ModifierFlags.NonPublicAccessibilityModifier),
  );

for (const exported of checker.getExportsOfModule(checker.getSymbolAtLocation(program.getSourceFile(entry)))) {
  const symbol = exported.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(exported) : exported;
  console.log(exported.name);
  if (symbol.flags & ts.SymbolFlags.Value && !exported.declarations.some(ts.isTypeOnlyExportDeclaration))
    console.log(`${exported.name} is a value`);
  for (const member of checker.getDeclaredTypeOfSymbol(symbol).getProperties().filter(isPublic))
    console.log(`${exported.name}.${member.name}`);
}
