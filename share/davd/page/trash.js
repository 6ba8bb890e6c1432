// The requests for the trash. A home and the shared folder each have one.
import { decodeName, fileURL, folderURL, pathOf } from "./names.js";
import { announceRemoval, getJSON, request, unreachable } from "./server.js";

/**
 * @import { Path } from "./names.js"
 * @import { Entry } from "./server.js"
 * @typedef {{top: string, id: string}} Trashed top is the home or the shared folder whose trash has the entry
 * @typedef {{bytes: number, more: boolean, cut: boolean, entries: Entry[]}} TrashListing as in page_trash.go
 *   an entry's time is that of its deletion
 * @typedef {{id: string, name: string, folder: string, dir: boolean, size: number, deleted: number, expires: number,
 *   closed: boolean}} SentTrashed
 */

/**
 * Fails with the status 507 if the trash has no room.
 * @param {Path} path @param {Record<string, string>} [conditions] @returns {Promise<Trashed>}
 */
export async function moveToTrash(path, conditions) {
  const reply = await request("POST", `${fileURL(path)}?trash`, { headers: conditions }, { 412: "This file has just changed." });
  announceRemoval(path);
  return reply.json().catch(unreachable);
}

/** Never overwrites. @param {Trashed} trashed @returns {Promise<Path>} where the entry is now */
export async function restoreTrashed({ top, id }) {
  const reply = await request("POST", `${folderURL([top])}?restore=${id}`, {}, { 404: "This is no longer in the trash." });
  return pathOf((await reply.json().catch(unreachable)).href);
}

/** @param {Trashed} trashed */
export const purgeTrashed = ({ top, id }) => request("POST", `${folderURL([top])}?purge=${id}`);

/** @param {string} top */
export const emptyTrash = (top) => request("POST", `${folderURL([top])}?empty`);

/** @param {string} top @returns {Promise<TrashListing>} */
export async function listTrash(top) {
  const sent = /** @type {{bytes: number, more: boolean, cut: boolean, entries: SentTrashed[] | null}} */ (
    await getJSON(`${folderURL([top])}?trash`));
  const entries = (sent.entries ?? []).map(({ id, name, folder, dir, size, deleted, expires, closed }) =>
    ({ name: decodeName(name), folder: pathOf(folder), isFolder: dir, size, modified: deleted,
      trashed: { top, id, expires, isClosed: closed } }));
  return { ...sent, entries };
}
