// The selection among the listed entries, by mouse, touch and keyboard. It holds keys, so it needs no drawn rows.
import { fill, find } from "./text.js";

/** @import { Entry } from "./server.js" */

const holdMillis = 450;
const holdSlackPixels = 10;

const entryList = find("#entries");

/** The entries that pass the filter, in the order of their rows. @type {Entry[]} */
let listedEntries = [];
/** Also those that the filter hides, which stay selected. @type {Entry[]} */
let selectableEntries = [];

const selection = {
  /** @type {Set<string>} */ keys: new Set(),
  /** @type {Set<string>} the keys before the current range, so that the range can shrink again */ base: new Set(),
  anchor: "", // the key at which a range begins
  isActive: false, // a click then selects instead of opening
};

/** @param {Entry} entry */
export const keyOf = ({ folder, name, trashed }) => (trashed ? `${trashed.top}/${trashed.id}` : [...folder, name].join("/"));

export const listed = () => listedEntries;

/** @param {Entry} entry */
const isSelected = (entry) => selection.keys.has(keyOf(entry));

export const selectedEntries = () => (selection.isActive ? selectableEntries.filter(isSelected) : []);

/** Returns the index of the row that contains an element, or -1. @param {EventTarget | null} target */
export function rowIndexOf(target) {
  const row = target instanceof Element && target.closest("#entries > li");
  return row ? [...entryList.children].indexOf(row) : -1;
}

/** The heading gets the focus if there is no such row. @param {number} index @param {FocusOptions} [options] */
export function focusRow(index, options) {
  (entryList.children[index]?.querySelector("a") ?? find("#heading h1")).focus(options);
}

/** @param {Element} row @param {Entry} entry */
export function markRow(row, entry) {
  const isMarked = isSelected(entry);
  row.classList.toggle("selected", isMarked);
  /** @type {HTMLInputElement} */ (row.firstElementChild).checked = isMarked;
}

function drawSelectionBar() {
  const { keys, isActive } = selection;
  entryList.classList.toggle("selecting", isActive);
  find("#selection").hidden = !isActive;
  find("#selection .choices").hidden = keys.size === 0;
  find("#selected-more").hidden = keys.size !== 1;
  const listedCount = keys.size > 0 ? listedEntries.filter(isSelected).length : 0;
  const hidden = keys.size > listedCount ? `, ${(keys.size - listedCount).toLocaleString("en")} hidden` : "";
  fill(find("#selection h2"), `${keys.size.toLocaleString("en")} selected${hidden}`);
  fill(find("#select-all"), listedCount === listedEntries.length ? "Select none" : "Select all");
}

/** @param {Iterable<string>} keys */
function setSelection(keys, isActive = false) {
  const old = selection.keys;
  selection.keys = new Set(keys);
  selection.isActive = isActive || selection.keys.size > 0;
  const losesFocus = !selection.isActive && find("#selection").contains(document.activeElement);
  if (losesFocus) focusRow(listedEntries.findIndex((entry) => old.has(keyOf(entry))), { preventScroll: true });
  for (const [index, row] of [...entryList.children].entries()) markRow(row, listedEntries[index]);
  drawSelectionBar();
}

/** @param {Entry[]} entries @param {boolean} isActive keeps the bar even if nothing is selected */
export function selectOnly(entries, isActive = false) {
  const wanted = new Set(entries.map(keyOf));
  selection.anchor = "";
  setSelection(wanted.size > 0 ? selectableEntries.map(keyOf).filter((key) => wanted.has(key)) : [], isActive);
}

export const selectAll = () => selectOnly([...selectedEntries(), ...listedEntries], true);

/** Comes before the rows are drawn. What is gone leaves the selection. @param {Entry[]} entries @param {Entry[]} unfiltered */
export function setListed(entries, unfiltered) {
  listedEntries = entries;
  selectableEntries = unfiltered;
  if (selection.keys.size > 0) {
    selection.keys = new Set(selectedEntries().map(keyOf));
    selection.base = selection.keys;
    selection.isActive = selection.keys.size > 0;
  }
  drawSelectionBar();
}

/** @param {number} index */
function toggleRow(index) {
  const keys = new Set(selection.keys);
  selection.anchor = keyOf(listedEntries[index]);
  if (!keys.delete(selection.anchor)) keys.add(selection.anchor);
  selection.base = keys;
  setSelection(keys);
}

