// ESLint's rules for all JavaScript and TypeScript in the repository. tools/lint runs them.
import js from "@eslint/js";
import globals from "globals";
import typescript from "typescript-eslint";

const markup = ["innerHTML", "outerHTML", "insertAdjacentHTML", "srcdoc"];

export default [
  { ignores: ["build/", "build-*/", "**/dist/"] },
  js.configs.recommended,
  ...typescript.configs.recommended.map((config) => ({ ...config, files: ["**/*.ts", "**/*.mts"] })),
  {
    rules: {
      eqeqeq: "error",
      "no-eval": "error",
      "no-var": "error",
      "prefer-const": "error",
      "max-lines": ["error", 700],
    },
  },
  // The SDK passes `arguments` to checkCall, because a rest parameter would be a part of the public signature.
  { files: ["sdk/typescript/src/**"], rules: { "prefer-rest-params": "off" } },
  { ignores: ["web/**", "tools/site/**"], languageOptions: { globals: globals.node } },
  {
    files: ["web/**", "tools/site/**"],
    languageOptions: { globals: globals.browser },
    rules: {
      "max-lines-per-function": ["error", 80],
      "no-restricted-properties": [
        "error",
        ...markup.map((property) => ({ property, message: "Build elements with h(), so that text stays text." })),
      ],
    },
  },
  // Browser tests pass functions to the page.
  { files: ["tests/web/**"], languageOptions: { globals: globals.browser } },
];
