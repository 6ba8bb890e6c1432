// Elements and formats. Strings enter the page only as text nodes, never as markup.
import { visible } from "./names.js";

/** @typedef {Node | string | false | undefined} Child */
/** @template {keyof HTMLElementTagNameMap} Tag @typedef {Tag | `${Tag}.${string}`} Selector a tag, and any classes */

const batchRows = 30;

/** @template {Element} E @param {new () => E} type @param {string} selector */
export function findOf(type, selector) {
  const element = document.querySelector(selector);
  if (element instanceof type) return element;
  throw new Error(`The page has no ${type.name} at ${selector}.`);
}

export const find = (/** @type {string} */ selector) => findOf(HTMLElement, selector);

/** Replaces an element's children, and skips the false and empty ones. @param {Element} parent @param {Child[]} children */
export function fill(parent, ...children) {
  parent.replaceChildren(...children.flatMap((child) => (typeof child === "string" ? visible(child) : child) || []));
}

/**
 * el("a.name", { href }, "text", child) makes an element with classes and properties.
 * @template {keyof HTMLElementTagNameMap} Tag
 * @param {Selector<Tag>} selector @param {Partial<HTMLElementTagNameMap[Tag]>} properties @param {Child[]} children
 */
export function el(selector, properties = {}, ...children) {
  const [tag, ...classes] = selector.split(".");
  const element = document.createElement(/** @type {Tag} */ (tag));
  Object.assign(element, properties);
  element.classList.add(...classes);
  fill(element, ...children);
  return element;
}

/** @param {Selector<"button">} selector @param {(event: MouseEvent) => unknown} onclick @param {Child[]} children */
export const button = (selector, onclick, ...children) => el(selector, { type: "button", onclick }, ...children);

/** @param {keyof typeof shapes} shape @param {string} label @param {(event: MouseEvent) => unknown} onclick */
export function iconButton(shape, label, onclick) {
  const element = button("button.quiet.square", onclick, icon(shape));
  element.setAttribute("aria-label", visible(label));
  return element;
}

/**
 * Fills a list with at least so many rows, and adds more whenever its end comes near.
 * @template T @param {Element} list @param {T[]} items @param {(item: T) => Element} drawRow
 */
export function fillInBatches(list, items, drawRow, atLeast = 0) {
  const observer = new IntersectionObserver((changes) => {
    const drawn = list.childElementCount;
    const isEndNear = changes.some((change) => change.isIntersecting && change.target.isConnected);
    if (isEndNear) extend(items.slice(drawn, drawn + batchRows).map(drawRow));
  }, { rootMargin: "800px" });
  const extend = (/** @type {Element[]} */ rows) => {
    list.append(...rows);
    observer.disconnect();
    if (list.lastElementChild && list.childElementCount < items.length) observer.observe(list.lastElementChild);
  };
  observers.get(list)?.disconnect();
  observers.set(list, observer);
  const first = items.slice(0, Math.max(batchRows, atLeast)).map(drawRow);
  const old = [...list.children];
  const changedAt = old.findIndex((row, index) => row !== first[index]);
  const kept = changedAt < 0 ? old.length : changedAt; // a row that left the page for a moment would lose a click
  for (const row of old.slice(kept)) row.remove();
  extend(first.slice(kept));
}

/** @type {WeakMap<Element, IntersectionObserver>} */
const observers = new WeakMap();

export const messageOf = (/** @type {unknown} */ error) => (error instanceof Error ? error.message : String(error));

/** @param {number} n */
export function bytes(n) {
  const units = ["B", "KiB", "MiB", "GiB", "TiB", "PiB"];
  let unit = 0;
  for (; Math.round(n) >= 1024 && unit < units.length - 1; unit++) n /= 1024;
  return `${Number(n.toFixed(n < 10 ? 1 : 0))} ${units[unit]}`;
}

/** @param {number} n @param {string} noun */
export const count = (n, noun) => `${n.toLocaleString("en")} ${noun}${n === 1 ? "" : "s"}`;

/** @param {string} name */
export const quoted = (name) => `“${name}”`;

const timeFormat = new Intl.DateTimeFormat(undefined, { dateStyle: "medium", timeStyle: "short" });

