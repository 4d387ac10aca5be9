// typescript_test.py runs this in a folder that has a copy of the client as "client", and one of
// http/console as "console".
import js from "@eslint/js";
import { defineConfig } from "eslint/config";
import ts from "typescript-eslint";

export default defineConfig(js.configs.recommended, ts.configs.strictTypeChecked, {
  languageOptions: {
    parserOptions: {
      project: ["client/tsconfig.json", "console/tsconfig.json"],
      tsconfigRootDir: process.cwd(),
    },
  },
  rules: {
    "no-undef": "off", // The type checker knows the browser's names, and finds the others.
    "max-len": ["error", 100],
    "max-lines": ["error", 500],
    "max-lines-per-function": ["error", 70],
    "@typescript-eslint/restrict-template-expressions": ["error", { allowNumber: true }],
  },
});
