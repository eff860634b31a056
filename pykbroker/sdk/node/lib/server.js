"use strict";
// Finds or starts the pykbroker process, and calls its HTTP API.

const childProcess = require("node:child_process");
const http = require("node:http");
const https = require("node:https");
const net = require("node:net");
const { text } = require("node:stream/consumers");
const json = require("./json.js");

const INSTALL =
  "Install or upgrade pykbroker with `uv tool install`, as its README describes, " +
  "or set PYKBROKER to the path of the pykbroker program.";
const MAX_STDERR_CHARACTERS = 8000;
// Jest gives each test file new modules and new globals. Only Node's own modules are shared by the whole process.
const RUNNING = Symbol.for("pykbroker.running");

/** Starts `pykbroker kits` and returns its URL. The program exits when its stdin closes, so also after kill -9. */
function start(program, onEnd) {
  return new Promise((resolve, reject) => {
    // Detached, because Ctrl-C must not stop the broker while a runner in watch mode or a cleanup hook still needs it.
    const child = childProcess.spawn(program, ["kits"], { env: process.env, detached: true, windowsHide: true });
    let stdout = "";
    let stderr = "";
    child.on("error", (error) => {
      const problem = error.code === "ENOENT" ? "was not found" : `could not be started (${error.code})`;
      reject(new Error(`The program ${program} ${problem}. ${INSTALL}`));
    });
    child.on("close", (code, signal) => {
      onEnd();
      const problem = `exited with ${signal ?? `code ${code}`} before it was ready, so it may be too old`;
      reject(new Error(`\`${program} kits\` ${problem}. ${INSTALL}\n${stderr}`));
    });
    child.stderr?.setEncoding("utf8").on("data", (data) => (stderr = (stderr + data).slice(-MAX_STDERR_CHARACTERS)));
    child.stdout?.setEncoding("utf8").on("data", (data) => {
      stdout += data;
      const ready = /^pykbroker http: (\S+)\r?\n/m.exec(stdout);
      if (!ready) return;
      for (const handle of [child, child.stdin, child.stdout, child.stderr]) handle.unref();
      resolve(ready[1]);
    });
  });
}

/** Returns whether `pykbroker env` has set the URL, and its broker is down. A shell keeps the variables for longer. */
async function isLeftOver(url) {
  if (!process.env.PYKBROKER_RUN_ID?.trim() || process.env.PYKBROKER_RUN?.trim()) return false;
  const [, host, port] = /^http:\/\/\[?([^/\]]+)\]?:(\d+)\/*$/.exec(url) ?? [];
  if (!port) return false;
  return new Promise((resolve) => {
    const socket = net.connect(Number(port), host).on("error", () => resolve(true));
    socket.on("connect", () => {
      socket.destroy();
      resolve(false);
    });
  });
}

/** Returns the URL and token of the server that the environment names, or else of this process's own server. */
async function findServer() {
  const url = process.env.PYKBROKER_HTTP_URL?.trim();
  if (url && !(await isLeftOver(url))) {
    return { url: url.replace(/\/+$/, ""), token: process.env.PYKBROKER_HTTP_TOKEN?.trim() };
  }
  const program = process.env.PYKBROKER?.trim() || "pykbroker";
  const running = (childProcess[RUNNING] ??= new Map());
  if (!running.has(program)) running.set(program, start(program, () => running.delete(program)));
  return { url: await running.get(program) };
}

/** Sends one request without a timeout. It does not use fetch(), which tests often mock and which times out. */
async function request(server, method, path, args = {}) {
  const body = json.stringify(args);
  const headers = { "Content-Type": "application/json" };
  if (server.token) headers.Authorization = `Bearer ${server.token}`;
  let response, content;
  try {
    response = await new Promise((resolve, reject) => {
      const client = server.url.startsWith("https:") ? https : http;
      const options = { method, headers, agent: false }; // the global agent may use a proxy
      const sent = client.request(server.url + path, options, resolve).on("error", reject);
      sent.end(method === "DELETE" ? undefined : body);
    });
    content = await text(response);
  } catch (cause) {
    throw new Error(`pykbroker at ${server.url} did not respond: ${cause.message || cause.code}`, { cause });
  }
  const status = response.statusCode;
  if (!response.headers["content-type"]?.startsWith("application/json")) {
    throw new Error(`${server.url} is not pykbroker's HTTP API: status ${status}, ${content.slice(0, 200)}`);
  }
  const result = json.parse(content);
  if (status >= 300) throw Object.assign(new Error(result?.message ?? content), { status });
  return result;
}

module.exports = { findServer, request };
