// Shows the place that the URL names. While its rows can be used, the body's attribute data-ready has its path, followed
// by "#search" or "#trash" on those screens. The event "drawn" follows each load, and says whether that was a refresh.
import { folderURL, isSamePath, isVisitor, titleOf, visible } from "./names.js";
import { button, bytes, count, el, fill, find, findOf, icon, messageOf, quoted } from "./text.js";
import { entryPath, statusOf, urlOf } from "./server.js";
import { closeDialogs, notify, report } from "./dialog.js";
import { downloadEntry, isViewable, isViewerOpen, updateViewer, view, viewedURL } from "./viewer.js";
import { focusRow, listed, rowIndexOf, selectOnly, setListed } from "./selection.js";
import { inChosenOrder, isMostlyPhotos, prefersGrid, sortEntries } from "./order.js";
import { drawEntries, link } from "./rows.js";
import { withWords } from "./search.js";
import { placeOfURL, readPlace } from "./screens.js";
import { drawLinkedFile } from "./visitor.js";

/** @import { Path } from "./names.js" */
/** @import { Entry } from "./server.js" */
/** @import { FileAction } from "./viewer.js" */
/** @import { Search } from "./search.js" */
/** @import { Content, Place } from "./screens.js" */

/** @type {Content} */
const noContent = {
  listing: { user: "", writable: false, total: 0, used: 0, available: 0, entries: [] }, entries: [], remark: "",
  search: undefined, file: undefined,
};

/** What the page shows. A problem says why there is no content. */
export const shown = {
  .../** @type {Place} */ ({ screen: "folder", path: [], searched: "" }), ...noContent, user: "", problem: "", hasPhotos: false,
};

export const filterField = findOf(HTMLInputElement, "#find input");

/** @type {{openMenu: (entry: Entry) => void, remove: FileAction, offerLink: FileAction}} */
let entryActions;
let lastLoad = new AbortController();
let lastLoadURL = "";

const announceDrawn = (/** @type {boolean} */ isRefresh) => dispatchEvent(new CustomEvent("drawn", { detail: isRefresh }));

/** A search of all files starts in a folder that nobody can change. */
export const canChange = () => shown.listing.writable || (shown.screen === "search" && shown.path.length === 0);

export const canSearch = () => shown.screen !== "trash" && !isVisitor;

/** No public link leads to a home, to the shared folder or into a snapshot. @param {Entry} entry */
export const canLink = (entry) => !isVisitor && entry.folder.length > 0 && !entryPath(entry).includes(".dfs");

/** @param {Entry} file */
async function viewListed(file) {
  const files = () => listed().filter(isViewable);
  const { remove, offerLink } = entryActions;
  const last = await view(file,
    { files, remove: canChange() ? remove : undefined, offerLink: canLink(file) ? offerLink : undefined });
  const hasLostFocus = !document.activeElement?.closest("main, footer, dialog[open]");
  if (hasLostFocus) focusRow(listed().indexOf(last), { preventScroll: true });
}

/** @param {Entry} entry */
function openEntry(entry) {
  if (entry.isFolder) navigate(urlOf(entry));
  else if (isViewable(entry)) viewListed(entry);
  else downloadEntry(entry).catch(report);
}

function drawQuota() {
  const { path, listing: { total, used, available } } = shown;
  find("#quota").hidden = path.length === 0 || !total;
  const isClusterTighter = available < (total - used) * 0.99;
  const space = isClusterTighter ? `${bytes(used)} of ${bytes(total)} used; the server has ${bytes(available)} free`
    : `${bytes(available)} free of ${bytes(total)}`;
  const isFull = available < (used + available) / 20;
  find("#quota").classList.toggle("full", isFull);
  fill(find("#quota span"), space);
  findOf(HTMLProgressElement, "#quota progress").value = total ? used / total : 0;
}

/** Hides the controls that do not apply. An element's attribute data-if names what it needs. */
function drawControls() {
  const { screen, path, listing, entries, problem, file } = shown;
  /** @type {Record<string, boolean>} */
  const holds = {
    login: Boolean(shown.user),
    visitor: isVisitor,
    rows: !file,
    content: !problem,
    entries: entries.length > 0,
    folder: screen === "folder",
    below: path.length > 0,
    writable: listing.writable,
    changeable: canChange(),
    trash: screen === "trash",
    files: screen !== "trash",
  };
  for (const element of /** @type {NodeListOf<HTMLElement>} */ (document.querySelectorAll("[data-if]"))) {
    element.hidden = !element.dataset.if?.split(" ").every((condition) => holds[condition]);
  }
}

function drawRemark() {
  find("#remark").setAttribute("aria-live", shown.search?.isRunning ? "off" : "polite"); // a count changes too often to be read out
  fill(find("#remark"), shown.remark);
}

