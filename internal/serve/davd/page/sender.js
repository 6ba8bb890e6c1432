// Sends one file: a small one with a PUT, and a large one in parts. parts.go describes the requests.
//
// The browser's storage has the id of each unfinished upload, so that the page can continue it after a reload. The key
// is a digest of the user, the path and the size. Those prove nothing, so the stored bytes are compared first.
//
// Firefox goes on reading a file that was edited after it was chosen. So an upload that has continued after a failure is
// compared once more before it gets its name.
import { fileURL } from "./names.js";
import { awaitIdle, Failure, getJSON, request, stateOf, statusOf } from "./server.js";
import { dateOf } from "./dates.js";
import { mayPass, mebibyte } from "./uplink.js";

/**
 * @import { Path } from "./names.js"
 * @import { FileLook, FileState } from "./server.js"
 * @import { Trashed } from "./trash.js"
 * @import { Uplink } from "./uplink.js"
 */

const wholeBytesMax = 4 * mebibyte;
const partBytesMin = 64 << 10;
const comparedBytes = 8 * mebibyte; // for one digest
const cleanUpMillis = 10000;
const idKeyPrefix = "dfs-upload-";
const idLifeMillis = 30 * 24 * 3600 * 1000;

/** @param {Uint8Array} array */
const inHex = (array) => [...array].map((byte) => byte.toString(16).padStart(2, "0")).join("");

/** @param {BufferSource} data */
const sha256Of = async (data) => inHex(new Uint8Array(await crypto.subtle.digest("SHA-256", data)));

const newUploadID = () => inHex(crypto.getRandomValues(new Uint8Array(16)));

/** Without the browser's storage, an upload begins anew after a reload. @template T @param {(storage: Storage) => T} use */
function withIDStorage(use) {
  try {
    return use(localStorage);
  } catch {
    return undefined;
  }
}

/** A value in the storage is the id and the time at which it was stored. */
export const forgetOldUploadIDs = () => withIDStorage((storage) => {
  for (const [key, value] of Object.entries(storage)) {
    const isOld = Date.now() - Number(value.split(" ")[1]) > idLifeMillis;
    if (key.startsWith(idKeyPrefix) && isOld) storage.removeItem(key);
  }
});

const changedLocally = () => new Error("This file was changed or removed on your device, or cannot be read. Choose it again.");

/** These must be chosen again, because a File keeps its old size. @type {WeakSet<File>} */
const editedFiles = new WeakSet();

/** @param {Blob} slice of a local file */
const readLocal = (slice) => slice.arrayBuffer().catch(() => {
  throw changedLocally();
});

/**
 * Compares a range of a stored file with the local one.
 * @param {File} file @param {number} at @param {number} size @param {(range: string) => Promise<unknown>} askForDigest
 */
async function rangeMatches(file, at, size, askForDigest) {
  const ours = readLocal(file.slice(at, at + size)).then(sha256Of);
  const digests = await Promise.all([askForDigest(`at=${at}&size=${size}`), ours]);
  return digests[0] === digests[1];
}

/**
 * Returns whether a path has the local file. Unless their times show that, it compares the bytes of files of one size.
 * @param {File} file @param {Path} path @param {FileLook | null} stored @param {(url: string) => Promise<unknown>} get
 */
export async function isStoredAt(file, path, stored, get) {
  if (!stored || stored.isFolder || stored.size !== file.size) return false;
  const { seconds, tellsVersions } = dateOf(file);
  if (tellsVersions && stored.modified === seconds) return true;
  const askForDigest = (/** @type {string} */ range) => get(`${fileURL(path)}?sha256&${range}`).catch((error) => {
    const isUnreadable = [403, 404, 409].includes(statusOf(error));
    if (!isUnreadable) throw error;
  });
  for (let at = 0; at < file.size; at += comparedBytes) {
    if (!(await rangeMatches(file, at, Math.min(comparedBytes, file.size - at), askForDigest))) return false;
  }
  return true;
}

/** An upload may have succeeded in spite of this error. */
export class Unconfirmed extends Error {}

export class Sender {
  /** For the progress bar. */
  sentBytes = 0;
  /** The file that was replaced, unless the reply was lost. @type {Trashed | undefined} */
  trashed;

  #link;
  #file;
  #identity;
  #onprogress;
  /** @type {Path} */ #path = [];
  /** @type {Record<string, string>} */ #conditions = {};
  #hasFailed = false; // the last attempt
  #mayHaveArrived = false;
  #bodyBytes = 0; // of the current request

