// The dialog that deletes or empties all topics or groups that match a glob.

import { post, uncheckedBrokers } from "./api.js";
import { h, prose, show } from "./dom.js";
import { count } from "./format.js";
import { dialog, field, input, report, table, toast, warning } from "./parts.js";

const TYPING_PAUSE = 250;
const HINT = "Must match the whole name, including case. * matches any text, and ? one character. " +
  "Separate several patterns with commas.";

// Fails if a topic or a group is no longer as its preview has shown it.
export const checkPreview = (noun, previews) =>
  post(`${noun}s/check_preview`, { shown: Object.fromEntries(previews.map(({ name, basis }) => [name, basis])) });

// `path` changes one topic or group. `obstacle(row)` returns why it cannot, and `warnings(row)` the side effects.
// `uncounted` is a warning that applies while the page cannot reach a broker.
// `listed` has the rows that the list shows.
export function changeMatching(view, change, listed) {
  const { action, done, path, effect, columns, obstacle, warnings, uncounted } = change;
  const kind = change.noun === "group" ? view.query.kind : null;
  const noun = kind ? `${kind} group` : change.noun;
  const [outcome, list] = [h("p.say", { role: "status" }), h("div.offset-plan")];
  let rows, timer;
  let edits = 0;

  // Returns the error, if the matches cannot be listed.
  async function preview() {
    const [edit, glob] = [edits, box.querySelector("input").value];
    const ask = () => Promise.all([view.get(`${change.noun}s/matching`, { glob, kind }), view.get("about")]);
    const [answer, about] = glob ? await ask().catch((error) => [{ error }]) : [[]];
    if (edit !== edits) return;
    rows = answer.error ? [] : answer;
    const summary = rows.length ? `This matches ${count(rows.length, noun)}. ${effect}`
      : glob ? `No ${noun} matches.` : `Enter a pattern to see the ${noun}s that match.`;
    show(outcome, answer.error ? h("span.red", prose(answer.error.message)) : summary);
    show(list,
      uncounted && rows.length > 0 && uncheckedBrokers(about).length > 0 && warning(uncounted),
      rows.flatMap((row) => obstacle?.(row) || warnings?.(row) || []).map((text) => warning(text)),
      rows.length > 0 && table(`Matching ${noun}s`, [["Name", (row) => row.name, "wide"], ...columns], rows));
    return answer.error;
  }

  function oninput() {
    rows = null;
    edits += 1;
    clearTimeout(timer);
    timer = setTimeout(preview, TYPING_PAUSE);
  }

  // Only what the preview has shown is changed, and only while the glob matches the same names.
  async function submit(_, signal) {
    if (!rows?.length) {
      if (rows) await preview(); // the last attempt may have failed
      throw new Error("Nothing was changed. Check the preview, then confirm.");
    }
    const names = () => JSON.stringify(rows?.map((row) => row.name));
    const [shown, shownRows] = [names(), rows];
    const failure = await preview();
    if (failure) throw new Error(`Nothing was changed. ${failure.message}`);
    if (names() !== shown) {
      throw new Error(`Nothing was changed, because other ${noun}s match now. Check the new preview, then confirm.`);
    }
    const [chosen, problem] = [rows, obstacle && rows.map(obstacle).find(Boolean)];
    if (problem) throw new Error(`Nothing was changed. ${problem}`);
    await checkPreview(change.noun, shownRows);
    let changed = 0;
    try {
      for (const { name } of chosen) {
        if (signal.aborted) break;
        await post(path, { name });
        show(outcome, `${done} ${(changed += 1)} of ${count(chosen.length, noun)}.`);
      }
    } catch (error) {
      oninput();
      throw new Error(`${done} ${changed} of ${count(chosen.length, noun)}. ${chosen[changed].name}: ${error.message}`);
    } finally {
      view.refresh();
    }
    if (changed === chosen.length) toast(`${done} ${count(changed, noun)}.`);
    else report(`${done} ${changed} of ${count(chosen.length, noun)}`, ["You have cancelled the rest."]);
  }

  const value = globOf(view.query.match?.trim() ?? "", listed);
  const glob = field("Name pattern (glob)", input("glob", { value, required: true, placeholder: "test-*" }), HINT);
  const content = h("div", { oninput }, glob, outcome, list);
  const box = dialog(`${action} the matching ${noun}s?`, content, action, submit, { canStop: true });
  preview();
}

// The list's filter finds a part of a name in any case, so the glob needs each spelling that the list shows.
function globOf(typed, listed) {
  if (!typed || /[*?[,]/.test(typed)) return typed;
  const spellings = listed.flatMap(({ name }) => {
    const at = name.toLowerCase().indexOf(typed.toLowerCase());
    return at < 0 ? [] : name.slice(at, at + typed.length);
  });
  return [...new Set(spellings.length ? spellings : [typed])].map((part) => `*${part}*`).join(",");
}