/** Selects from the anchor to a row. @param {number} index @param {number} start becomes the anchor if there is none */
function selectRange(index, start = index) {
  const anchor = selection.isActive ? listedEntries.findIndex((entry) => keyOf(entry) === selection.anchor) : -1;
  if (anchor < 0) {
    selection.anchor = keyOf(listedEntries[start]);
    selection.base = selection.keys;
  }
  const from = anchor < 0 ? start : anchor;
  setSelection([...selection.base, ...listedEntries.slice(Math.min(from, index), Math.max(from, index) + 1).map(keyOf)]);
}

/** Runs before the row's own handlers, and keeps a click that selects from them. @param {MouseEvent} event */
function selectByClick(event) {
  const target = /** @type {Element} */ (event.target);
  const index = rowIndexOf(target);
  const link = target.closest("a");
  const isByKey = event.detail === 0;
  const hasModifier = event.ctrlKey || event.metaKey || event.shiftKey;
  const isByLink = link && !isByKey && (hasModifier || selection.isActive || !link.href);
  if (index < 0 || !(isByLink || target.matches("input"))) return;
  event.stopPropagation();
  if (isByLink) event.preventDefault();
  if (event.shiftKey) selectRange(index);
  else toggleRow(index);
  focusRow(index, { preventScroll: true });
}

/** Moves the focus by the arrows. It stays in its column: the names, or the menu buttons. @param {KeyboardEvent} event */
function selectByKey(event) {
  const index = rowIndexOf(event.target);
  const isOnLink = event.target instanceof HTMLAnchorElement;
  if (index < 0 || event.altKey) return;
  if (event.key === " " && isOnLink) {
    event.preventDefault();
    if (event.shiftKey) selectRange(index);
    else toggleRow(index);
  }
  const isGrid = entryList.matches(".grid");
  const columns = isGrid ? getComputedStyle(entryList).gridTemplateColumns.split(" ").length : 1;
  const step = { ArrowUp: -columns, ArrowDown: columns, ArrowLeft: isGrid && -1, ArrowRight: isGrid && 1 }[event.key];
  if (!step) return;
  event.preventDefault();
  const next = entryList.children[index + step];
  if (!next) return;
  next.querySelector(event.target instanceof HTMLButtonElement ? "button" : "a")?.focus();
  if (event.shiftKey) selectRange(index + step, index);
}

/** A finger that rests on a row does what a click with Shift does. */
function startHolding() {
  /** @type {PointerEvent | undefined} */
  let resting;
  let timer = 0;
  let hasHeld = false;
  const release = () => {
    clearTimeout(timer);
    resting = undefined;
  };
  const hold = () => {
    const index = rowIndexOf(resting?.target ?? null);
    release();
    if (index < 0) return;
    hasHeld = true;
    selectRange(index);
  };
  const noteDevice = (/** @type {PointerEvent} */ event) =>
    document.body.classList.toggle("by-touch", event.pointerType !== "mouse");
  addEventListener("pointerover", noteDevice);
  addEventListener("pointerdown", (event) => {
    noteDevice(event);
    release();
    hasHeld = false;
    if (event.pointerType === "mouse" || !event.isPrimary) return;
    resting = event;
    timer = setTimeout(hold, holdMillis);
  });
  addEventListener("pointermove", ({ clientX, clientY }) => {
    if (resting && Math.hypot(clientX - resting.clientX, clientY - resting.clientY) > holdSlackPixels) release();
  });
  addEventListener("pointerup", release);
  addEventListener("pointercancel", release);
  entryList.oncontextmenu = (event) => { // Android's own long press may come before the timer, or after it
    hold();
    if (hasHeld) event.preventDefault();
  };
  addEventListener("click", (event) => { // the lifted finger may click, even on the bar that has appeared under it
    if (!hasHeld || event.detail === 0) return;
    event.preventDefault();
    event.stopPropagation();
  }, { capture: true });
}

export function startSelection() {
  entryList.addEventListener("click", selectByClick, { capture: true });
  entryList.onkeydown = selectByKey;
  startHolding();
  find("#select").onclick = () => selectOnly([], true);
  find("#unselect").onclick = () => selectOnly([]);
  find("#select-all").onclick = () => (listedEntries.every(isSelected) ? selectOnly([], true) : selectAll());
}
