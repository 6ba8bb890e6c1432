// What a URL shows: a folder, the results of a search below it ("#search=TEXT"), or the trash ("/#trash").
import { decodeName, folderURL, isVisitor, pathOf } from "./names.js";
import { bytes, messageOf, quoted } from "./text.js";
import { list, statusOf } from "./server.js";
import { listTrash } from "./trash.js";
import { searchBelow } from "./search.js";

/**
 * @import { Path } from "./names.js"
 * @import { Entry, Listing } from "./server.js"
 * @import { Screen } from "./order.js"
 * @import { Search } from "./search.js"
 * @import { TrashListing } from "./trash.js"
 * @typedef {{screen: Screen, path: Path, searched: string}} Place
 * @typedef {{listing: Listing, entries: Entry[], remark: string, search?: Search, file?: Entry}} Content
 *   the listing is that of the place's path. A visitor of a link to one file gets the file, and no entries
 */

const searchFragment = "#search=";

export const trashURL = `${folderURL([])}#trash`;

/** @param {Path} folder @param {string} text */
export const searchURL = (folder, text) => folderURL(folder) + searchFragment + encodeURIComponent(text);

/** @returns {Place} */
export function placeOfURL() {
  const { pathname, hash } = location;
  const path = pathOf(pathname);
  if (isVisitor) return { screen: "folder", path, searched: "" };
  const searched = hash.startsWith(searchFragment) ? decodeName(hash.slice(searchFragment.length)) : "";
  if (searched) return { screen: "search", path, searched };
  return { screen: path.length === 0 && hash === "#trash" ? "trash" : "folder", path, searched };
}

/** @param {Pick<TrashListing, "bytes" | "more">} trash */
export function sizeOfTrash(trash) {
  if (!trash.more) return bytes(trash.bytes);
  return trash.bytes > 0 ? `at least ${bytes(trash.bytes)}` : "an unknown amount";
}

/** A trash that cannot be read does not hide the other. @param {Listing} root @returns {Promise<Content>} */
async function readTrashes(root) {
  const tops = [root.user, "shared"].filter((top) => root.entries.some((entry) => entry.name === top));
  const results = await Promise.allSettled(tops.map(listTrash));
  const trashes = results.flatMap((result) => (result.status === "fulfilled" ? result.value : []));
  if (trashes.length === 0 && results[0]?.status === "rejected") throw results[0].reason;
  const sentences = results.map((result, i) => {
    const whose = tops[i] === "shared" ? "The shared trash" : "Your trash";
    if (result.status === "rejected") return `${whose} cannot be read. ${messageOf(result.reason)}`;
    return result.value.entries.length > 0 && `${whose} holds ${sizeOfTrash(result.value)}.`;
  });
  if (trashes.some((trash) => trash.cut)) sentences.push("This list is not complete: it has only the newest entries.");
  const entries = trashes.flatMap((trash) => trash.entries);
  const closed = entries.filter(({ trashed }) => trashed?.isClosed).map(({ name }) => quoted(name));
  if (closed.length > 0) sentences.push(`You may not see all that is in ${closed.join(", ")}.`);
  return { listing: root, entries, remark: sentences.filter(Boolean).join(" ") };
}

/** Only the link's root lists a linked file. @param {Path} path @returns {Promise<Content>} */
async function readVisited(path) {
  const listing = await list(path).catch((error) => {
    const isLinkedFile = path.length === 1 && statusOf(error) === 409;
    if (isLinkedFile) return list([]);
    throw error;
  });
  const file = listing.entries.find((entry) => entry.folder.length === 0 && !entry.isFolder);
  return { listing, entries: file ? [] : listing.entries, remark: "", file };
}

/**
 * @param {Place} place @param {AbortSignal} signal ends a search @param {Search} [repeated] as for searchBelow
 * @returns {Promise<Content>}
 */
export async function readPlace({ screen, path, searched }, signal, repeated) {
  if (isVisitor) return readVisited(path);
  const listing = await list(path);
  if (screen === "trash") return readTrashes(listing);
  if (screen === "folder") return { listing, entries: listing.entries, remark: "" };
  const search = await searchBelow(path, searched, signal, repeated);
  return { listing, entries: search.entries(), remark: search.remark, search };
}
