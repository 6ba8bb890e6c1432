// The page's requests. Each throws a Failure whose message can be shown. An ended login also sends the event "loggedout".
import { decodeName, encodeName, fileURL, folderURL, freeName, isVisitor, pathOf } from "./names.js";

/**
 * @import { Path } from "./names.js"
 * @typedef {{name: string, folder: Path, isFolder: boolean, size: number, modified: number,
 *   trashed?: {top: string, id: string, expires?: number, isClosed?: boolean}}} Entry times are in seconds
 * @typedef {{user: string, writable: boolean, total: number, used: number, available: number, entries: Entry[]}} Listing
 * @typedef {{size: number, modified: number, isFolder: boolean}} FileLook
 * @typedef {FileLook & {etag: string}} FileState as in page_routes.go
 * @typedef {(url: string) => Promise<unknown>} Getter of JSON
 * @typedef {Entry & {snapshot: number}} Version
 * @typedef {{snapshots: number, more: boolean, withheld: boolean, versions: Version[]}} Versions
 * @typedef {[name: string, size: number, modified: number, isFolder: boolean]} SentEntry
 * @typedef {Omit<Listing, "entries"> & {entries: SentEntry[]}} SentListing as in page_routes.go
 * @typedef {{name: string, href: string, dir: boolean, size: number, modified: number, snapshot: number}} SentVersion
 * @typedef {Omit<Versions, "versions"> & {versions: SentVersion[] | null}} SentVersions as in page_versions.go
 */

export class Failure extends Error {
  bodyBytes = 0; // of an upload's request

  /** @param {number} status 0 if no reply came @param {string} message */
  constructor(status, message) {
    super(message);
    this.status = status;
  }
}

/** Returns NaN for an error that is no Failure. @param {unknown} error */
export const statusOf = (error) => (error instanceof Failure ? error.status : NaN);

/** Returns whether a request may have taken effect in spite of this error. @param {unknown} error */
export function hasUnknownOutcome(error) {
  const status = statusOf(error);
  const isCloudflares = status >= 520 && status <= 530; // where other proxies reply with 502 or 504
  return isCloudflares || [0, 502, 503, 504].includes(status);
}

/** @type {Record<number, string>} */
const explanations = {
  0: "The server cannot be reached. Check the connection and try again.",
  401: "Your login has ended.",
  403: "You do not have permission for this.",
  404: isVisitor ? "This link or file is not available any more."
    : "This file or folder does not exist. It may have been moved or deleted.",
  412: "This name is taken by another file or folder.",
  423: "Another program has locked this file. Close it there and try again.",
  503: "The storage is not available at the moment. Try again in a minute.",
  507: "There is not enough space.",
};

/**
 * @param {number} status @param {string} reply
 * @param {Record<number, string>} special replaces the usual messages. An empty one stands for the reply's own sentence
 */
export function failureOf(status, reply, special = {}) {
  if (status === 401 && !special[401]) dispatchEvent(new Event("loggedout"));
  const text = reply.trim();
  const isSentence = /^[^<].{0,400}$/.test(text); // a proxy replies with HTML
  const capitalized = text.replace(/^(?!dfs\b)./, (first) => first.toUpperCase());
  const said = isSentence ? `${capitalized}.` : `The server replied with status ${status}.`;
  if (status === 507 && isSentence) return new Failure(status, `${explanations[507]} ${said}`); // with the trash's size
  return new Failure(status, (special[status] ?? explanations[status]) || said);
}

/** @returns {never} */
export function unreachable() {
  throw failureOf(0, "");
}

/** @param {string} method @param {string} url @param {RequestInit} options @param {Record<number, string>} special */
export async function request(method, url, options = {}, special = {}) {
  const reply = await fetch(url, { method, ...options }).catch(unreachable);
  if (!reply.ok) throw failureOf(reply.status, await reply.text().catch(unreachable), special);
  return reply;
}

/** @param {string} url @param {AbortSignal} [signal] @returns {Promise<unknown>} */
export const getJSON = async (url, signal) => (await request("GET", url, { signal })).json().catch(unreachable);

/** @param {string} name @param {Record<string, string>} fields @param {Record<number, string>} [special] */
const post = (name, fields, special) =>
  request("POST", fileURL([".dfs", name]), { body: new URLSearchParams(fields) }, special);

/** @param {string} name @param {string} password */
export const logIn = (name, password) => post("login", { name, password }, { 401: "The name or the password is wrong." });

/** @param {string} password of the visitor's link */
export const unlock = (password) =>
  request("POST", `${folderURL([])}?unlock`, { body: new URLSearchParams({ password }) }, { 401: "The password is wrong." });

export const logOut = () => post("logout", {});

/** @param {string} old @param {string} wanted */
export const setPassword = (old, wanted) => post("password", { old, new: wanted }, { 403: "The current password is wrong." });

/** @param {Entry} entry */
export const entryPath = ({ folder, name }) => [...folder, name];

/** @param {Entry} entry */
export const urlOf = (entry) => (entry.isFolder ? folderURL : fileURL)(entryPath(entry));

