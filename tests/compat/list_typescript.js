// Prints the public names of the TypeScript SDK: what its entry points export, their members, and their arguments.
//   node list_typescript.js SOURCE_DIRECTORY
import ts from "typescript";

const entries = Object.entries({ "": "index.ts", "testing.": "testing/index.ts" })
  .map(([prefix, file]) => [prefix, `${process.argv[2]}/${file}`])
  .filter(([, path]) => ts.sys.fileExists(path));
// Without strict null checks, an optional method has the signatures of a method.
const options = { strict: false, module: ts.ModuleKind.NodeNext, lib: ["lib.es5.d.ts"], types: [] };
const program = ts.createProgram(
  entries.map(([, path]) => path),
  options,
);
const checker = program.getTypeChecker();

const isPublic = (member) =>
  !["transport", "functions"].includes(member.name) && // only for the SDK's own modules
  !member.name.startsWith("#") &&
  !member.name.startsWith("__") &&
  !member.getJsDocTags().some(({ name }) => name === "internal") &&
  (member.declarations ?? []).every(
    (declaration) =>
      !program.isSourceFileDefaultLibrary(declaration.getSourceFile()) &&
      !(ts.getCombinedModifierFlags(declaration) & ts.ModifierFlags.NonPublicAccessibilityModifier),
  );

/** Prints each number of arguments that a function accepts, and the members of each options object. */
function printArguments(name, type) {
  for (const signature of [...type.getCallSignatures(), ...type.getConstructSignatures()]) {
    signature.parameters.forEach((parameter, position) => {
      const argument = checker.getNonNullableType(checker.getTypeOfSymbol(parameter));
      if (!(argument.flags & (ts.TypeFlags.Object | ts.TypeFlags.Intersection))) return;
      for (const member of argument.getProperties().filter((each) => isPublic(each) && each.declarations))
        console.log(`${name}(${position}: ${member.name})`);
    });
    for (let count = signature.minArgumentCount; count <= signature.parameters.length; count++)
      console.log(`${name} takes ${count}`);
  }
}

for (const [prefix, path] of entries) {
  for (const exported of checker.getExportsOfModule(checker.getSymbolAtLocation(program.getSourceFile(path)))) {
    const symbol = exported.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(exported) : exported;
    const name = prefix + exported.name;
    console.log(name);
    if (symbol.flags & ts.SymbolFlags.Value && !exported.declarations.some(ts.isTypeOnlyExportDeclaration)) {
      console.log(`${name} is a value`);
      printArguments(name, checker.getTypeOfSymbol(symbol));
    }
    for (const member of checker.getDeclaredTypeOfSymbol(symbol).getProperties().filter(isPublic)) {
      console.log(`${name}.${member.name}`);
      printArguments(`${name}.${member.name}`, checker.getTypeOfSymbol(member));
    }
  }
}
