// Where the view Wire gets its requests: from the brokers, or from a file that it has saved.

import { post } from "../../lib/api.js";
import { bytes, count } from "../../lib/format.js";
import { download, toast } from "../../lib/parts.js";

const FORMAT = "pykbroker wire";
const VERSION = 1;
const MAX_SAVED = 5000;
const MAX_FILE_BYTES = 100e6;

const typed = (type, names) => Object.fromEntries(names.split(" ").map((name) => [name, type]));
const REQUEST = {
  ...typed("number", "id broker version correlation_id took_ms request_bytes response_bytes"),
  ...typed("string", "client address api about answer"),
  ...typed(["string"], "topics groups"),
  ...typed("boolean", "is_waiting is_routine is_before_gap"),
  messages: typed("string", "request response"),
};
const CLIENT = {
  name: "string",
  ...typed(["string"], "software users hosts"),
  ...typed("number", "connections errors"),
};

const contains = (text, part = "") => text.toLowerCase().includes(part.trim().toLowerCase());

export class Live {
  constructor(view) {
    this.view = view;
  }

  clients(match, limit) {
    return this.view.get("clients", { match, limit });
  }

  recent(client) {
    return this.view.get(`clients/recent${client == null ? "" : `?${new URLSearchParams({ client })}`}`);
  }

  async requests(question) {
    // The empty client id is a filter too, which view.get would leave out.
    const query = new URLSearchParams(Object.entries(question).filter(([, value]) => value != null));
    const found = await this.view.get(`wire/requests?${query}`);
    if (!found.is_recording) await post("wire/record", {}, this.view.signal);
    return found;
  }

  detail({ broker, id }) {
    return this.view.get("wire/request", { broker, id });
  }
}

export class Saved {
  // Throws an Error that says what is wrong with the file.
  static async read(file) {
    const refusal = (reason) => new Error(`${file.name} ${reason}.`);
    const foreign = refusal("is not a file from “Download requests”");
    if (file.size > MAX_FILE_BYTES) throw refusal(`is larger than ${bytes(MAX_FILE_BYTES)}`);
    const text = await textOf(file);
    if (!text.trim()) throw refusal("is empty");
    let content;
    try {
      content = JSON.parse(text);
    } catch {
      throw text.includes(`"${FORMAT}"`) ? refusal("is damaged or cut short: it is not complete JSON") : foreign;
    }
    if (content?.format !== FORMAT) throw foreign;
    if (content.version > VERSION) throw refusal("was saved by a newer pykbroker. Open it there");
    const place = misfit(content, { clients: [CLIENT], requests: [REQUEST] }, "");
    if (place) throw refusal(`is damaged: ${place.slice(1)} is missing or wrong`);
    return new Saved(file.name, content);
  }

  constructor(name, { clients, requests, has_gaps: hasGaps }) {
    this.name = name;
    this.known = clients;
    this.rows = requests.toSorted((a, b) => b.id - a.id);
    this.hasGaps = Boolean(hasGaps);
  }

  async clients(match, limit = 100) {
    const clients = this.known.filter((one) => contains(one.name, match));
    return { total: clients.length, clients: clients.slice(0, limit) };
  }

  async recent() {
    return { clients: [], rebalances: [] };
  }

  async requests({ client, api, topic, errors_only: errorsOnly, hide_routine: hideRoutine, before, limit }) {
    const ofClient = this.rows.filter((row) => client == null || row.client === client);
    const rows = ofClient.filter((row) =>
      (!api || row.api === api) && contains(row.topics.join(" "), topic) && (before == null || row.id < before) &&
      (!errorsOnly || row.error) && !(hideRoutine && row.is_routine));
    const older = rows.length > limit ? rows[limit - 1].id : null;
    return {
      requests: rows.filter((row) => older == null || row.id >= older),
      older,
      apis: [...new Set(ofClient.map((row) => row.api))].sort(),
      has_gaps: this.hasGaps && (client == null || this.known.some((one) => one.name === client && one.has_gaps)),
    };
  }

  async detail(row) {
    return row;
  }
}

// Downloads the newest matching requests, one per line, and returns a status message.
export async function save(source, wanted) {
  const [lines, errors] = [[], new Map()];
  let [found, size] = [{ older: wanted.before }, 0];
  do {
    const limit = Math.min(200, MAX_SAVED - lines.length);
    found = await source.requests({ ...wanted, before: found.older, limit, decoded: true });
    for (const row of found.requests) {
      lines.push(JSON.stringify(row));
      size += lines.at(-1).length;
      errors.set(row.client, (errors.get(row.client) ?? 0) + (row.error ? 1 : 0));
    }
    toast(`Downloading: ${count(lines.length, "request")}`);
  } while (found.older != null && lines.length < MAX_SAVED && size < MAX_FILE_BYTES / 4);
  if (!lines.length) return "There are no requests to download.";
  const clients = (await source.clients(wanted.client, 1000)).clients
    .filter((one) => errors.has(one.name))
    .map((one) => ({ ...one, errors: errors.get(one.name) }));
  const head = JSON.stringify({ format: FORMAT, version: VERSION, has_gaps: found.has_gaps, clients }).slice(0, -1);
  const name = `wire-${new Date().toISOString().slice(0, 19).replaceAll(":", "")}Z.json`;
  download(name, new Blob([`${head},"requests":[\n${lines.join(",\n")}\n]}\n`], { type: "application/json" }));
  return `Downloaded ${found.older == null ? "" : "the newest "}${count(lines.length, "request")} as ${name}`;
}

// An editor on Windows may have stored the file as UTF-16.
async function textOf(file) {
  const data = new Uint8Array(await file.arrayBuffer());
  return new TextDecoder({ 0xff: "utf-16le", 0xfe: "utf-16be" }[data[0]] ?? "utf-8").decode(data);
}

// Returns the path of the first value that does not match the expected shape.
function misfit(value, shape, path) {
  if (typeof shape === "string") return typeof value === shape ? null : path;
  if (!Array.isArray(shape)) {
    return Object.entries(shape).map(([name, inner]) => misfit(value?.[name], inner, `${path}.${name}`)).find(Boolean);
  }
  return Array.isArray(value) ? value.map((one, at) => misfit(one, shape[0], `${path}[${at}]`)).find(Boolean) : path;
}
