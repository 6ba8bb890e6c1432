// The requests for the trash. A home and the shared folder each have one.
import { fileURL, folderURL, pathOf } from "./names.js";
import { request, unreachable } from "./server.js";

/**
 * @import { Path } from "./names.js"
 * @typedef {{top: string, id: string}} Trashed top is the home or the shared folder whose trash has the entry
 */

/** Fails with the status 507 if the trash has no room. @param {Path} path @returns {Promise<Trashed>} */
export const moveToTrash = async (path) => (await request("POST", `${fileURL(path)}?trash`)).json().catch(unreachable);

/** Never overwrites. @param {Trashed} trashed @returns {Promise<Path>} where the entry is now */
export async function restoreTrashed({ top, id }) {
  const reply = await request("POST", `${folderURL([top])}?restore=${id}`);
  return pathOf((await reply.json().catch(unreachable)).href);
}
