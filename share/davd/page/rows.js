// Draws the entries, as rows or as the tiles of a grid.
import { isVisitor, titleOf, visible } from "./names.js";
import { bytes, day, el, fill, fillInBatches, find, icon, iconButton, instant, moment } from "./text.js";
import { urlOf } from "./server.js";
import { report } from "./dialog.js";
import { downloadEntry, kindOf } from "./viewer.js";
import { keyOf, listed, markRow } from "./selection.js";
import { showThumbnail } from "./thumbnails.js";
import { hasSize } from "./order.js";

/**
 * @import { Entry } from "./server.js"
 * @import { Child } from "./text.js"
 * @typedef {object} RowStyle
 * @property {"list" | "grid" | "results"} layout results come from several folders
 * @property {(entry: Entry) => void} open
 * @property {(entry: Entry) => void} openMenu
 */

/** A refresh reuses the unchanged rows, so that a dialog can return the focus to one. @type {Map<string, HTMLElement>} */
let drawnRows = new Map();

/** The makers of the public links to an entry, by the entry's key. @type {Map<string, string[]>} */
let linkMakers = new Map();

/** @param {Element} row @param {Entry} entry */
function markLinked(row, entry) {
  const makers = linkMakers.get(keyOf(entry))?.join(", ");
  fill(/** @type {Element} */ (row.querySelector(".mark")),
    ...(makers ? [icon("link"), el("span", {}, el("span.wordy", {}, "Public link by "), makers)] : []));
}

/** Changes the rows in place, because a new row would lose the focus or a click. @param {typeof linkMakers} makers */
export function setLinkMakers(makers) {
  linkMakers = makers;
  for (const [index, row] of [...find("#entries").children].entries()) markLinked(row, listed()[index]);
}

/** A link that the page follows itself, unless it is to open in another tab. @param {string} href @param {() => unknown} open */
export function link(href, open, /** @type {Child[]} */ ...children) {
  const onclick = (/** @type {MouseEvent} */ event) => {
    if (event.ctrlKey || event.metaKey || event.shiftKey) return;
    event.preventDefault();
    open();
  };
  return el("a", { href, onclick, draggable: false }, ...children);
}

/** @param {Entry} entry @param {RowStyle["layout"]} layout */
function drawLabel(entry, layout) {
  const { name, folder, size, modified, trashed } = entry;
  const title = el("span.name", {}, name);
  if (layout === "grid") return el("span.label", {}, title);
  const place = layout === "results" &&
    el("small.place", {}, trashed ? "Was in " : "In ", el("bdi", {}, folder.join(" › ") || titleOf(folder)),
      Boolean(trashed?.expires) && ` · expires ${day(trashed?.expires)}`);
  const time = trashed ? modified > 0 && `deleted ${instant(modified)}` : moment(modified);
  return el("span.label", {}, place ? el("span", {}, title, place) : title,
    el("span.details", {}, el("span.mark"), el("span.size", {}, hasSize(entry) && bytes(size)), el("span.time", {}, time)));
}

/** @param {Entry} entry @param {RowStyle} style */
function drawEntry(entry, { layout, open, openMenu }) {
  const box = el("input.pick", { type: "checkbox", tabIndex: -1 }); // the keyboard selects with Space on the link
  box.setAttribute("aria-label", visible(`Select ${entry.name}`));
  const tile = el("span.tile", {}, icon(kindOf(entry)));
  if (layout !== "list") showThumbnail(tile, entry);
  const content = [tile, drawLabel(entry, layout), layout === "grid" && el("span.mark")];
  return el("li", {}, box,
    entry.trashed ? el("a", { tabIndex: 0 }, ...content) : link(urlOf(entry), () => open(entry), ...content),
    isVisitor ? iconButton("download", `Download ${entry.name}`, () => downloadEntry(entry).catch(report))
      : iconButton("more", `Actions for ${entry.name}`, () => openMenu(entry)));
}

/** @param {Entry[]} entries @param {RowStyle} style @param {number} atLeast so many are drawn at once */
export function drawEntries(entries, style, atLeast) {
  const reusable = drawnRows;
  drawnRows = new Map();
  find("#entries").classList.toggle("grid", style.layout === "grid");
  find("#entries").classList.toggle("mixed", style.layout === "results");
  fillInBatches(find("#entries"), entries, (entry) => {
    const key = style.layout + JSON.stringify(entry);
    const row = reusable.get(key) ?? drawEntry(entry, style);
    drawnRows.set(key, row);
    markRow(row, entry);
    markLinked(row, entry);
    return row;
  }, atLeast);
}
