// Shows what takes space without being in a folder: the trash, and the account's unfinished uploads.
import { folderURL, pathOf, titleOf, visible } from "./names.js";
import { button, bytes, count, el, fill, find, moment, quoted } from "./text.js";
import { getJSON, request, stateOf } from "./server.js";
import { alertLine, ask, openDialog, report } from "./dialog.js";
import { link } from "./rows.js";
import { sizeOfTrash, trashURL } from "./screens.js";
import { load, navigate, shown } from "./folder.js";
import { isUploading, upload } from "./upload.js";

/**
 * @typedef {{id: string, href: string, size: number, stored: number, changed: number}} ListedUpload
 * @typedef {{bytes: number, more: boolean, uploads: ListedUpload[]}} HiddenUsage as in page_usage.go
 */

let measuredTop = "";
let isUsageCurrent = false;
let lastMeasuring = new AbortController();

/** Only the user can open the local file again. @param {ListedUpload} unfinished @param {File} file */
async function continueUpload({ id, href, size }, file) {
  const path = pathOf(href);
  if (file.size !== size) throw new Error(`This is another file. Choose the one that was to become ${quoted(titleOf(path))}.`);
  const hasFolder = (await stateOf(path.slice(0, -1)))?.isFolder;
  upload([{ path: hasFolder ? path : [...shown.path, titleOf(path)], file, earlierID: id }]);
}

/** @param {ListedUpload} unfinished */
const confirmDiscard = ({ id, href }) => ask({
  title: `Discard the upload of ${quoted(titleOf(pathOf(href)))}?`,
  body: [el("p", {}, "This deletes the part that has arrived. The file on your device stays.")],
  choices: ["Discard"],
  isDestructive: true,
  submit: () => request("POST", `${folderURL([measuredTop])}?discard=${id}`).then(() => load()),
});

/** @param {ListedUpload[]} uploads */
function showUnfinished(uploads) {
  const drawRow = (/** @type {ListedUpload} */ unfinished) => {
    const path = pathOf(unfinished.href);
    const chooser = el("input", { type: "file", hidden: true });
    chooser.onchange = () => {
      for (const file of chooser.files ?? []) continueUpload(unfinished, file).then(() => dialog.close(), report);
      chooser.value = "";
    };
    const discard = async () => (await confirmDiscard(unfinished)) && dialog.close();
    const controls = [button("button", () => chooser.click(), "Continue"), button("button", discard, "Discard")];
    for (const control of controls) control.setAttribute("aria-label", `${control.textContent} ${visible(titleOf(path))}`);
    return el("li.version", {},
      el("p", {}, el("span.name", {}, titleOf(path)), el("small", {}, "To ", el("bdi", {}, path.slice(0, -1).join(" › "))),
        el("small", {}, `${bytes(unfinished.stored)} of ${bytes(unfinished.size)} · `, el("time", {}, moment(unfinished.changed)))),
      el("div", {}, chooser, ...controls));
  };
  const hint = "To continue, choose the file again. If its folder is gone, it goes into the open one.";
  const dialog = openDialog("dialog.wide", "Unfinished uploads",
    el("div.results", {}, el("p.muted", {}, hint), el("ul.rows", {}, ...uploads.map(drawRow))), alertLine());
}

/** @param {HiddenUsage} [usage] */
function drawUsage(usage = { bytes: 0, more: false, uploads: [] }) {
  const { uploads } = usage;
  const hasTrash = usage.bytes > 0 || usage.more;
  fill(find("#quota div"), hasTrash && link(trashURL, () => navigate(trashURL), `The trash holds ${sizeOfTrash(usage)}`));
  const stored = uploads.reduce((sum, unfinished) => sum + unfinished.stored, 0);
  fill(find("#unfinished"), uploads.length > 0 &&
    button("button.quiet", () => showUnfinished(uploads), `${count(uploads.length, "unfinished upload")}: ${bytes(stored)}`));
}

/** Counting a trash is slow, so a step to another folder of the same top keeps the figures. @param {boolean} isRefresh */
async function measureUsage(isRefresh) {
  const top = shown.user && [shown.user, "shared"].includes(shown.path[0]) ? shown.path[0] : "";
  if (top === measuredTop && isUsageCurrent && !isRefresh) return;
  isUsageCurrent = false;
  lastMeasuring.abort();
  lastMeasuring = new AbortController();
  if (top !== measuredTop) drawUsage();
  measuredTop = top;
  if (!top || isUploading()) return;
  const usage = await getJSON(`${folderURL([top])}?usage`, lastMeasuring.signal).catch(() => {}); // the folder is usable without
  if (!usage || isUploading()) return;
  drawUsage(/** @type {HiddenUsage} */ (usage));
  isUsageCurrent = true;
}

export function startUsage() {
  addEventListener("drawn", (event) => measureUsage(/** @type {CustomEvent<boolean>} */ (event).detail));
}