  #id = ""; // "" unless the file goes in parts
  #idKey = "";
  #earlierID = ""; // until its bytes have been compared
  #hasContinued = false; // after a failure
  #matchingBytes = 0; // compared since the last part
  /** @type {number | undefined} what the share has, if that is known */ #storedBytes;

  /** @param {Uplink} link @param {File} file @param {string[]} place the user and the path @param {() => void} onprogress */
  constructor(link, file, place, onprogress) {
    this.#link = link;
    this.#file = file;
    this.#identity = JSON.stringify([place, file.size]);
    this.#onprogress = onprogress;
  }

  /**
   * Stores the file, however long that takes. It returns false if the name is taken, or if the file to be replaced has
   * changed. A further call keeps the parts that were sent.
   * @param {Path} path @param {boolean} replaces
   */
  async store(path, replaces) {
    if (editedFiles.has(this.#file)) throw changedLocally();
    this.#path = path;
    const old = replaces ? await this.#link.persist(() => this.#readState()) : null;
    this.#conditions = old ? { "If-Match": old.etag } : { "If-None-Match": "*" }; // so a repeated request changes nothing
    this.#mayHaveArrived = false;
    this.#link.senders++;
    try {
      for (let isStored = false; !isStored;) isStored = await this.#link.persist(() => this.#attempt());
    } catch (error) {
      if (statusOf(error) === 412) return false;
      const isLateCancellation = this.#link.isCancelled && this.#mayHaveArrived;
      if (!isLateCancellation || !(await this.#arrivesAnyway())) throw error;
    } finally {
      this.#link.senders--;
    }
    this.#forgetID();
    return true;
  }

  /** Removes the unfinished file. If that fails, the file expires. */
  async discard() {
    if (!this.#id) return;
    const options = { signal: AbortSignal.timeout(cleanUpMillis) };
    await request("POST", this.#url("discard"), options).then(() => this.#forgetID(), () => {});
  }

  #forgetID() {
    if (this.#id) withIDStorage((storage) => storage.removeItem(this.#idKey));
  }

  /** @param {string} verb */
  #url(verb) {
    return `${fileURL(this.#path)}?${verb}=${this.#id}`;
  }

  async #readState() {
    return /** @type {FileState | null} */ (await this.#link.askJSON("GET", `${fileURL(this.#path)}?state`));
  }

  /** @param {FileState | null} state of the path @param {(url: string) => Promise<unknown>} get */
  async #isOurs(state, get) {
    const isToBeReplaced = state?.etag === this.#conditions["If-Match"];
    return !isToBeReplaced && isStoredAt(this.#file, this.#path, state, get);
  }

  /** The bytes in transit can complete an upload that was cancelled. */
  async #arrivesAnyway() {
    const unconfirmed = new Unconfirmed("The upload was cancelled. Check whether the file has arrived.");
    if (!(await awaitIdle(this.#path))) throw unconfirmed;
    const signal = AbortSignal.timeout(cleanUpMillis);
    const hasArrived = await stateOf(this.#path, signal)
      .then((state) => this.#isOurs(state, (url) => getJSON(url, signal)))
      .catch(() => {
        throw unconfirmed;
      });
    if (hasArrived) return true;
    if (this.sentBytes === this.#file.size) throw unconfirmed; // a proxy may still forward the request
    return false;
  }

  /** A reply may have been lost. The request also shows that the share is back, before any bytes are sent again. */
  async #hasArrived() {
    const hasArrived = await this.#isOurs(await this.#readState(), (url) => this.#link.askJSON("GET", url));
    if (hasArrived) await this.discard(); // another tab may have been faster
    return hasArrived;
  }

  /** Takes one step, and returns whether the file is stored. */
  async #attempt() {
    const isRepeated = this.#hasFailed;
    if (isRepeated && (await this.#hasArrived())) return true;
    this.#hasFailed = false;
    this.#bodyBytes = 0;
    try {
      return await this.#advance();
    } catch (error) {
      const status = statusOf(error);
      this.#hasFailed = true;
      this.#storedBytes = undefined;
      if (status === 412 && (await this.#hasArrived())) return true;
      if (status === 413 && this.#bodyBytes > partBytesMin) {
        this.#link.shrinkBelow(this.#bodyBytes);
        return false;
      }
      if (status === 0 && !this.#link.isCancelled) await this.#explainCut(isRepeated);
      throw error;
    }
  }

  /**
   * A browser also reports a lost link if it cannot read the file, or if a proxy hangs up on a large body.
   * @param {boolean} isRepeated
   */
  async #explainCut(isRepeated) {
    await readLocal(this.#file.size > 0 ? this.#file.slice(-1) : this.#file);
    if (isRepeated && this.#bodyBytes > mebibyte) this.#link.shrinkBelow(this.#bodyBytes);
  }

  async #advance() {
    const { size } = this.#file;
    if (!this.#id && size <= Math.min(wholeBytesMax, this.#link.bodyBytesMax)) {
      return this.#publish("PUT", `${fileURL(this.#path)}?trash`, this.#file);
    }
    const stored = this.#storedBytes ?? (await this.#begin());
    if (this.#earlierID) await this.#checkEarlier(stored);
    else if (stored < size) await this.#sendPart(stored);
    else if (this.#hasContinued && this.#matchingBytes < size) await this.#checkUnedited();
    else return this.#publish("POST", `${this.#url("finish")}&size=${size}&trash`);
    return false;
  }

  /** @param {number} sentBytes */
  #report(sentBytes) {
    this.sentBytes = sentBytes;
    this.#onprogress();
  }

  /** Gives the file its name. @param {string} method @param {string} url @param {File} [body] */
  async #publish(method, url, body) {
    const headers = { ...this.#conditions, "X-OC-Mtime": String(dateOf(this.#file).seconds) };
    this.#bodyBytes = body?.size ?? 0;
    try {
      const reply = await this.#link.send(method, url, { body, headers, onprogress: (sent) => this.#report(sent) });
      const [top, id] = reply.getResponseHeader("X-Trashed")?.split("/") ?? [];
      this.trashed = id ? { top, id } : undefined;
      return true;
    } catch (error) {
      this.#mayHaveArrived ||= mayPass(error);
      throw error;
    }
  }

  /** Returns the length of the unfinished file. */
  async #begin() {
    const isFirst = !this.#id;
    if (isFirst) {
      this.#idKey = idKeyPrefix + (await sha256Of(new TextEncoder().encode(this.#identity)));
      this.#earlierID = withIDStorage((storage) => storage.getItem(this.#idKey))?.split(" ")[0] ?? "";
      this.#id = newUploadID();
    }
    const url = `${this.#url("begin")}&size=${this.#file.size}&from=${this.#earlierID}`;
    const stored = Number(await this.#link.askJSON("POST", url, { headers: this.#conditions }));
    withIDStorage((storage) => storage.setItem(this.#idKey, `${this.#id} ${Date.now()}`));
    if (stored > this.#file.size && !this.#earlierID) throw new Failure(409, "Another program has changed this upload.");
    this.#storedBytes = stored;
    const isHalfway = stored > 0 && stored < this.#file.size;
    this.#hasContinued ||= isHalfway && !isFirst;
    return stored;
  }

  /** Compares the next range of the unfinished file with the local one. @param {number} stored */
  async #nextRangeMatches(stored) {
    const at = this.#matchingBytes;
    const size = Math.min(comparedBytes, stored - at);
    const askForDigest = (/** @type {string} */ range) => this.#link.askJSON("GET", `${this.#url("digest")}&${range}`);
    if (!(await rangeMatches(this.#file, at, size, askForDigest))) return false;
    this.#matchingBytes = at + size;
    return true;
  }

  async #checkUnedited() {
    if (await this.#nextRangeMatches(this.#file.size)) return;
    editedFiles.add(this.#file);
    await this.discard();
    throw changedLocally();
  }

  /** Checks one range of an earlier upload, and starts over if that was another file. @param {number} stored */
  async #checkEarlier(stored) {
    if (this.#matchingBytes >= stored) {
      this.#earlierID = "";
      return;
    }
    if (await this.#nextRangeMatches(stored)) {
      this.#report(this.#matchingBytes);
      return;
    }
    await this.#link.send("POST", this.#url("discard"));
    this.#id = newUploadID();
    this.#earlierID = "";
    this.#storedBytes = undefined;
  }

  /** @param {number} at */
  async #sendPart(at) {
    const { partBytes } = this.#link;
    const misalignment = at % Math.min(partBytes, mebibyte); // after a cut; whole mebibytes cost the cluster less
    const body = this.#file.slice(at, at + partBytes - misalignment);
    this.#bodyBytes = body.size;
    this.#matchingBytes = 0;
    await this.#link.send("POST", `${this.#url("part")}&at=${at}`, { body, onprogress: (sent) => this.#report(at + sent) });
    this.#storedBytes = at + body.size;
  }
}
