// Uploads several files at once, asks about names that are taken, and shows the progress and the problems.
import { freeName, titleOf } from "./names.js";
import { bytes, count, el, fill, find, findOf, messageOf, moment, quoted } from "./text.js";
import { Failure, list, makeFolder, statusOf } from "./server.js";
import { ask, notify, report } from "./dialog.js";
import { load, shown } from "./folder.js";
import { undoFor } from "./changes.js";
import { revertReplacements } from "./deletion.js";
import { Uplink } from "./uplink.js";
import { dateOf } from "./dates.js";
import { forgetOldUploadIDs, isStoredAt, Sender, Unconfirmed } from "./sender.js";

/**
 * @import { Path } from "./names.js"
 * @import { Entry } from "./server.js"
 * @import { Replacement } from "./deletion.js"
 * @typedef {{path: Path, file?: File, earlierID?: string}} Upload without a file, it makes a folder
 * @typedef {{choiceForAll: string}} Group the files that were chosen together
 */

const refreshMillis = 3000;
const redrawMillis = 250;
const parallelUploads = 4; // a browser has six connections, and the page needs some to stay usable

/** A Batch is the uploads from when the panel opens until none is left. */
class Batch {
  /** @type {Upload[]} */ uploads = [];
  /** @type {Upload[]} */ failed = [];
  /** @type {Replacement[]} the newest first */ replacements = [];
  /** @type {Map<Sender, string>} the files under way, with their names */ senders = new Map();
  /** @type {Map<string, Promise<Entries>>} by path */ listings = new Map();
  /** @type {Map<string, Promise<boolean>>} whether each folder of the batch was made, by path */ folders = new Map();
  /** @type {Map<File, Group>} */ groups = new Map();
  /** @type {Set<Promise<void>>} */ workers = new Set();
  /** @type {Promise<unknown>} */ lastQuestion = Promise.resolve();
  /** @type {Set<string>} sentences on what the browser has left out */ omissions = new Set();
  link = new Uplink(drawPanel);
  user = shown.user;
  isLoggedOut = false;
  refreshedAt = Date.now();
  files = { total: 0, ended: 0, stored: 0, present: 0 };
  bytes = { total: 0, ended: 0 };

  get isRunning() {
    return this.workers.size > 0;
  }

  get isStopped() {
    return this.isLoggedOut || this.link.isCancelled;
  }
}

let batch = new Batch();

export const isUploading = () => batch.isRunning;

/** A folder's entries by name. Like the share, it finds the other Unicode form of a missing name. @extends {Map<string, Entry>} */
class Entries extends Map {
  /** @param {string} name */
  get(name) {
    return super.get(name) ?? super.get(name.normalize("NFC")) ?? super.get(name.normalize("NFD"));
  }

  /** @param {string} name */
  has(name) {
    return this.get(name) !== undefined;
  }
}

/** @template T @param {() => Promise<T>} start */
const persistently = (start) => batch.link.persist(() => batch.link.watch(start));

/** @param {Path} folder @param {boolean} mustBeFresh */
function entriesAtDestination(folder, mustBeFresh) {
  let listing = batch.listings.get(folder.join("/"));
  if (!listing || mustBeFresh) {
    listing = persistently(() => list(folder)).then(({ entries }) => new Entries(entries.map((entry) => [entry.name, entry])));
    batch.listings.set(folder.join("/"), listing);
  }
  return listing;
}

