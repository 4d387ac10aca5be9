// lint.py checks all JavaScript and TypeScript by these rules, which need no types. The client and
// the console also pass the stricter ones of tests/clients/eslint.config.js.
import js from "@eslint/js";
import { defineConfig } from "eslint/config";
import globals from "globals";
import ts from "typescript-eslint";

export default defineConfig(
  js.configs.recommended,
  {
    // Tests run in Node, and send some of their functions to a browser.
    languageOptions: { globals: { ...globals.node, ...globals.browser } },
    linterOptions: { reportUnusedDisableDirectives: "off" }, // They may be for the stricter rules.
    plugins: { "@typescript-eslint": ts.plugin },
    rules: { "no-unused-vars": ["error", { varsIgnorePattern: "^_$" }] },
  },
  { files: ["**/*.{ts,mts,cts}"], extends: [ts.configs.recommended] },
  {
    // These are the two halves of one script, which has a `model` of its own.
    files: ["kv/sim/report/*.js"],
    languageOptions: { sourceType: "script", globals: { model: "off" } },
  },
  { files: ["**/*.test.cjs"], languageOptions: { globals: globals.jest } },
);
