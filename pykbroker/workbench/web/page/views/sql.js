// Runs SQL over topics: an editor, the columns and example queries of one topic, and the result.

import { post } from "../lib/api.js";
import { h, prose } from "../lib/dom.js";
import { count, number } from "../lib/format.js";
import { area, button, choice, empty, field, input, table } from "../lib/parts.js";
import { downloadButton, resultRows, summary } from "./sql/result.js";

const MAX_TOPICS = 1000;
const COLUMNS = [["Column", (column) => column.name, "mono wide"], ["Type", (column) => column.type, "mono wide dim"]];
const problem = (message) => empty(h("span.red", prose(message)));

export default function (view) {
  let listing = null;
  let chosen = null; // a topic's name, and then its columns and examples, or a problem
  let run = null; // the last query's stopper, and then its result, or a problem
  const isRunning = () => run && !run.result && !run.problem && !run.stopper.signal.aborted;
  const controls = () => view.element.querySelector("form").elements;
  const keepQuery = () => view.set({ query: controls().query.value });
  view.signal.addEventListener("abort", () => run?.stopper.abort());

  // Only the user runs a query. The address only fills the editor, because any website can link to it.
  async function onsubmit(event) {
    event.preventDefault();
    const { query, skip_undecodable } = controls();
    run?.stopper.abort();
    const current = (run = { stopper: new AbortController() });
    view.set({ query: query.value, skip: null });
    draw();
    try {
      const question = { query: query.value, skip_undecodable: skip_undecodable.checked };
      current.result = await post("sql/query", question, current.stopper.signal);
    } catch (error) {
      if (error.name !== "AbortError") current.problem = error.message;
    }
    draw();
  }

  function onkeydown(event) {
    if (event.key !== "Enter" || !(event.ctrlKey || event.metaKey)) return;
    event.preventDefault();
    event.currentTarget.requestSubmit();
  }

  function stop() {
    run.stopper.abort();
    controls().query.focus();
  }

  function runExample(text) {
    const { query } = controls();
    query.value = text;
    query.form.scrollIntoView({ block: "nearest" }); // on a phone, the examples are below the result
    query.form.requestSubmit();
  }

  function draw() {
    view.show(
      h("h1", "SQL"),
      h("div.sql",
        h("form.sql-editor", { onsubmit, onkeydown, onchange: keepQuery },
          field("Query", area("query", 8, view.query.query)),
          h("div.tools",
            h("button.main", "Run"),
            h("span.dim.hide", "Ctrl+Enter or ⌘Enter"),
            h("label.push", input("skip_undecodable", { type: "checkbox" }), " Skip undecodable records"))),
        h("section.sql-topic", { "aria-label": "Tables" }, listing && tables(view, listing, chosen, runExample)),
        h("section.sql-result", { "aria-label": "Result" },
          h("div.tools",
            isRunning() && [button("Stop query", stop, { name: "stop" }), h("progress", { "aria-label": "Running" })],
            h("div.sql-state", { role: "status" }, !isRunning() && outcome(run)),
            run?.result && downloadButton(run.result)),
          run?.result && resultRows(view, run.result))));
  }

  view.every(5, async () => {
    draw();
    listing = await view.get("topics/list", { limit: MAX_TOPICS });
    if (!view.query.topic && listing.total) view.set({ topic: listing.topics[0].name });
    const name = view.query.topic;
    // Reading the columns starts a process, so it is not repeated for the same topic.
    if (name && name !== chosen?.name) describe((chosen = { name }));
    draw();
  });

  async function describe(topic) {
    try {
      Object.assign(topic, await post("sql/table", { topic: topic.name }, view.signal));
    } catch (error) {
      topic.problem = error.message;
    }
    draw();
  }
}

function tables(view, { topics, total }, chosen, runExample) {
  if (!chosen) return empty("No topics yet. Create one, or start a producer.");
  const names = [...new Set([...topics.map((topic) => topic.name), chosen.name])];
  const some = total > topics.length && `The list has the first ${number(topics.length)} of ${count(total, "topic")}.`;
  const example = ([title, text]) => button(title, () => runExample(text), { title: text });
  return [
    field("Topic", choice(view, "topic", "Topic", names.map((name) => [name, name])), some),
    chosen.problem ? problem(chosen.problem) : !chosen.columns ? h("p.dim", "Reading the last records") : [
      h("div.tools", { role: "group", "aria-label": "Examples" }, Object.entries(chosen.examples).map(example)),
      table("Columns", COLUMNS, chosen.columns)]];
}

function outcome(run) {
  if (!run) {
    return empty("Write one SELECT in DuckDB's SQL, or click an example. Each topic is a table of its records, and ",
      h("code.quoted", "latest.TOPIC"), " has the last record of each key.");
  }
  if (run.problem) return problem(run.problem);
  return run.result ? summary(run.result) : empty("You have stopped the query.");
}
