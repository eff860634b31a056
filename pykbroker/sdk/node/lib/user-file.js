"use strict";
// Finds the user's file that a kit is named after.

const path = require("node:path");
const { fileURLToPath } = require("node:url");
const { findRunner } = require("./runners/index.js");

const STACK_FRAME = /^\s+at (?:async )?(?:[^/\\]*? \()?(.+):\d+:\d+\)?$/gm;

const relative = (file) => path.relative(process.cwd(), file).replaceAll(path.sep, "/");

const isUsers = (file) => path.isAbsolute(file) && path.dirname(file) !== __dirname && !isInstalled(file);

const isInstalled = (file) => relative(file).split("/").includes("node_modules");

/** Returns the running test file or script. In a global setup that is the runner itself, so it returns the caller. */
function userFile() {
  const running = findRunner().file();
  if (running && !isInstalled(running)) return relative(running);
  const places = [...String(new Error().stack).matchAll(STACK_FRAME)].map(([, place]) => place);
  const callers = places.map((place) => (place.startsWith("file:") ? fileURLToPath(place) : place));
  return relative(callers.find(isUsers) ?? running ?? "node");
}

module.exports = { userFile };
