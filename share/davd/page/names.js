// Names and paths. A name is any bytes. In a string, a byte that is not UTF-8 is the lone surrogate U+DC00 + byte.

/** @typedef {string[]} Path the names from the share's root down */

const nameBytesMax = 255;
const prefix = document.body.dataset.prefix ?? "";

/** Whether the page was opened by a public link. */
export const isVisitor = /\/\.dfs\/link\/[^/]+$/.test(prefix);

// A run of escapes with the shape of one UTF-8 character, or else a single escape.
const escapedCharacter = /%[cd].%[89ab].|%e.(?:%[89ab].){2}|%f[0-4](?:%[89ab].){3}|%[\da-f]{2}/gi;

/** @param {string} encoded */
export function decodeName(encoded) {
  if (!encoded.includes("%")) return encoded;
  return encoded.replace(escapedCharacter, (escapes) => {
    try {
      return decodeURIComponent(escapes);
    } catch {
      return escapes.replace(/%([\da-f]{2})/gi, (_, hex) => String.fromCharCode(0xdc00 + parseInt(hex, 16)));
    }
  });
}

/** @param {string} surrogate */
const byteInHex = (surrogate) => surrogate.charCodeAt(0).toString(16).slice(2).toUpperCase();

/** @param {string} name */
export const encodeName = (name) =>
  name.replace(/(\p{Cs})|\P{Cs}+/gu, (text, surrogate) => (surrogate ? `%${byteInHex(text)}` : encodeURIComponent(text)));

/** @param {Path} path */
export const fileURL = (path) => prefix + path.map((name) => `/${encodeName(name)}`).join("");

/** @param {Path} path */
export const folderURL = (path) => `${fileURL(path)}/`;

/** @param {string} url the path of a URL below the prefix @returns {Path} */
export const pathOf = (url) => url.split("/").filter(Boolean).slice(prefix.split("/").length - 1).map(decodeName);

/** @param {Path} a @param {Path} b */
export const isSamePath = (a, b) => a.join("/") === b.join("/");

/** @param {Path} path */
export const titleOf = (path) => path.at(-1) ?? "All files";

/**
 * Control and bidirectional characters could make a name look like another, so they are shown as escapes.
 * @param {string} text
 */
export const visible = (text) => text
  .replace(/[\p{Cc}\u061c\u200e\u200f\u2028-\u202e\u2066-\u2069]/gu,
    (c) => `\\u${c.charCodeAt(0).toString(16).padStart(4, "0")}`)
  .replace(/\p{Cs}/gu, (c) => `\\x${byteInHex(c)}`);

/** Makes texts equal that differ only in case or Unicode form. @param {string} text */
export const folded = (text) => text.toLowerCase().toUpperCase().normalize("NFC");

/** @param {string} name @returns {string} with its dot, or "" */
export const extensionOf = (name) => /.((?:\.tar)?\.\w{1,8})$/s.exec(name)?.[1] ?? "";

/** @param {string} name */
const byteLength = (name) => encodeName(name).replace(/%../g, "%").length;

/**
 * Returns the first free one of "a.jpg", "a (label).jpg", "a (label 2).jpg" and so on.
 * @param {{name: string, isFolder: boolean}} wanted
 * @param {string} label
 * @param {{has(name: string): boolean}} taken
 */
export function freeName({ name, isFolder }, label, taken) {
  const extension = isFolder ? "" : extensionOf(name);
  const stem = [...name.slice(0, name.length - extension.length)];
  for (let n = 1; taken.has(name); n++) {
    const ending = ` (${n > 1 ? `${label} ${n}` : label})${extension}`;
    while (byteLength(stem.join("") + ending) > nameBytesMax) stem.pop();
    name = stem.join("") + ending;
  }
  return name;
}

/**
 * Reverses visible for an edited name. Only the escapes that stood for a character of the old name become one again.
 * @param {string} edited @param {string} old
 */
function withCharactersOf(edited, old) {
  const escapes = /\\u[\da-f]{4}|\\x[\dA-F]{2}/g;
  const escapeOrCharacter = new RegExp(`${escapes.source}|.`, "gsu"); // the old name may have an escape as its text
  const unused = [...old.match(escapeOrCharacter) ?? []];
  return edited.replace(escapes, (text) => {
    const index = unused.findIndex((part) => visible(part) === text);
    return index < 0 ? text : unused.splice(index, 1)[0];
  });
}

/**
 * Returns a typed name without the spaces around it, or throws.
 * @param {string} typed @param {string} old the name with which the field began, before visible
 */
export function checkedName(typed, old = "") {
  const text = typed.trim();
  if (!text) throw new Error("Type a name.");
  if (text.includes("/")) throw new Error("A name cannot contain a slash (/).");
  if (text === "." || text === "..") throw new Error("A name cannot be “.” or “..”.");
  if (visible(text) !== text) throw new Error("A name cannot contain control characters.");
  const name = withCharactersOf(text, old);
  if (byteLength(name) > nameBytesMax) throw new Error(`This name is too long. The limit is ${nameBytesMax} bytes.`);
  return name;
}