/** @param {File} file @param {Entry} old @returns {Promise<string>} "Keep both", "Replace" or "Skip" */
async function askAboutConflict(file, old) {
  if (batch.isStopped) throw new Failure(0, "The upload was cancelled.");
  const choices = old.isFolder ? ["Keep both"] : ["Keep both", "Replace"];
  const group = /** @type {Group} */ (batch.groups.get(file));
  if ([...choices, "Skip"].includes(group.choiceForAll)) return group.choiceForAll;
  const date = dateOf(file);
  const comparison = el("dl", {},
    el("dt", {}, "Existing"), el("dd", {}, old.isFolder ? "A folder" : bytes(old.size), el("small", {}, moment(old.modified))),
    el("dt", {}, "New"), el("dd", {}, bytes(file.size), el("small", {}, date.isOwn ? moment(date.seconds) : "Date unknown")));
  const forAll = el("input", { type: "checkbox" });
  const hasMore = batch.files.ended + 1 < batch.files.total;
  const body = [comparison, hasMore && el("label.check", {}, forAll, "Do the same for the other files")];
  const choice = (await ask({ title: `${quoted(old.name)} exists already`, body, choices, cancel: "Skip" })) || "Skip";
  if (forAll.checked) group.choiceForAll = choice;
  return choice;
}

/** Asks when the earlier questions have their answers. @param {File} file @param {Entry} old */
function askInTurn(file, old) {
  const answer = batch.lastQuestion.then(() => askAboutConflict(file, old));
  batch.lastQuestion = answer.catch(() => {});
  return answer;
}

/** @param {unknown} error @param {File} file @param {boolean} isNameTaken */
function explainUploadFailure(error, file, isNameTaken) {
  if (!(error instanceof Error) || error instanceof Unconfirmed) return error;
  const need = statusOf(error) === 507 ? ` This file needs ${bytes(file.size)}.` : "";
  return new Failure(statusOf(error), error.message + need + (isNameTaken ? " The existing file is unchanged." : ""));
}

/**
 * Returns "" if the folder has the file already, under its name or one that "Keep both" has given it.
 * @param {File} file @param {Entry} wanted @param {Entries} entries
 */
async function freeNameUnlessStored(file, wanted, entries) {
  const get = (/** @type {string} */ url) => batch.link.persist(() => batch.link.get(url));
  const namesOfOthers = new Set();
  for (;;) {
    const name = freeName(wanted, "new", namesOfOthers);
    const stored = entries.get(name);
    if (!stored) return name;
    if (await isStoredAt(file, [...wanted.folder, stored.name], stored, get)) return "";
    namesOfOthers.add(name);
  }
}

/**
 * Chooses the name, and sends the file.
 * @param {File} file @param {Path} path @param {Sender} sender @returns {Promise<boolean>} whether it was sent
 */
async function storeFile(file, path, sender) {
  const folder = path.slice(0, -1);
  const wanted = { name: titleOf(path), folder, isFolder: false, size: file.size, modified: dateOf(file).seconds };
  const entries = await entriesAtDestination(folder, false);
  const unusedName = await freeNameUnlessStored(file, wanted, entries);
  if (!unusedName) {
    batch.files.present++;
    return false;
  }
  const old = entries.get(wanted.name);
  const choice = old && (await askInTurn(file, old));
  if (choice === "Skip") {
    note(path, "Skipped. The existing one is unchanged.");
    return false;
  }
  const replaces = choice === "Replace";
  const name = old && replaces ? old.name : unusedName;
  const isStored = await sender.store([...folder, name], replaces).catch((error) => {
    throw explainUploadFailure(error, file, Boolean(old));
  });
  if (!isStored) {
    const isTaken = (await entriesAtDestination(folder, true)).has(name);
    if (!isTaken && !replaces) throw new Failure(412, "This name cannot be used.");
    return storeFile(file, path, sender);
  }
  entries.set(name, { ...wanted, name });
  batch.files.stored++;
  if (!dateOf(file).isOwn) batch.omissions.add("The browser has no date for some files, so they have today’s.");
  if (sender.trashed) batch.replacements.unshift({ ...wanted, name, etag: sender.etag, old: sender.trashed });
  else if (replaces) note(path, "Undo cannot bring the old file back. Look for it in the trash.");
  if (!replaces && name !== wanted.name) note(path, `Uploaded as ${quoted(name)}.`);
  return true;
}