/** @param {number} seconds since 1970 */
export function moment(seconds) {
  const date = new Date(seconds * 1000);
  return Number.isNaN(date.getTime()) ? "" : timeFormat.format(date);
}

/** @type {Intl.DateTimeFormat | undefined} */
let dayFormat; // a folder does not need it

/** @param {number} [seconds] since 1970 */
export function day(seconds = NaN) {
  const date = new Date(seconds * 1000);
  dayFormat ??= new Intl.DateTimeFormat(undefined, { dateStyle: "medium" });
  return Number.isNaN(date.getTime()) ? "" : dayFormat.format(date);
}

/** Has the seconds, which tell two deletions of one name apart. @param {number} seconds since 1970 */
export const instant = (seconds) => new Date(seconds * 1000).toLocaleString(undefined, { dateStyle: "medium", timeStyle: "medium" });

const sheet = "M14 3H7a2 2 0 0 0-2 2v14a2 2 0 0 0 2 2h10a2 2 0 0 0 2-2V8zM14 3v5h5";
const frame = "M5 4h14a2 2 0 0 1 2 2v12a2 2 0 0 1-2 2H5a2 2 0 0 1-2-2V6a2 2 0 0 1 2-2z";
const shapes = {
  folder: "M3 7a2 2 0 0 1 2-2h4l2 2.5h8a2 2 0 0 1 2 2V17a2 2 0 0 1-2 2H5a2 2 0 0 1-2-2z",
  file: sheet,
  text: `${sheet}M9 13h6M9 17h4`,
  picture: `${frame}M3 17l5-5 4 4 3-3 6 5M15.5 8.5v.1`,
  video: `${frame}M10 9v6l5-3z`,
  audio: "M9 18V6l11-2v12M9 18a2.5 2.5 0 1 1-5 0 2.5 2.5 0 0 1 5 0M20 16a2.5 2.5 0 1 1-5 0 2.5 2.5 0 0 1 5 0",
  user: "M16 8a4 4 0 1 1-8 0 4 4 0 0 1 8 0M4.5 20.5a7.5 5.5 0 0 1 15 0",
  more: "M5 11a1 1 0 1 0 .01 0M12 11a1 1 0 1 0 .01 0M19 11a1 1 0 1 0 .01 0",
  download: "M12 4v11M7 11l5 5 5-5M5 20h14",
  previous: "M15 5l-7 7 7 7",
  next: "M9 5l7 7-7 7",
  trash: "M4 7h16M9 7V4h6v3M6 7l1 13h10l1-13M10 11v5M14 11v5",
  search: "M17 10.5a6.5 6.5 0 1 1-13 0 6.5 6.5 0 0 1 13 0M15.5 15.5 20 20",
  sort: "M8 19V5M4 9l4-4 4 4M16 5v14M12 15l4 4 4-4",
  grid: "M4 4h6v6H4zM14 4h6v6h-6zM4 14h6v6H4zM14 14h6v6h-6z",
  list: "M9 6h11M9 12h11M9 18h11M4 6h1M4 12h1M4 18h1",
  link: "M10 14a4 4 0 0 0 5.7 0l3.5-3.5a4 4 0 0 0-5.7-5.7L12 6.3M14 10a4 4 0 0 0-5.7 0l-3.5 3.5a4 4 0 0 0 5.7 5.7l1.5-1.5",
  check: "M5 12l5 5 9-10",
  close: "M6 6l12 12M18 6 6 18",
};

/** @param {keyof typeof shapes} shape */
export function icon(shape) {
  const [svg, path] = ["svg", "path"].map((tag) => document.createElementNS("http://www.w3.org/2000/svg", tag));
  svg.setAttribute("class", `icon is-${shape}`);
  svg.setAttribute("viewBox", "0 0 24 24");
  svg.setAttribute("aria-hidden", "true");
  path.setAttribute("d", shapes[shape]);
  svg.append(path);
  return svg;
}

/** Joins sentences, and skips the empty ones. @param {(string | false | undefined)[]} texts */
export const sentences = (...texts) => texts.filter(Boolean).join(" ");
