// Connects the buttons around the entries, the filter, and the keys that work anywhere on the page.
import { folderURL, titleOf } from "./names.js";
import { find, icon } from "./text.js";
import { noticeArea, openMenu, report, whileBusy } from "./dialog.js";
import { download } from "./viewer.js";
import { listed, rowIndexOf, selectAll, selectedEntries, selectOnly } from "./selection.js";
import { chooseOrder, orderOf, orders, switchLayout } from "./order.js";
import { searchURL, trashURL } from "./screens.js";
import { canChange, canSearch, drawListed, filterField, navigate, shown } from "./folder.js";
import { showDeleted } from "./versions.js";
import { confirmDelete, confirmEmpty, confirmPurge, confirmRestore } from "./deletion.js";
import { copyEntries, moveEntries, newFolder, showEntryMenu, zipEntries } from "./actions.js";

/** @import { Entry } from "./server.js" */

/** Lists the buttons that apply, but for which the screen has no place. */
function showMoreTools() {
  const tools = [...find("#tools").querySelectorAll("button")].filter((tool) => !tool.hidden && !tool.offsetParent);
  openMenu(shown.screen === "trash" ? "Trash" : titleOf(shown.path),
    tools.map((tool) => [tool.title || tool.textContent || "", () => tool.click()]));
}

function showOrders() {
  const { screen } = shown;
  const choose = (/** @type {string} */ order) => {
    chooseOrder(screen, order);
    drawListed();
  };
  openMenu("Sort", orders.map((order) => [order, () => choose(order), order === orderOf(screen)]));
}

function startFilter() {
  const search = () => {
    const text = filterField.value.trim();
    if (text && canSearch()) navigate(searchURL(shown.path, text));
  };
  filterField.oninput = () => {
    if (shown.screen === "search" && !filterField.value) navigate(folderURL(shown.path));
    else drawListed();
  };
  find("#find").onsubmit = (event) => {
    event.preventDefault();
    search();
  };
  find("#search").onclick = search;
}

/** Deletes the selection, or else the entry that has the focus. */
function deleteByKey() {
  const selected = selectedEntries();
  const focused = listed()[rowIndexOf(document.activeElement)];
  const entries = selected.length === 0 && focused ? [focused] : selected;
  if (entries.length === 0) return;
  if (shown.screen === "trash") confirmPurge(entries);
  else if (canChange()) confirmDelete(entries);
}

/** @param {KeyboardEvent} event */
function handleShortcut(event) {
  const isTyping = event.target instanceof HTMLInputElement && event.target.type !== "checkbox";
  if (isTyping || find("#folder").hidden || shown.file) return;
  const key = (event.ctrlKey || event.metaKey ? "Ctrl+" : "") + event.key.toLowerCase();
  if (key === "Ctrl+z" && !event.shiftKey) /** @type {HTMLElement | null} */ (noticeArea.querySelector(".undo"))?.click();
  if (document.querySelector("dialog[open]")) return;
  const action = { "Ctrl+a": selectAll, escape: () => selectOnly([]), delete: deleteByKey }[key];
  if (!action) return;
  event.preventDefault();
  action();
}

export function startTools() {
  /** @type {Record<string, Parameters<typeof icon>[0]>} */
  const icons = { trash: "trash", search: "search", sort: "sort", more: "more", "selected-more": "more", unselect: "close" };
  for (const [id, shape] of Object.entries(icons)) find(`#${id}`).prepend(icon(shape));

  find("#trash").onclick = () => navigate(trashURL);
  find("#new-folder").onclick = newFolder;
  find("#empty").onclick = confirmEmpty;
  find("#sort").onclick = showOrders;
  find("#layout").onclick = () => {
    switchLayout(shown.hasPhotos);
    drawListed();
  };
  find("#zip").onclick = () => download(`${folderURL(shown.path)}?zip`).catch(report);
  find("#deleted").onclick = showDeleted;
  find("#more").onclick = showMoreTools;

  /** @type {Record<string, (entries: Entry[]) => unknown>} */
  const forSelection = {
    delete: confirmDelete,
    move: moveEntries,
    copy: copyEntries,
    zip: (entries) => whileBusy(find("#selected-zip"), () => zipEntries(entries)).catch(report),
    restore: confirmRestore,
    purge: confirmPurge,
    more: ([entry]) => showEntryMenu(entry),
  };
  for (const [name, action] of Object.entries(forSelection)) find(`#selected-${name}`).onclick = () => action(selectedEntries());
  startFilter();
  addEventListener("keydown", handleShortcut);
}
