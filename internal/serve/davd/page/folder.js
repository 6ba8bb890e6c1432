// Shows the folder that the URL names. The body's attribute data-ready has its path while its rows can be used.
import { folderURL, isSamePath, pathOf, titleOf, visible } from "./names.js";
import { button, bytes, count, el, fill, fillInBatches, find, findOf, icon, iconButton, messageOf, moment } from "./text.js";
import { list, statusOf, urlOf } from "./server.js";
import { closeDialogs, moveFocusByArrow, notify, report } from "./dialog.js";
import { downloadEntry, isViewable, kindOf, view } from "./viewer.js";

/** @import { Path } from "./names.js" */
/** @import { Entry, Listing } from "./server.js" */

/** @type {Listing} */
const noListing = { user: "", writable: false, total: 0, used: 0, available: 0, entries: [] };

/** What the page shows. */
export const shown = { path: /** @type {Path} */ ([]), listing: noListing, user: "" };

/** @type {(entry: Entry) => void} */
let onMenu;
let lastLoad = 0;

/** A refresh reuses the unchanged rows, so that a dialog can return the focus to one. @type {Map<string, HTMLElement>} */
let drawnRows = new Map();

const collator = new Intl.Collator(undefined, { numeric: true });

/** Sorts in place: folders first, and "2" before "10". @param {Entry[]} entries */
export function sortEntries(entries) {
  const { compare } = collator;
  entries.sort((a, b) => (a.name < b.name ? -1 : 1)); // nearly the right order, which saves most calls of the slow collator
  return entries.sort((a, b) => Number(b.isFolder) - Number(a.isFolder) || compare(a.name, b.name));
}

/** A link that the page follows itself, unless it is to open in another tab. @param {string} href @param {() => unknown} open */
function link(href, open, /** @type {import("./text.js").Child[]} */ ...children) {
  const onclick = (/** @type {MouseEvent} */ event) => {
    if (event.ctrlKey || event.metaKey || event.shiftKey) return;
    event.preventDefault();
    open();
  };
  return el("a", { href, onclick }, ...children);
}

/** @param {Path} folder @param {string} name */
function openEntry(folder, name) {
  const { entries } = shown.listing;
  const entry = entries.find((other) => other.name === name);
  if (!entry || entry.isFolder) navigate([...folder, name]);
  else if (isViewable(entry)) view(entry, entries.filter(isViewable));
  else downloadEntry(entry).catch(report);
}

/** @param {Entry} entry */
function drawEntry(entry) {
  const details = el("span.details", {},
    el("span.size", {}, !entry.isFolder && bytes(entry.size)), el("span.time", {}, moment(entry.modified)));
  const label = el("span.label", {}, el("span.name", {}, entry.name), details);
  return el("li", {}, link(urlOf(entry), () => openEntry(entry.folder, entry.name), icon(kindOf(entry)), label),
    iconButton("more", `Actions for ${entry.name}`, () => onMenu(entry)));
}

/** @param {number} atLeast */
function drawEntries(atLeast) {
  const reusable = drawnRows;
  drawnRows = new Map();
  fillInBatches(find("#entries"), shown.listing.entries, (entry) => {
    const key = JSON.stringify(entry);
    const row = reusable.get(key) ?? drawEntry(entry);
    drawnRows.set(key, row);
    return row;
  }, atLeast);
}

/** Draws all but the rows. @param {string} problem why there is no listing, or "" */
function drawFrame(problem) {
  const { path, user, listing: { writable, total, used, available, entries } } = shown;
  document.title = `${visible(titleOf(path))} · dfs`;
  fill(find("#account"), icon("user"), el("span", {}, user));
  find("#account").setAttribute("aria-label", `Account: ${user}`);
  find("#account").hidden = !user;
  fill(find("#heading h1"), titleOf(path));
  const above = path.map((_, depth) => path.slice(0, depth));
  fill(find("#trail"), ...above.map((to) => link(folderURL(to), () => navigate(to), el("span.name", {}, titleOf(to)))));

  const isRoot = path.length === 0;
  find("#quota").hidden = isRoot || !total;
  const isClusterTighter = available < (total - used) * 0.99;
  const space = isClusterTighter ? `${bytes(used)} of ${bytes(total)} used; the server has ${bytes(available)} free`
    : `${bytes(available)} free of ${bytes(total)}`;
  find("#quota").classList.toggle("full", available < (used + available) / 20);
  fill(find("#quota span"), space);
  findOf(HTMLProgressElement, "#quota progress").value = total ? used / total : 0;
  find("#tools").hidden = Boolean(problem) || (isRoot && !writable);
  for (const id of ["#upload", "#upload-folder", "#new-folder"]) find(id).hidden = !writable;

  const folders = entries.filter((entry) => entry.isFolder).length;
  const files = entries.length - folders;
  fill(find("#count"), [folders && count(folders, "folder"), files && count(files, "file")].filter(Boolean).join(", "));
  find("#blank").hidden = entries.length > 0;
  if (problem) fill(find("#blank"), el("p", {}, problem), button("button", () => load(), "Try again"));
  else fill(find("#blank"), el("h2", {}, "This folder is empty"), writable && el("p", {}, "Choose Upload, or drop files here."));
  find("#login").hidden = true;
  find("#folder").hidden = false;
}

