// Prints the public names of the TypeScript SDK for test_operations.py: the exported values, and the members of the
// exported classes and of the handles. Types of options and of records have no counterpart in Python.
import { fileURLToPath } from "node:url";
import ts from "typescript";

const HANDLES = ["Call", "Child", "Lease", "Lock", "Operation", "Request", "Stream", "TestInstance", "TestNode"];

const source = fileURLToPath(new URL("../../sdk/typescript/src/", import.meta.url));
const files = [`${source}index.ts`, `${source}testing/index.ts`, `${source}tracing.ts`];
const program = ts.createProgram(files, { module: ts.ModuleKind.NodeNext, noLib: true, types: [] });
const checker = program.getTypeChecker();

const isPublic = (declaration) =>
  ts.isIdentifier(declaration.name) &&
  !(ts.getCombinedModifierFlags(declaration) & ts.ModifierFlags.NonPublicAccessibilityModifier);

for (const file of files) {
  for (const alias of checker.getExportsOfModule(checker.getSymbolAtLocation(program.getSourceFile(file)))) {
    const symbol = alias.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(alias) : alias;
    if (!(symbol.flags & ts.SymbolFlags.Value) && !HANDLES.includes(alias.name)) continue;
    console.log(alias.name);
    const inherited = alias.name === "Client" && checker.getDeclaredTypeOfSymbol(symbol).getProperties();
    for (const member of inherited || (symbol.members?.values() ?? [])) {
      const declaration = member.valueDeclaration;
      if (declaration && isPublic(declaration)) console.log(`${alias.name}.${member.name}`);
    }
  }
}
