// Elements and formats. Strings enter the page only as text nodes, never as markup.

/**
 * @typedef {Node | string | number | false | null | undefined | Child[]} Child
 * @typedef {keyof typeof shapes} Tone
 */

// Control and bidirectional characters could make a name look like another, so they are shown as escapes.
const invisible = /[\p{Cc}\u061c\u200e\u200f\u2028-\u202e\u2066-\u2069]/gu;
const escaped = (/** @type {string} */ c) => `\\u${c.charCodeAt(0).toString(16).padStart(4, "0")}`;

/** @template {Element} E @param {E} element @param {Record<string, string>} attributes @param {Child[]} children */
function fill(element, attributes, children) {
  for (const [name, value] of Object.entries(attributes)) element.setAttribute(name, value);
  for (const child of children) {
    if (Array.isArray(child)) fill(element, {}, child);
    else if (child instanceof Node) element.append(child);
    else if (child || child === 0) element.append(String(child).replace(invisible, escaped));
  }
  return element;
}

/**
 * el("p.note", "text", child) makes an HTML element with classes. It skips false, null and empty children.
 * @param {string} selector @param {Child[]} children
 */
export function el(selector, ...children) {
  const [tag, ...classes] = selector.split(".");
  return fill(document.createElement(tag), classes.length ? { class: classes.join(" ") } : {}, children);
}

/** @param {string} tag @param {Record<string, string>} attributes @param {Child[]} children */
export function svg(tag, attributes, ...children) {
  return fill(document.createElementNS("http://www.w3.org/2000/svg", tag), attributes, children);
}

/**
 * replace leaves equal content alone, which keeps the selection and spares screen readers a repetition.
 * @param {Element} parent @param {Child[]} children
 */
export function replace(parent, ...children) {
  const next = fill(/** @type {Element} */ (parent.cloneNode(false)), {}, children);
  if (next.isEqualNode(parent)) return;
  const buttonHadFocus = parent.contains(document.activeElement);
  parent.replaceChildren(...next.childNodes);
  if (buttonHadFocus) parent.querySelector("button")?.focus({ preventScroll: true });
}

const short = (/** @type {number} */ n) => String(Number(n.toPrecision(n >= 1000 ? 4 : n >= 100 ? 3 : 2)));

/** @param {number} n */
export function bytes(n) {
  const units = ["B", "KiB", "MiB", "GiB", "TiB", "PiB"];
  let unit = 0;
  for (; n >= 1024 && unit < units.length - 1; unit++) n /= 1024;
  return `${short(n)} ${units[unit]}`;
}

/** @param {number} ns */
export function duration(ns) {
  /** @type {[size: number, name: string][]} */
  const units = [[864e11, "d"], [36e11, "h"], [6e10, "min"], [1e9, "s"], [1e6, "ms"], [1e3, "µs"]];
  const [size, name] = units.find(([size]) => ns >= size) ?? units[units.length - 1];
  return ns > 0 ? `${short(ns / size)} ${name}` : "0";
}

export const seconds = (/** @type {number} */ ms) => duration(Math.max(1, Math.round(ms / 1000)) * 1e9);
/** @param {number} n @param {string} one */
export const count = (n, one, many = `${one}s`) => `${n.toLocaleString("en")} ${n === 1 ? one : many}`;
export const sentence = (/** @type {string} */ s) => s.replace(/^(?!dfs\b)./, (first) => first.toUpperCase());

// In advice, a command begins where a phrase leads to it. It ends at punctuation outside quotes, or where prose goes on.
const commandStart = /(?<=^|[:;] |\b(?:run|see|then|with|after|of|repeat) )(?:sudo )?dfs|(?<=run: )\w+/;
const prose = /(?:there|again)\b|(?:and|as|for|if|on|or|to|with) |[[(]/;
const shellWord = /(?:'[^']*'|\\.|,(?! )|[^\s',;)\]])+/;
const command = new RegExp(`((?:${commandStart.source})(?: (?!${prose.source})${shellWord.source})+)`);

/** advice sets the commands of a text apart. @param {string} text */
export const advice = (text) => text.split(command).map((part, i) => i % 2 ? el("code", part) : part);

/** moment leaves out today's date. @param {number | string} time */
export function moment(time) {
  const date = new Date(time);
  const day = date.toDateString() === new Date().toDateString() ? "" : `${date.toLocaleDateString("sv")} `;
  return day + date.toLocaleTimeString("en-GB");
}

// Each tone has a shape of its own, so that no state depends on colour.
const circle = "M12 2.5a9.5 9.5 0 1 0 0 19 9.5 9.5 0 0 0 0-19z";
const shapes = {
  good: `${circle}M7.5 12.5l3 3 6-7`,
  warn: "M12 3 22 20.5H2zM12 10v4.5M12 17.4v.1",
  bad: "M8 2.5h8L21.5 8v8L16 21.5H8L2.5 16V8zM9 9l6 6M15 9l-6 6",
  asleep: "M20.5 14.5A9 9 0 1 1 9.5 3.5a7.8 7.8 0 0 0 11 11z",
  unknown: `${circle}M9.5 9.5a2.5 2.5 0 1 1 3.6 2.3c-.8.4-1.1.9-1.1 1.7M12 16.9v.1`,
};

export const icon = (/** @type {Tone} */ tone) =>
  svg("svg", { class: `icon ${tone}`, viewBox: "0 0 24 24", "aria-hidden": "true" }, svg("path", { d: shapes[tone] }));

/** @param {Tone} tone @param {string} label */
export const badge = (tone, label) => el(`span.badge.${tone}`, icon(tone), label);
