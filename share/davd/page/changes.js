// Runs a change of several entries, and reports what has become of each.
import { button, count, el, fill, messageOf, quoted, sentences } from "./text.js";
import { entryPath, hasUnknownOutcome, statusOf } from "./server.js";
import { ask, notify, openDialog } from "./dialog.js";
import { selectOnly } from "./selection.js";
import { load, shown } from "./folder.js";

/**
 * @import { Path } from "./names.js"
 * @import { Entry } from "./server.js"
 * @typedef {object} Outcome
 * @property {string} notice what has been done, or ""
 * @property {string} [problem] what is left, and why
 * @property {Entry[]} [left] replaces the selection
 * @property {Path} [focusPath]
 * @property {() => Promise<void>} [undo]
 */

/** @template {Entry} [E=Entry] @typedef {{entry: E, error: unknown, isInDoubt: boolean}} Unchanged */

const changesAtOnce = 4;
const progressAfterMillis = 700;
const namesPerReason = 10;

/** After these, further requests would fail too. */
const fatalStatuses = [0, 401, 503];

/** Opens a dialog if the work takes long. Closing it calls stop. @param {string} title @param {number} total */
function showProgressSoon(title, total, /** @type {() => void} */ stop) {
  const [text, bar] = [el("span"), el("progress", { max: total })];
  bar.setAttribute("aria-label", title);
  /** @type {HTMLDialogElement | undefined} */
  let dialog;
  const timer = setTimeout(() => {
    dialog = openDialog("dialog", title, el("p", {}, text, bar),
      el("div.choices.apart", {}, total > 1 && button("button", () => dialog?.close(), "Stop")));
    dialog.addEventListener("close", stop);
  }, progressAfterMillis);
  const draw = (/** @type {number} */ ended) => {
    fill(text, `${ended.toLocaleString("en")} of ${total.toLocaleString("en")}`);
    bar.value = ended;
  };
  draw(0);
  const end = () => {
    clearTimeout(timer);
    dialog?.close();
  };
  return { draw, end };
}

/**
 * Changes a few entries at a time. Both results keep the order of the entries.
 * @template {Entry} E @template Result
 * @param {string} title @param {E[]} entries @param {(entry: E) => Promise<Result>} change
 * @returns {Promise<{done: Result[], unchanged: Unchanged<E>[]}>}
 */
export async function changeEach(title, entries, change, atOnce = changesAtOnce) {
  const done = /** @type {Result[]} */ ([]);
  const unchanged = /** @type {Unchanged<E>[]} */ ([]);
  const stopper = new AbortController();
  const progress = showProgressSoon(title, entries.length, () => stopper.abort(new Error("You have stopped this.")));
  const queue = entries.entries();
  let ended = 0;
  const work = async () => {
    for (const [index, entry] of queue) {
      const isSent = !stopper.signal.aborted;
      try {
        stopper.signal.throwIfAborted();
        done[index] = await change(entry);
        progress.draw(++ended);
      } catch (error) {
        unchanged[index] = { entry, error, isInDoubt: isSent && hasUnknownOutcome(error) };
        if (fatalStatuses.includes(statusOf(error))) stopper.abort(error);
      }
    }
  };
  await Promise.all(Array.from({ length: atOnce }, work));
  progress.end();
  return { done: Object.values(done), unchanged: Object.values(unchanged) }; // without the arrays' holes
}

/** Returns a name, or a count such as "30 files". @param {Entry[]} entries */
export function describeEntries(entries) {
  if (entries.length === 1) return quoted(entries[0].name);
  const folders = entries.filter((entry) => entry.isFolder).length;
  const files = entries.length - folders;
  return [folders && count(folders, "folder"), files && count(files, "file")].filter(Boolean).join(" and ");
}

/** @param {Unchanged[]} unchanged @param {string} predicate such as "were not moved" */
function explainUnchanged(unchanged, predicate) {
  if (unchanged.length === 0) return "";
  const what = describeEntries(unchanged.map(({ entry }) => entry));
  if (unchanged.length === 1) return `${what} ${predicate}. ${messageOf(unchanged[0].error)}`;
  /** @type {Map<string, string[]>} */
  const namesByReason = new Map();
  for (const { entry, error } of unchanged) {
    const names = namesByReason.get(messageOf(error)) ?? [];
    names.push(quoted(entry.name));
    namesByReason.set(messageOf(error), names);
  }
  const reasons = [...namesByReason].map(([reason, names]) => {
    const others = names.length > namesPerReason ? ` and ${(names.length - namesPerReason).toLocaleString("en")} more` : "";
    return `${names.slice(0, namesPerReason).join(", ")}${others}: ${reason}`;
  });
  return `${what} ${predicate}. ${reasons.join(" ")}`;
}

/**
 * @template {Entry} E
 * @param {{done: Entry[], unchanged: Unchanged<E>[]}} results @param {string} participle @param {string} ending of the notice
 */
export function outcomeOf({ done, unchanged }, participle, ending = "") {
  const verb = participle[0].toUpperCase() + participle.slice(1);
  const inDoubt = unchanged.filter(({ isInDoubt }) => isInDoubt);
  const failed = unchanged.filter(({ isInDoubt }) => !isInDoubt);
  return {
    notice: done.length > 0 ? `${verb} ${describeEntries(done)}${ending}.` : "",
    problem: sentences(explainUnchanged(failed, `${failed.length === 1 ? "was" : "were"} not ${participle}`),
      explainUnchanged(inDoubt, `may have been ${participle}`)),
    left: unchanged.map(({ entry }) => entry),
  };
}

/** Shows an outcome, and reloads the folder. @param {Outcome} outcome */
export async function showOutcome({ notice, problem, left, focusPath, undo }) {
  if (!shown.user) return;
  if (notice || problem) notify(sentences(notice, problem), Boolean(problem), undo);
  if (left) selectOnly(left);
  await load(focusPath);
}

/**
 * Returns the function behind Undo. If that leaves some entries, it offers itself again for those.
 * @template {Entry} E
 * @param {E[]} entries @param {(entries: E[]) => Promise<Outcome & {left: E[]}>} revert
 * @returns {(() => Promise<void>) | undefined}
 */
export function undoFor(entries, revert) {
  if (entries.length === 0) return undefined;
  return async () => {
    const { left, ...outcome } = await revert(entries);
    await showOutcome({ ...outcome, undo: undoFor(left, revert) });
  };
}

/**
 * Asks for a change. The form stays open if nothing has succeeded. Even then the folder is reloaded afterwards, because a
 * request that fails may have changed a part.
 * @param {Parameters<typeof ask>[0]} form @param {(choice: string) => Promise<Outcome>} change
 */
export async function askAndChange(form, change) {
  /** @type {Outcome | undefined} */
  let outcome;
  const submit = async (/** @type {string} */ choice) => {
    outcome = { notice: "" };
    const result = await change(choice);
    if (result.problem && !result.notice) throw new Error(result.problem);
    outcome = result;
  };
  await ask({ ...form, submit });
  if (outcome) await showOutcome(outcome);
}

/** Leaves out what lies in one of the folders, and so goes along with it. @param {Entry[]} entries */
export function outermost(entries) {
  const folders = new Set(entries.filter((entry) => entry.isFolder).map((entry) => entryPath(entry).join("/")));
  return entries.filter(({ folder }) => !folder.some((_, depth) => folders.has(folder.slice(0, depth + 1).join("/"))));
}
