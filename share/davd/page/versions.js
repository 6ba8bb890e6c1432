// Earlier versions of a file and deleted entries of a folder, from the snapshots.
import { titleOf, visible } from "./names.js";
import { button, bytes, el, fill, fillInBatches, icon, messageOf, moment, quoted } from "./text.js";
import { copyUnderFreeName, deletedEntries, earlierVersions, list } from "./server.js";
import { alertLine, notify, openDialog, report, whileBusy } from "./dialog.js";
import { downloadEntry, isViewable, kindOf, view } from "./viewer.js";
import { sortEntries } from "./order.js";
import { canChange, load, shown } from "./folder.js";

/** @import { Path } from "./names.js" */
/** @import { Entry, Version, Versions } from "./server.js" */

const noSnapshots = () => el("div.blank", {}, el("h2", {}, "There are no snapshots yet"),
  el("p", {}, "Snapshots keep earlier versions, and files that are not in the trash. ",
    "Whoever runs this server can take one with ",
    el("code", {}, "dfs snapshot create"), ", or regular ones with ", el("code", {}, "dfs snapshot schedule"), "."));

const withheldNote = () => el("p.note", {}, "The snapshots also hold files of other users, which you may not see. ",
  "Whoever runs this server can bring deleted ones back with ", el("code", {}, "dfs snapshot undelete"), ".");

/**
 * @param {{title: string, folder: Path, search: Promise<Versions>, none: string, hint: string,
 *   describe: (version: Version) => [label: string, beforeSnapshotTime: string]}} kind
 */
async function showSearch({ title, folder, search, none, hint, describe }) {
  const writable = canChange();
  const content = el("div.results", {}, el("p.blank", {}, "Searching the snapshots…"));
  const dialog = openDialog("dialog.wide", title, content, alertLine());
  const restoreAndShow = async (/** @type {Entry} */ version) => {
    const { entries } = await list(folder);
    const name = await copyUnderFreeName(version, folder, "restored", new Set(entries.map((entry) => entry.name)));
    dialog.close();
    notify(`Restored as ${quoted(name)}.`);
    await load([...folder, name]);
  };
  const drawRow = (/** @type {Version} */ version) => {
    const [label, details] = describe(version);
    const look = isViewable(version) ? button("button", () => view(version), "View")
      : button("button", () => downloadEntry(version).catch(report), "Download");
    const back = button("button", () => whileBusy(back, () => restoreAndShow(version)).catch(report), "Restore");
    for (const control of [look, back]) control.setAttribute("aria-label", `${control.textContent} ${visible(label)}`);
    return el("li.version", {}, icon(kindOf(version)),
      el("p", {}, el("span.name", {}, label), el("small", {}, details, el("time", {}, moment(version.snapshot)))),
      el("div", {}, look, writable && back));
  };
  try {
    const { snapshots, more, withheld, versions } = await search;
    if (snapshots === 0) return fill(content, noSnapshots());
    if (versions.length === 0 && !more) return fill(content, withheld ? withheldNote() : el("p.blank", {}, none));
    const rows = el("ul.rows");
    fill(content, writable && el("p.muted", {}, hint), rows, withheld && withheldNote(),
      more && el("p.note", {}, "This list is not complete: the snapshots hold more than one search can show."));
    fillInBatches(rows, versions, drawRow);
  } catch (error) {
    fill(content, el("p.blank", {}, messageOf(error)));
  }
}

/** @param {Entry} file */
export const showVersions = (file) => showSearch({
  title: `Earlier versions of ${quoted(file.name)}`,
  folder: file.folder,
  search: earlierVersions(file),
  none: "No different version was found in the snapshots. If another program has moved or renamed this file, " +
    "try “Restore from snapshots” in its former folder.",
  hint: "Restore makes a copy beside the current file.",
  describe: ({ modified, size }) => [moment(modified), `${bytes(size)} · snapshot of `],
});

export const showDeleted = () => showSearch({
  title: `Restore from snapshots of ${quoted(titleOf(shown.path))}`,
  folder: shown.path,
  search: deletedEntries(shown.path).then((found) => ({ ...found, versions: sortEntries(found.versions) })),
  none: "No snapshot has a file that is missing from this folder.",
  hint: "These were deleted or moved away. Restore copies one back from a snapshot.",
  describe: ({ name, isFolder, size }) => [name, `${isFolder ? "Folder" : bytes(size)} · last seen `],
});