/** Draws all that does not depend on the filter. */
function drawFrame() {
  const { screen, path, searched, user, file } = shown;
  const title = { folder: file?.name ?? titleOf(path), search: `Search for ${quoted(searched)}`, trash: "Trash" }[screen];
  document.title = `${visible(title)} · dfs`;
  fill(find("#account"), icon("user"), el("span", {}, user));
  find("#account").setAttribute("aria-label", `Account: ${user}`);
  fill(find("#heading h1"), title);
  const above = path.map((_, depth) => path.slice(0, depth)).concat(screen === "folder" ? [] : [path]);
  if (isVisitor) above.shift(); // the linked item is the top
  fill(find("#trail"),
    ...above.map((to) => link(folderURL(to), () => navigate(folderURL(to)), el("span.name", {}, titleOf(to)))));
  drawRemark();
  drawLinkedFile(file);
  filterField.placeholder = canSearch() ? "Filter or search" : "Filter";
  drawQuota();
  drawControls();
  find("#login").hidden = true;
  find("#folder").hidden = false;
}

/** @param {string} filter */
function explainBlank(filter) {
  const { screen, problem, entries, listing } = shown;
  const blank = (/** @type {string} */ title, text = "") => [el("h2", {}, title), text && el("p", {}, text)];
  if (problem) return [el("p", {}, problem), button("button", () => load(), "Try again")];
  if (entries.length > 0) return blank(`No name here contains ${quoted(filter)}`);
  if (screen === "search") return blank(shown.search?.isRunning ? "Nothing yet" : "Nothing was found");
  if (screen === "trash") return blank("The trash is empty", "What you delete or replace on this page stays here for 30 days.");
  return blank("This folder is empty", listing.writable ? "Choose Upload, or drop files here." : "");
}

/**
 * Draws the entries that pass the filter, in the chosen order and layout.
 * @param {{atLeast?: number, focusPath?: Path}} wanted the rows that must be drawn at once
 * @returns {number} the index of focusPath, or -1
 */
export function drawListed({ atLeast = 0, focusPath } = {}) {
  const { screen, searched, hasPhotos } = shown;
  const typed = filterField.value.trim();
  const filter = typed === searched ? "" : typed;
  const matches = filter ? withWords(shown.entries, filter) : shown.entries;
  const entries = inChosenOrder(matches, screen);
  const namedIndex = focusPath ? entries.findIndex((entry) => isSamePath(entryPath(entry), focusPath)) : -1;
  const isGrid = prefersGrid(hasPhotos);
  const layout = screen === "folder" ? (isGrid ? "grid" : "list") : "results";
  setListed(entries, shown.entries);
  drawEntries(entries, { layout, open: openEntry, openMenu: entryActions.openMenu }, Math.max(atLeast, namedIndex + 1));
  find("#entries").classList.toggle("filtered", Boolean(filter));
  fill(find("#layout"), icon(isGrid ? "list" : "grid"));
  find("#layout").title = isGrid ? "Show as list" : "Show as grid";
  find("#layout").setAttribute("aria-label", find("#layout").title);
  find("#search").hidden = !filter || !canSearch();
  fill(find("#search span"), `Search subfolders for ${quoted(typed)}`);

  const folders = entries.filter((entry) => entry.isFolder).length;
  const files = entries.length - folders;
  fill(find("#count"), [folders && count(folders, "folder"), files && count(files, "file")].filter(Boolean).join(", "));
  find("#blank").hidden = entries.length > 0;
  fill(find("#blank"), ...explainBlank(typed));
  return namedIndex;
}

/**
 * @param {boolean} isRefresh @param {Path} [focusPath] the entry that gets the focus
 * @param {() => void} drawAround draws what has changed outside the list
 */
function drawFolder(isRefresh, focusPath, drawAround = drawFrame) {
  const rows = find("#entries").children;
  const focused = /** @type {HTMLElement} */ (document.activeElement);
  const focusedIndex = isRefresh ? rowIndexOf(focused) : -1;
  drawAround();
  const namedIndex = drawListed({ atLeast: isRefresh ? rows.length : 0, focusPath });
  if (isViewerOpen()) updateViewer(listed()[namedIndex]);
  else if (namedIndex >= 0) focusRow(namedIndex);
  else if (focusedIndex >= 0 && focused.isConnected) focused.focus({ preventScroll: true });
  else if (focusedIndex >= 0) focusRow(Math.min(focusedIndex, rows.length - 1));
  else if (!focused.isConnected || focused.closest("[hidden]")) focusRow(-1, { preventScroll: true });
}

