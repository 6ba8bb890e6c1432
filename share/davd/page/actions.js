// New folder, rename, move, copy and zip, and the menu of an entry.
import { checkedName, extensionOf, folderURL, isSamePath, titleOf, visible } from "./names.js";
import { button, el, fill, fillInBatches, icon, quoted } from "./text.js";
import { copyUnderFreeName, entryPath, list, makeFolder, move, prepareZip } from "./server.js";
import { openMenu, report } from "./dialog.js";
import { download, downloadEntry } from "./viewer.js";
import { keyOf } from "./selection.js";
import { sortEntries } from "./order.js";
import { canChange, canLink, navigate, shown } from "./folder.js";
import { showVersions } from "./versions.js";
import { offerLink } from "./links.js";
import { askAndChange, changeEach, describeEntries, outcomeOf, outermost, undoFor } from "./changes.js";
import { confirmDelete, confirmPurge, confirmRestore } from "./deletion.js";

/** @import { Path } from "./names.js" */
/** @import { Entry } from "./server.js" */
/** @import { Outcome } from "./changes.js" */

/** @param {string} value */
const nameInput = (value) => el("input", { value, autocomplete: "off", autocapitalize: "none", spellcheck: false });

export function newFolder() {
  const { path } = shown;
  const input = nameInput("");
  return askAndChange({ title: "New folder", body: [el("label", {}, "Name", input)], choices: ["Create"] }, async () => {
    const name = checkedName(input.value);
    await makeFolder([...path, name]);
    return { notice: `Created ${quoted(name)}.`, focusPath: [...path, name] };
  });
}

/** @param {Entry} entry */
function rename(entry) {
  const old = visible(entry.name);
  const input = nameInput(old);
  input.setSelectionRange(0, old.length - (entry.isFolder ? 0 : extensionOf(old).length));
  const form = { title: `Rename ${quoted(entry.name)}`, body: [el("label", {}, "New name", input)], choices: ["Rename"] };
  return askAndChange(form, async () => {
    const name = input.value === old ? entry.name : checkedName(input.value, entry.name);
    if (name === entry.name) return { notice: "" };
    await move(entry, [...entry.folder, name]);
    return { notice: `Renamed to ${quoted(name)}.`, focusPath: [...entry.folder, name] };
  });
}

/**
 * Asks for the folder to which entries should go.
 * @param {"Move" | "Copy"} verb @param {Entry[]} entries
 * @param {(target: Path, names: Set<string>) => Promise<Outcome>} change gets the names that the target has
 */
function askForFolder(verb, entries, change) {
  const trail = el("nav.trail");
  const heading = el("h3.name", { tabIndex: -1 });
  const rows = el("ul.rows.picker");
  const excluded = new Set(entries.map(keyOf)); // a folder cannot go into itself
  let target = { path: shown.path, children: shown.listing.entries };
  const draw = (/** @type {Path} */ path, /** @type {Entry[]} */ children) => {
    target = { path, children };
    const above = path.map((_, depth) => path.slice(0, depth));
    fill(trail, ...above.map((to) => button("button", () => enter(to), el("span.name", {}, titleOf(to)))));
    fill(heading, titleOf(path));
    rows.closest("form")?.querySelector("[role=alert]")?.replaceChildren();
    fillInBatches(rows, sortEntries(children.filter((child) => child.isFolder && !excluded.has(keyOf(child)))), ({ name }) =>
      el("li", {}, button("button", () => enter([...path, name]), icon("folder"), el("span.name", {}, name))));
    heading.focus();
  };
  let entering = Promise.resolve();
  const enter = (/** @type {Path} */ path) => {
    entering = entering.then(() => list(path)).then((listing) => draw(path, listing.entries)).catch(report);
  };
  const body = [el("div", {}, trail, heading), rows];
  const done = askAndChange({ title: `${verb} ${describeEntries(entries)}`, body, choices: [`${verb} here`] }, async () => {
    await entering;
    return change(target.path, new Set(target.children.map((child) => child.name)));
  });
  draw(target.path, target.children);
  return done;
}

/** @param {(Entry & {origin: Path, stamp: string})[]} moved */
async function moveBack(moved) {
  const results = await changeEach("Moving back", moved, (entry) =>
    move(entry, [...entry.origin, entry.name], { stamp: entry.stamp }).then(() => entry));
  const [first] = results.done;
  return { ...outcomeOf(results, "moved back"), focusPath: first && [...first.origin, first.name] };
}

/** @param {Entry[]} chosen */
export function moveEntries(chosen) {
  const entries = outermost(chosen);
  return askForFolder("Move", entries, async (target) => {
    const elsewhere = entries.filter((entry) => !isSamePath(entry.folder, target));
    if (elsewhere.length === 0) {
      throw new Error(`${entries.length > 1 ? "They are" : "It is"} in this folder already. Open another one.`);
    }
    // Of two moves to one name at once, the second would find that name busy instead of taken.
    const hasNamesakes = new Set(elsewhere.map(({ name }) => name.normalize())).size < elsewhere.length;
    const results = await changeEach("Moving", elsewhere, async (entry) => {
      const stamp = await move(entry, [...target, entry.name], { wantsStamp: true });
      return { ...entry, folder: target, origin: entry.folder, stamp };
    }, hasNamesakes ? 1 : undefined);
    return { ...outcomeOf(results, "moved", ` to ${quoted(titleOf(target))}`), undo: undoFor(results.done, moveBack) };
  });
}

/** @param {Entry[]} chosen */
export function copyEntries(chosen) {
  const entries = outermost(chosen);
  return askForFolder("Copy", entries, async (target, taken) => {
    const results = await changeEach("Copying", entries, async (entry) =>
      ({ ...entry, newName: await copyUnderFreeName(entry, target, "copy", taken) }));
    const { done } = results;
    const asName = done.length === 1 && done[0].newName !== done[0].name ? ` as ${quoted(done[0].newName)}` : "";
    return outcomeOf(results, "copied", ` to ${quoted(titleOf(target))}${asName}`);
  });
}

/** @param {Entry[]} entries */
export const zipEntries = async (entries) => download(await prepareZip(shown.path, outermost(entries)));

/** @param {Entry} entry */
export function showEntryMenu(entry) {
  if (entry.trashed) {
    return openMenu(entry.name, [["Restore", () => confirmRestore([entry])], ["Delete for good", () => confirmPurge([entry])]]);
  }
  const writable = canChange();
  openMenu(entry.name, [
    [entry.isFolder ? "Download zip" : "Download", () => downloadEntry(entry)],
    writable && ["Rename", () => rename(entry)],
    writable && ["Move", () => moveEntries([entry])],
    ["Copy", () => copyEntries([entry])],
    canLink(entry) && ["Public link", () => offerLink(entry)],
    !entry.isFolder && ["Earlier versions", () => showVersions(entry)],
    shown.screen === "search" && ["Show in its folder", () => navigate(folderURL(entry.folder), entryPath(entry))],
    writable && ["Delete", () => confirmDelete([entry])],
  ]);
}
