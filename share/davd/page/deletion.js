// Deletes entries, and restores or purges those in the trash.
import { isSamePath, titleOf } from "./names.js";
import { count, el, messageOf, quoted, sentences } from "./text.js";
import { entryPath, hasUnknownOutcome, remove, stateOf, statusOf } from "./server.js";
import { emptyTrash, listTrash, moveToTrash, purgeTrashed, restoreTrashed } from "./trash.js";
import { ask } from "./dialog.js";
import { shown } from "./folder.js";
import { askAndChange, changeEach, describeEntries, outcomeOf, outermost, showOutcome, undoFor } from "./changes.js";

/** @import { Entry } from "./server.js" */
/** @import { Trashed } from "./trash.js" */
/** @import { Outcome, Unchanged } from "./changes.js" */
/** @typedef {Entry & {etag: string, old: Trashed}} Replacement an uploaded file, and the one that it has replaced */

const forGood = "Delete for good";

/** @param {Entry} entry of the trash */
const trashedOf = (entry) => /** @type {Trashed} */ (entry.trashed);

/** A folder must be back before what was deleted from it, or it would find its name taken. @param {Entry[]} entries */
async function restoreEntries(entries) {
  const outerFirst = [...entries].sort((a, b) => a.folder.length - b.folder.length);
  const atOnce = entries.some((entry) => entry.isFolder) ? 1 : undefined;
  const results = await changeEach("Restoring", outerFirst, async (entry) => {
    const path = await restoreTrashed(trashedOf(entry));
    return { ...entry, path, newName: titleOf(path), newFolder: path.slice(0, -1) };
  }, atOnce);
  const { done } = results;
  const renamed = done.filter(({ name, newName }) => name !== newName);
  let ending = "";
  if (renamed.length > 0 && done.length === 1) ending = ` as ${quoted(renamed[0].newName)}`;
  else if (renamed.length > 0) ending = `, ${renamed.length} with a new name such as ${quoted(renamed[0].newName)}`;
  const outcome = outcomeOf(results, "restored", ending);
  const displaced = done.filter(({ folder, newFolder }) => !isSamePath(folder, newFolder));
  const places = [...new Set(displaced.map(({ newFolder }) => quoted(titleOf(newFolder))))].join(" and ");
  const where = places && `${describeEntries(displaced)} went to ${places}.`;
  const focusPath = shown.screen === "trash" ? undefined : done[0]?.path;
  return { ...outcome, notice: sentences(outcome.notice, where), focusPath };
}

/** Moves the uploaded file to the trash, and restores the old one. It may be repeated. @param {Replacement} uploaded */
async function revertReplacement(uploaded) {
  const path = entryPath(uploaded);
  const state = await stateOf(path);
  const hasChanged = state && state.etag !== uploaded.etag;
  if (hasChanged) throw new Error("It has changed since the upload. Look for the old file in the trash.");
  const trashed = state && (await moveToTrash(path, { "If-Match": state.etag }));
  try {
    await restoreTrashed(uploaded.old);
  } catch (error) {
    if (trashed && !hasUnknownOutcome(error)) await restoreTrashed(trashed);
    throw error;
  }
  return uploaded;
}

/** Takes one at a time, because a name may have been replaced twice. @param {Replacement[]} newestFirst */
export async function revertReplacements(newestFirst) {
  const results = await changeEach("Restoring", newestFirst, revertReplacement, 1);
  const notice = results.done.length > 0 ? `Restored ${count(results.done.length, "replaced file")}.` : "";
  return { ...outcomeOf(results, "restored"), notice };
}