/** Draws what a search finds, until it ends. @param {Search} search @param {AbortSignal} signal */
async function followSearch(search, signal) {
  while (search.isRunning) {
    await search.nextDraw();
    if (signal.aborted) return;
    shown.entries = search.entries();
    shown.remark = search.remark;
    drawFolder(true, undefined, () => {
      drawRemark();
      drawControls();
    });
  }
}

/**
 * Reads the URL's place and shows it. If the URL names a file, it opens that in its folder. A search may go on afterwards.
 * @param {Path} [focusPath] the entry that gets the focus
 */
export async function load(focusPath) {
  lastLoad.abort();
  lastLoad = new AbortController();
  const { signal } = lastLoad;
  const place = placeOfURL();
  const isSamePlace = isSamePath(place.path, shown.path) && place.screen === shown.screen && place.searched === shown.searched;
  const isRefresh = shown.listing !== noContent.listing && isSamePlace;
  if (location.href !== lastLoadURL) filterField.value = place.searched;
  lastLoadURL = location.href;
  delete document.body.dataset.ready;
  find("#folder").setAttribute("aria-busy", String(!isRefresh));
  const { content, error } = await readPlace(place, signal, isRefresh ? shown.search : undefined).then(
    (content) => ({ content, error: undefined }), (/** @type {unknown} */ error) => ({ content: noContent, error }));
  if (signal.aborted) return;
  find("#folder").removeAttribute("aria-busy");
  const status = statusOf(error);
  if (status === 401) return; // the login form is shown
  if (status === 409 && place.path.length > 0) return loadFile(place.path);
  const keepsRows = isRefresh && (status === 0 || status === 429 || status >= 500);
  // An error notice would replace the notice that offers Undo.
  if (keepsRows) return fill(find("#remark"), `This list may be out of date. ${messageOf(error)}`);

  Object.assign(shown, place, noContent, content);
  shown.user = content.listing.user || shown.user;
  shown.problem = error ? messageOf(error) : "";
  shown.hasPhotos = (isRefresh && shown.hasPhotos) || isMostlyPhotos(content.entries); // a deletion keeps the layout
  if (!content.search) sortEntries(content.entries);
  if (!isRefresh) {
    selectOnly([]);
    scrollTo(0, 0);
  }
  drawFolder(isRefresh, focusPath);
  announceDrawn(isRefresh);
  if (!isRefresh) reopenViewer();
  if (content.search) followSearch(content.search, signal);
  const suffix = place.screen === "folder" ? "" : `#${place.screen}`;
  if (!error) document.body.dataset.ready = `/${place.path.map(visible).join("/")}${suffix}`;
}

/** @param {Path} path @returns {Promise<void>} */
async function loadFile(path) {
  const name = titleOf(path);
  history.replaceState(null, "", folderURL(path.slice(0, -1)));
  await load(path);
  const file = shown.entries.find((entry) => entry.name === name);
  if (file && isViewable(file)) viewListed(file);
}

/** Forward and a reload may lead to the viewer's entry in the history. If its file is gone, the entry is left again. */
function reopenViewer() {
  const url = viewedURL();
  if (!url || isViewerOpen()) return;
  const file = listed().find((entry) => urlOf(entry) === url);
  if (file) viewListed(file);
  else history.back();
}

/**
 * Shows the URL's place after the URL has changed. If that is the parent, the folder that was left gets the focus.
 * @param {Path} [focusPath]
 */
function arrive(focusPath) {
  const isParent = isSamePath(placeOfURL().path, shown.path.slice(0, -1));
  closeDialogs();
  notify("");
  selectOnly([]);
  load(focusPath ?? (isParent ? shown.path : undefined));
}

/** @param {string} url @param {Path} [focusPath] the entry that gets the focus */
export function navigate(url, focusPath) {
  if (url !== location.pathname + location.hash) history.pushState(null, "", url);
  arrive(focusPath);
}

/** Removes the user's names from the page. */
export function hideFolder() {
  lastLoad.abort();
  lastLoadURL = "";
  filterField.value = "";
  selectOnly([]);
  Object.assign(shown, noContent, { screen: "folder", path: [], searched: "", user: "", problem: "" });
  drawFolder(false);
  announceDrawn(false);
  delete document.body.dataset.ready;
  find("#folder").hidden = true;
}

/** @param {typeof entryActions} actions */
export function startFolder(actions) {
  entryActions = actions;
  addEventListener("popstate", () => (location.href === lastLoadURL ? reopenViewer() : arrive()));
  addEventListener("removed", (event) => shown.search?.forget(/** @type {CustomEvent<Path>} */ (event).detail));
  addEventListener("pagehide", () => lastLoad.abort()); // a page that is kept for the back button would go on searching
  addEventListener("pageshow", (event) => event.persisted && load());
  load();
}