/** @param {string} problem @param {boolean} isRefresh @param {string} [focusName] the entry that gets the focus */
function drawFolder(problem, isRefresh, focusName) {
  const rows = find("#entries").children;
  const focused = /** @type {HTMLElement} */ (document.activeElement);
  const focusedIndex = isRefresh ? [...rows].findIndex((row) => row.contains(focused)) : -1;
  const namedIndex = shown.listing.entries.findIndex((entry) => entry.name === focusName);
  drawFrame(problem);
  drawEntries(Math.max(isRefresh ? rows.length : 0, namedIndex + 1));
  const focusRow = (/** @type {number} */ index) => (rows[index]?.querySelector("a") ?? find("#heading h1")).focus();
  if (namedIndex >= 0) focusRow(namedIndex);
  else if (focusedIndex >= 0 && focused.isConnected) focused.focus({ preventScroll: true });
  else if (focusedIndex >= 0) focusRow(Math.min(focusedIndex, rows.length - 1));
  else if (!focused.isConnected) focusRow(-1);
}

/**
 * Reads the URL's folder and shows it. If the URL names a file, it opens that in its folder.
 * @param {string} [focusName] the entry that gets the focus
 */
export async function load(focusName) {
  const thisLoad = ++lastLoad;
  const path = pathOf(location.pathname);
  const isRefresh = shown.listing !== noListing && isSamePath(path, shown.path);
  delete document.body.dataset.ready;
  find("#folder").setAttribute("aria-busy", String(!isRefresh));
  const { listing = noListing, error } = await list(path).then(
    (listing) => ({ listing, error: undefined }), (/** @type {unknown} */ error) => ({ listing: undefined, error }));
  if (thisLoad !== lastLoad) return;
  find("#folder").removeAttribute("aria-busy");
  if (statusOf(error) === 409 && path.length > 0) return loadFile(path);
  const keepsRows = isRefresh && (statusOf(error) === 0 || statusOf(error) >= 500);
  if (keepsRows) return report(error);

  shown.path = path;
  shown.listing = listing;
  shown.user = listing.user || shown.user;
  sortEntries(listing.entries);
  if (!isRefresh) scrollTo(0, 0);
  drawFolder(error ? messageOf(error) : "", isRefresh, focusName);
  if (!error) document.body.dataset.ready = `/${path.map(visible).join("/")}`;
}

/** @param {Path} path @returns {Promise<void>} */
async function loadFile(path) {
  const folder = path.slice(0, -1);
  const name = titleOf(path);
  history.replaceState(null, "", folderURL(folder));
  await load(name);
  const file = shown.listing.entries.find((entry) => entry.name === name);
  if (file && isViewable(file)) openEntry(folder, name);
}

/** Shows the URL's folder after the URL has changed. If that is the parent, the folder that was left gets the focus. */
function arrive() {
  const isParent = isSamePath(pathOf(location.pathname), shown.path.slice(0, -1));
  closeDialogs();
  notify("");
  load(isParent ? shown.path.at(-1) : undefined);
}

/** @param {Path} path */
function navigate(path) {
  if (!isSamePath(path, pathOf(location.pathname))) history.pushState(null, "", folderURL(path));
  arrive();
}

/** Removes the user's names from the page. */
export function hideFolder() {
  lastLoad++;
  Object.assign(shown, { path: [], listing: noListing, user: "" });
  drawFolder("", false);
  delete document.body.dataset.ready;
  find("#folder").hidden = true;
}

/** @param {(entry: Entry) => void} openEntryMenu */
export function startFolder(openEntryMenu) {
  onMenu = openEntryMenu;
  addEventListener("popstate", arrive);
  addEventListener("pageshow", (event) => event.persisted && load());
  find("#entries").onkeydown = (event) => { // the focus stays in its column: the names, or the menu buttons
    const column = event.target instanceof HTMLButtonElement ? "button" : "a";
    moveFocusByArrow(event, [...find("#entries").querySelectorAll(column)]);
  };
  load();
}
