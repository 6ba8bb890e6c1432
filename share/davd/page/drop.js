// Turns the files and folders that are dropped on the page into uploads.
import { messageOf } from "./text.js";
import { notify, report } from "./dialog.js";
import { shown } from "./folder.js";
import { upload } from "./upload.js";

/** @import { Path } from "./names.js" */
/** @import { Upload } from "./upload.js" */

/** @param {FileSystemEntry} entry @param {Path} folder @param {Upload[]} uploads is appended to */
async function collect(entry, folder, uploads) {
  const path = [...folder, entry.name];
  if (entry.isFile) {
    const source = /** @type {FileSystemFileEntry} */ (entry);
    uploads.push({ path, file: await new Promise((resolve, reject) => source.file(resolve, reject)) });
    return;
  }
  uploads.push({ path });
  const reader = /** @type {FileSystemDirectoryEntry} */ (entry).createReader();
  for (;;) { // a reader returns a part of the entries at a time
    /** @type {FileSystemEntry[]} */
    const children = await new Promise((resolve, reject) => reader.readEntries(resolve, reject));
    if (children.length === 0) return;
    for (const child of children) await collect(child, path, uploads);
  }
}

/** @param {DataTransfer} dropped */
async function uploadDropped(dropped) {
  const folder = shown.path;
  const items = [...dropped.items] // they are gone after the first await
    .map((item) => ({ entry: item.webkitGetAsEntry(), file: item.getAsFile() }));
  /** @type {Upload[]} */
  const uploads = [];
  for (const { entry, file } of items) {
    if (entry?.isDirectory) await collect(entry, folder, uploads);
    else if (file) uploads.push({ path: [...folder, file.name], file });
  }
  upload(uploads);
}

export function startDrop() {
  const hasFiles = (/** @type {DragEvent} */ event) => event.dataTransfer?.types.includes("Files");
  const isInDialog = () => document.querySelector("dialog[open]") !== null;
  addEventListener("dragover", (event) => {
    if (!hasFiles(event)) return;
    event.preventDefault(); // or the browser would leave the page for the file
    document.body.classList.toggle("dropping", shown.listing.writable && !isInDialog());
  });
  addEventListener("dragleave", () => document.body.classList.remove("dropping"));
  addEventListener("drop", (event) => {
    if (!event.dataTransfer || !hasFiles(event)) return;
    event.preventDefault();
    document.body.classList.remove("dropping");
    if (isInDialog()) return;
    if (!shown.listing.writable) return notify("You cannot upload to this folder.", true);
    uploadDropped(event.dataTransfer)
      .catch((error) => report(new Error(`Nothing was uploaded, because a folder could not be read. ${messageOf(error)}`)));
  });
}