/** The parts stay after a failure that the user can repair, unless they fill the quota. @param {File} file @param {Path} path */
async function uploadFile(file, path, earlierID = "") {
  const sender = new Sender(batch.link, file, [batch.user, ...path], redrawPanelSoon);
  sender.chosenID = earlierID;
  batch.senders.set(sender, titleOf(path));
  redrawPanelSoon();
  try {
    if (!(await storeFile(file, path, sender))) await sender.discard();
  } catch (error) {
    if (batch.link.isCancelled || statusOf(error) === 507) await sender.discard();
    throw error;
  } finally {
    batch.senders.delete(sender);
  }
}

/** An existing folder is used as it is. @param {Path} path */
async function storeFolder(path) {
  await persistently(() => makeFolder(path)).catch((error) => {
    if (statusOf(error) !== 405) throw error;
  });
  await entriesAtDestination(path, true).catch((error) => {
    throw statusOf(error) === 409 ? new Failure(409, "A file has the name of this folder.") : error;
  });
}

/** @param {Path} path @param {string} text */
function note(path, text, isProblem = false) {
  find("#uploads ul").append(el("li", {}, el("b.name", {}, titleOf(path)), el(isProblem ? "p.problem" : "p.muted", {}, text)));
}

function drawProgress() {
  const sentBytes = [...batch.senders.keys()].reduce((sum, sender) => sum + sender.sentBytes, batch.bytes.ended);
  findOf(HTMLProgressElement, "#sending progress").value = sentBytes / (batch.bytes.total || 1);
}

function uploadHeading() {
  const { total, ended, stored, present } = batch.files;
  if (batch.isRunning) return `Uploading ${Math.min(ended + 1, total)} of ${count(total, "file")}`;
  const wanted = total - present;
  return [
    stored === wanted ? `Uploaded ${count(wanted, "file")}` : `Uploaded ${stored} of ${count(wanted, "file")}`,
    batch.replacements.length > 0 && `replaced ${count(batch.replacements.length, "file")}`,
    present > 0 && `${count(present, "file")} ${present === 1 ? "was" : "were"} there already`,
  ].filter(Boolean).join("; ");
}

function drawPanel() {
  const { isRunning, failed, uploads, replacements, senders, link } = batch;
  const [oldestName = ""] = senders.values();
  fill(find("#uploads h2"), uploadHeading());
  fill(find("#sending .name"), link.isWaiting ? "Waiting for the server. The upload will continue by itself." : oldestName);
  fill(find("#omissions"), [...batch.omissions].join(" "));
  fill(find("#stop"), isRunning ? "Cancel" : "Close");
  find("#retry").hidden = isRunning || failed.length + uploads.length === 0;
  find("#undo-upload").hidden = isRunning || replacements.length === 0;
  find("#sending").hidden = !isRunning;
  find("#uploads").hidden = false;
  drawProgress();
}

let isPanelRedrawDue = false;

/** A frame for each progress event would take processor time from the uploads. */
function redrawPanelSoon() {
  if (isPanelRedrawDue) return;
  isPanelRedrawDue = true;
  setTimeout(() => {
    isPanelRedrawDue = false;
    if (batch.isRunning) drawPanel();
  }, redrawMillis);
}

/** Waits for the upload's folder first. It returns whether it has succeeded. @param {Upload} next */
async function store(next) {
  const { path, file } = next;
  try {
    const hasFolder = (await batch.folders.get(path.slice(0, -1).join("/"))) ?? true;
    if (hasFolder) await (file ? uploadFile(file, path, next.earlierID) : storeFolder(path));
    else batch.failed.push(next);
    return hasFolder;
  } catch (error) {
    batch.failed.push(next);
    batch.isLoggedOut ||= statusOf(error) === 401;
    note(path, messageOf(error), true);
    return false;
  } finally {
    if (file) batch.files.ended++;
    batch.bytes.ended += file?.size ?? 0;
  }
}

async function workOffUploads() {
  do {
    const next = /** @type {Upload} */ (batch.uploads.shift());
    const succeeded = store(next);
    if (!next.file) batch.folders.set(next.path.join("/"), succeeded);
    await succeeded;
    redrawPanelSoon();
    const isRefreshDue = Date.now() - batch.refreshedAt > refreshMillis && !batch.link.isWaiting;
    if (shown.user && document.body.dataset.ready && isRefreshDue) {
      batch.refreshedAt = Date.now();
      load();
    }
  } while (batch.uploads.length > 0 && !batch.isStopped);
}

