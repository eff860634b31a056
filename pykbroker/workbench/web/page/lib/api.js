// Calls of the HTTP API. A failure is an Error with the broker's message and the `status`.

import { parseJson } from "./long.js";

export const MAX_SAVED_BYTES = 200e6; // of a topic that is downloaded or uploaded
const MAX_SCHEMA_BYTES = 10e6;

export const uncheckedBrokers = (about) => [...about.absent_brokers, ...about.other_brokers];
export const keepToken = (token) => sessionStorage.setItem("token", token);

// Leaves out parameters that are null or empty.
export function queryOf(parameters = {}) {
  const text = (value) => (typeof value === "object" ? JSON.stringify(value) : value);
  const given = Object.entries(parameters).filter(([, value]) => value != null && value !== "");
  return given.length ? `?${new URLSearchParams(given.map(([name, value]) => [name, text(value)]))}` : "";
}

async function request(path, { type = "application/json", ...options } = {}) {
  // fetch() rejects some characters in a header. No token has them, so the broker gets a wrong one.
  const token = sessionStorage.getItem("token")?.replace(/[^!-~]/gu, encodeURIComponent);
  const headers = { "Content-Type": type, ...(token && { Authorization: `Bearer ${token}` }) };
  const response = await fetch(`api/${path}`, { ...options, headers }).catch(lostConnection);
  if (response.ok) return response;
  const isOurs = response.headers.get("Content-Type") === "application/json";
  const ofProxy = `A proxy in front of pykbroker responded with HTTP status ${response.status}. See the proxy's log.`;
  throw failure(isOurs ? (await resultOf(response)).message : ofProxy, response.status);
}

export async function get(path, parameters, signal) {
  return resultOf(await request(path + queryOf(parameters), { signal }));
}

export async function getBlob(path, parameters) {
  return (await request(path + queryOf(parameters))).blob().catch(lostConnection);
}

export async function post(path, body = {}, signal) {
  return resultOf(await request(path, { method: "POST", body: JSON.stringify(body), signal }));
}

// Posts records, or a file of them. A retry after a lost response, also a proxy's, would double them.
export async function write(path, body, file) {
  const options = { method: "POST", body: JSON.stringify(body) };
  if (file) {
    if (file.size > MAX_SAVED_BYTES) {
      throw new Error("The file is over 200 MB. Use `pykbroker load` for a saved topic, and else `pykbroker produce`.");
    }
    options.body = new Blob([options.body, "\n", await read(file, "readAsArrayBuffer")]);
    options.type = "application/x-pykbroker-upload";
  }
  return request(path, options).then(resultOf).catch((error) => {
    if (error.status && ![502, 504].includes(error.status)) throw error;
    throw failure(`The write may have happened. Check the topic before you try again. ${error.message}`, error.status);
  });
}

// Returns a schema file as bytes for JSON, because the broker supports more encodings than File.text().
export async function upload(file) {
  if (file.size > MAX_SCHEMA_BYTES) throw new Error(`${file.name} is over 10 MB, which is too large for a schema.`);
  return { base64: (await read(file, "readAsDataURL")).split(",")[1] ?? "" };
}

function read(file, method) {
  return new Promise((resolve, reject) => {
    const reader = new FileReader();
    reader.onload = () => resolve(reader.result);
    reader.onerror = () => reject(new Error(`${file.name} cannot be read. If it has changed or moved, choose it again.`));
    reader[method](file);
  });
}

// The connection can be lost before the response, or within its body.
function lostConnection(error) {
  throw error.name === "AbortError" ? error : failure("Cannot reach pykbroker. Is it still running?", 0);
}

const resultOf = async (response) => parseJson(await response.text().catch(lostConnection));
const failure = (message, status) => Object.assign(new Error(message), { status });
