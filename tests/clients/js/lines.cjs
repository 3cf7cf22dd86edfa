// The protocol of the JavaScript drivers: one call per line on standard input, as JSON, and one result per line.
// A driver's arguments are the directory of the npm packages and the endpoint.
"use strict";

const path = require("node:path");
const readline = require("node:readline");
const { createRequire } = require("node:module");

const [packages, endpoint] = process.argv.slice(2);

async function answer(operations, line) {
  try {
    const { operation, ...parameters } = JSON.parse(line);
    return { result: (await operations[operation](parameters)) ?? null };
  } catch (error) {
    return { error: `${error.name}: ${error.message}` };
  }
}

async function serve(operations) {
  for await (const line of readline.createInterface({ input: process.stdin })) {
    process.stdout.write(JSON.stringify(await answer(operations, line)) + "\n");
  }
}

module.exports = { endpoint, installed: createRequire(path.join(packages, "package.json")), serve };