function startUploadWorker() {
  const worker = workOffUploads().finally(() => {
    batch.workers.delete(worker);
    if (!batch.isRunning && shown.user) load();
    drawPanel();
  });
  batch.workers.add(worker);
}

/** Adds to the running uploads. A folder must come before its contents. @param {Upload[]} uploads */
export function upload(uploads) {
  if (uploads.length === 0) return;
  notify("");
  if (!batch.isRunning) closePanel();
  batch.listings.clear(); // the folders may have changed
  const group = { choiceForAll: "" };
  for (const next of uploads) {
    batch.uploads.push(next);
    if (!next.file) continue;
    dateOf(next.file); // its turn may come hours later
    batch.groups.set(next.file, group);
    batch.files.total++;
    batch.bytes.total += next.file.size;
  }
  while (batch.workers.size < parallelUploads && batch.uploads.length > 0 && !batch.isStopped) startUploadWorker();
  drawPanel();
}

function retryUploads() {
  const { failed, uploads, replacements } = batch;
  const all = [...failed, ...uploads];
  const folders = all.filter(({ file }) => !file).sort((a, b) => a.path.length - b.path.length);
  upload([...folders, ...all.filter(({ file }) => file)]);
  batch.replacements = replacements;
}

function undoReplacements() {
  const undo = undoFor(batch.replacements, revertReplacements);
  closePanel();
  undo?.().catch(report);
}

function closePanel() {
  if (find("#uploads").contains(document.activeElement)) find("#upload").focus();
  batch = new Batch();
  find("#uploads").hidden = true;
  fill(find("#uploads ul"));
}

export const cancelUploads = () => batch.link.stopper.abort();

/** Keeps one user's uploads from the next. @param {string} user as typed */
export async function forgetUploadsUnlessOf(user) {
  cancelUploads();
  await Promise.all(batch.workers);
  if (batch.user.toLowerCase() !== user.toLowerCase()) closePanel();
}

/** A file from a folder's chooser has its path, but the folders themselves are not listed. @param {File[]} files */
function uploadsOfChosen(files) {
  /** @type {Upload[]} */
  const uploads = [];
  const folders = new Set();
  for (const file of files) {
    const folderPath = file.webkitRelativePath.slice(0, -file.name.length); // Chromium turns its backslashes into slashes
    const names = [...folderPath.split("/").filter(Boolean), file.name];
    for (let depth = 1; depth < names.length; depth++) {
      const folder = names.slice(0, depth);
      if (!folders.has(folder.join("/"))) uploads.push({ path: [...shown.path, ...folder] });
      folders.add(folder.join("/"));
    }
    uploads.push({ path: [...shown.path, ...names], file });
  }
  return uploads;
}

function explainFolderChooser() {
  const omission = "The browser leaves out empty folders. To keep them, drag the folder onto this page.";
  if (!batch.isRunning) return notify(omission);
  batch.omissions.add(omission);
  drawPanel();
}

export function startUploads() {
  for (const [opener, input] of [["#upload", "#chooser"], ["#upload-folder", "#folder-chooser"]]) {
    const chooser = findOf(HTMLInputElement, input);
    find(opener).onclick = () => chooser.click();
    chooser.onchange = () => {
      upload(uploadsOfChosen([...(chooser.files ?? [])]));
      if (chooser.webkitdirectory) explainFolderChooser();
      chooser.value = "";
    };
  }
  find("#stop").onclick = () => (batch.isRunning ? cancelUploads() : closePanel());
  find("#retry").onclick = retryUploads;
  find("#undo-upload").onclick = undoReplacements;
  addEventListener("beforeunload", (event) => {
    if (batch.isRunning) event.preventDefault();
  });
  forgetOldUploadIDs();
}