/** @param {Path} folder @returns {Promise<Listing>} */
export async function list(folder) {
  const listing = /** @type {SentListing} */ (await getJSON(`${folderURL(folder)}?list`));
  const entries = listing.entries.map(([name, size, modified, isFolder]) =>
    ({ name: decodeName(name), folder, isFolder: Boolean(isFolder), size, modified }));
  return { ...listing, entries };
}

/** @param {Path} folder @param {Entry[]} entries below it @returns {Promise<string>} the zip's URL */
export async function prepareZip(folder, entries) {
  const body = entries.map((entry) => [...entry.folder.slice(folder.length), entry.name].map(encodeName).join("/")).join("\n");
  const reply = await request("POST", `${folderURL(folder)}?select`, { body });
  return (await reply.json().catch(unreachable)).href;
}

/** Returns null if the name is free. @param {Path} path @param {Getter} get */
export const stateOf = (path, get = getJSON) => /** @type {Promise<FileState | null>} */ (get(`${fileURL(path)}?state`));

const idleWaitMillis = 10000;
const idlePollMillis = 200;

/** Waits until no request is changing a path. It returns false after an error or a timeout. @param {Path} path */
export async function awaitIdle(path) {
  const signal = AbortSignal.timeout(idleWaitMillis);
  const isBusy = async () => (await request("GET", `${fileURL(path)}?busy`, { signal })).json();
  try {
    while (await isBusy()) await new Promise((resolve) => setTimeout(resolve, idlePollMillis));
    return true;
  } catch {
    return false;
  }
}

/** @param {string} url @returns {Promise<Versions>} */
async function searchSnapshots(url) {
  const found = /** @type {SentVersions} */ (await getJSON(url));
  const versions = (found.versions ?? []).map(({ name, href, dir, size, modified, snapshot }) =>
    ({ name: decodeName(name), folder: pathOf(href).slice(0, -1), isFolder: dir, size, modified, snapshot }));
  return { ...found, versions };
}

/** @param {Entry} file */
export const earlierVersions = (file) => searchSnapshots(`${urlOf(file)}?versions`);

/** @param {Path} folder */
export const deletedEntries = (folder) => searchSnapshots(`${folderURL(folder)}?deleted`);

/** @param {Path} path */
export const makeFolder = (path) => request("MKCOL", folderURL(path), {}, { 405: explanations[412] });

/** Sends the event "removed", for a name that the page has moved or deleted. @param {Path} path */
export const announceRemoval = (path) => dispatchEvent(new CustomEvent("removed", { detail: path }));

/** @param {Entry} entry */
export async function remove(entry) {
  await request("DELETE", `${urlOf(entry)}?forever`);
  announceRemoval(entryPath(entry));
}

/** Neither a move nor a copy overwrites. @param {Path} to */
const headersTo = (to) => ({ Destination: fileURL(to), Overwrite: "F" });

/**
 * A stamp identifies what a move has put at its destination, as in page_moves.go.
 * @param {Entry} entry @param {Path} to @param {{wantsStamp?: boolean, stamp?: string}} undo a stamp must match the entry
 */
export async function move(entry, to, { wantsStamp = false, stamp = "" } = {}) {
  const headers = { ...headersTo(to), "X-Moved": stamp };
  const reply = await request("MOVE", `${urlOf(entry)}?track=${wantsStamp ? "undo" : ""}`, { headers });
  announceRemoval(entryPath(entry));
  return reply.headers.get("X-Moved") ?? "unknown";
}

/**
 * @param {Entry} entry @param {Path} folder @param {string} label as for freeName
 * @param {Set<string>} taken the folder's names, to which the new one is added
 * @returns {Promise<string>} the copy's name
 */
export async function copyUnderFreeName(entry, folder, label, taken) {
  /** @type {Record<number, string>} */
  const special = entry.folder[0] === ".dfs" ? { 403: "" } : {}; // the reply says who can restore what is withheld
  for (let attemptsLeft = 10; ; attemptsLeft--) {
    const name = freeName(entry, label, taken);
    taken.add(name);
    try {
      await request("COPY", urlOf(entry), { headers: headersTo([...folder, name]) }, special);
      return name;
    } catch (error) {
      if (statusOf(error) === 412 && attemptsLeft > 0) continue; // the name is new, or the listing leaves it out
      taken.delete(name);
      throw error;
    }
  }
}

/** @param {Entry} file @param {number} length in bytes */
export async function readStart(file, length) {
  const reply = await request("GET", urlOf(file), { headers: { Range: `bytes=0-${length - 1}` } });
  return reply.arrayBuffer().catch(unreachable);
}

/** Throws if a GET would fail. @param {string} url */
export const probe = (url) => request("HEAD", url, {}, {
  413: "This folder has too many files for one zip. Download its subfolders one by one.",
  429: isVisitor ? "The server is busy with other downloads. Try again in a minute."
    : "Two of your zips or searches are running. Try again when one has finished.",
});