/** Offers the final deletion of what the trash had no room for. @param {Unchanged[]} unchanged */
async function deleteUnfit(unchanged) {
  const isUnfit = (/** @type {Unchanged} */ { error }) => statusOf(error) === 507;
  const unfit = unchanged.filter(isUnfit);
  const entries = unfit.map(({ entry }) => entry);
  const isConfirmed = unfit.length > 0 && await ask({
    title: `The trash has no room for ${describeEntries(entries)}`,
    body: [el("p", {}, messageOf(unfit[0].error)), el("p", {}, "You can delete without the trash. That cannot be undone.")],
    choices: [forGood],
    isDestructive: true,
  });
  if (!isConfirmed) return { done: [], unchanged };
  const results = await changeEach("Deleting", entries, (entry) => remove(entry).then(() => entry));
  return { done: results.done, unchanged: [...unchanged.filter((other) => !isUnfit(other)), ...results.unchanged] };
}

/** @param {Entry[]} entries @returns {Promise<Outcome>} */
async function trashEntries(entries) {
  const { done, unchanged } = await changeEach("Deleting", entries, async (entry) =>
    ({ ...entry, trashed: await moveToTrash(entryPath(entry)) }));
  const final = outcomeOf(await deleteUnfit(unchanged), "deleted", " for good");
  const notice = sentences(outcomeOf({ done, unchanged: [] }, "deleted").notice, final.notice);
  const hint = unchanged.some(({ isInDoubt }) => isInDoubt) && "Look in the trash for what is missing.";
  const problem = sentences(final.problem, hint);
  return { ...final, notice, problem, undo: undoFor(/** @type {Entry[]} */ (done), restoreEntries) };
}

/** The viewer does not ask, because the user sees the file and has Undo. @param {Entry} file */
export const deleteViewed = async (file) => showOutcome({ ...(await trashEntries([file])), left: undefined });

/** @param {Entry[]} chosen */
export function confirmDelete(chosen) {
  const entries = outermost(chosen);
  const contents = entries.some((entry) => entry.isFolder) ? "A folder goes with everything in it. " : "";
  const body = [el("p", {}, `${contents}The trash keeps ${entries.length > 1 ? "them" : "it"} for 30 days.`)];
  const form = { title: `Delete ${describeEntries(entries)}?`, body, choices: ["Delete"], isDestructive: true };
  return askAndChange(form, () => trashEntries(entries));
}

/** @param {Entry[]} entries of the trash */
export function confirmRestore(entries) {
  const body = [el("p", {}, "Each entry returns to its folder. If its name is taken there, it gets a new one.")];
  return askAndChange({ title: `Restore ${describeEntries(entries)}?`, body, choices: ["Restore"] }, () => restoreEntries(entries));
}

/** @param {Entry[]} entries of the trash */
export function confirmPurge(entries) {
  const body = [el("p", {}, "This cannot be undone.")];
  const form = { title: `Delete ${describeEntries(entries)} for good?`, body, choices: [forGood], isDestructive: true };
  const purge = (/** @type {Entry} */ entry) => purgeTrashed(trashedOf(entry)).then(() => entry);
  return askAndChange(form, async () => outcomeOf(await changeEach("Deleting", entries, purge), "deleted", " for good"));
}

/** The shared trash has what others have deleted, so emptying it is a choice of its own. */
export function confirmEmpty() {
  /** @type {Record<string, string>} */
  const tops = { "Empty my trash": shown.user, "Empty the shared trash": "shared" };
  const hasEntries = (/** @type {string} */ top) => shown.entries.some((entry) => entry.trashed?.top === top);
  const choices = Object.keys(tops).filter((choice) => hasEntries(tops[choice]));
  const body = [el("p", {}, "This deletes all of its entries for good, and cannot be undone."),
    hasEntries("shared") && el("p", {}, "The shared trash also has what others have deleted from the shared folder.")];
  return askAndChange({ title: "Empty the trash?", body, choices, isDestructive: true }, async (choice) => {
    try {
      await emptyTrash(tops[choice]);
    } catch (error) {
      if (statusOf(error) !== 403) throw error;
      const { entries } = await listTrash(tops[choice]);
      const { problem } = outcomeOf({ done: [], unchanged: entries.map((entry) => ({ entry, error, isInDoubt: false })) }, "deleted");
      return { notice: "Deleted all that you may delete.", problem };
    }
    return { notice: tops[choice] === "shared" ? "Emptied the shared trash." : "Emptied your trash." };
  });
}
