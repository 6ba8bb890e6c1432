// Sends one file: a small one with a PUT, and a large one in parts. page_upload.go describes the requests.
//
// The browser's storage has the id of each unfinished upload, so that the page can continue it after a reload. The key
// is a digest of the user, the path and the size. Those prove nothing, so the stored bytes are compared first.
//
// Firefox goes on reading a file that was edited after it was chosen. So an upload in parts is compared with the
// local file before it gets its name.
import { fileURL } from "./names.js";
import { awaitIdle, Failure, getJSON, request, stateOf, statusOf } from "./server.js";
import { dateOf } from "./dates.js";
import { mayPass, mebibyte } from "./uplink.js";

/**
 * @import { Path } from "./names.js"
 * @import { FileLook, Getter } from "./server.js"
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

/** @param {Unfinished} unfinished */
const forgetUploadID = ({ idKey }) => withIDStorage((storage) => storage.removeItem(idKey));

/** @param {string} identity of the local file and its destination @param {string} chosenID @returns {Promise<Unfinished>} */
async function newUnfinished(identity, chosenID) {
  const idKey = idKeyPrefix + (await sha256Of(new TextEncoder().encode(identity)));
  const earlierID = chosenID || (withIDStorage((storage) => storage.getItem(idKey))?.split(" ")[0] ?? "");
  return { id: newUploadID(), idKey, earlierID, storedBytes: 0, matchingBytes: 0 };
}

const changedLocally = () => new Error("This file was changed or removed on your device, or cannot be read. Choose it again.");

/** These must be chosen again, because a File keeps its old size. @type {WeakSet<File>} */
const editedFiles = new WeakSet();

/** @param {Blob} slice of a local file */
const readLocal = (slice) => slice.arrayBuffer().catch(() => {
  throw changedLocally();
});

/**
 * Compares the next range of a stored file, which ends at end, with the local one.
 * @param {File} file @param {number} at @param {number} end @param {string} url of its digests @param {Getter} get
 */
async function rangeMatches(file, at, end, url, get) {
  const size = Math.min(comparedBytes, end - at);
  const ours = readLocal(file.slice(at, at + size)).then(sha256Of);
  const digests = await Promise.all([get(`${url}&at=${at}&size=${size}`), ours]);
  return digests[0] === digests[1];
}

/**
 * Returns whether a path has the local file. It compares the bytes, because an edit can keep the size and the time.
 * @param {File} file @param {Path} path @param {FileLook | null} stored @param {Getter} get
 */
export async function isStoredAt(file, path, stored, get) {
  if (!stored || stored.isFolder || stored.size !== file.size) return false;
  const getIfReadable = (/** @type {string} */ url) => get(url).catch((error) => {
    const isUnreadable = [403, 404, 409].includes(statusOf(error));
    if (!isUnreadable) throw error;
  });
  for (let at = 0; at < file.size; at += comparedBytes) {
    if (!(await rangeMatches(file, at, file.size, `${fileURL(path)}?sha256`, getIfReadable))) return false;
  }
  return true;
}

/** An upload may have succeeded in spite of this error. */
export class Unconfirmed extends Error {}

/**
 * A Sender's state names its next step. "Onward" is the first of comparing, sending, rechecking and publishing that has
 * work left. An error in any step leads to failed.
 *
 *   state       step                                             next state
 *   starting    ?begin, unless the file fits into one PUT        onward
 *   comparing   compares a range of the upload before a reload   onward; starting, with a new id, if it differs
 *   sending     sends a part                                     onward
 *   rechecking  compares a range of what was sent                onward; failed, for good, if it differs
 *   publishing  the PUT, or ?finish                              stored
 *   failed      asks whether the file has arrived anyway         stored if it has, else starting
 *
 * @typedef {"starting" | "comparing" | "sending" | "rechecking" | "publishing" | "failed" | "stored"} SenderState
 *
 * @typedef {object} Unfinished what is known of the share's unfinished file. It outlasts a failure.
 * @property {string} id
 * @property {string} idKey in the browser's storage
 * @property {string} earlierID of the upload before a reload, until its bytes have been compared
 * @property {number} storedBytes
 * @property {number} matchingBytes compared since the last part
 */
export class Sender {
  /** For the progress bar. */
  sentBytes = 0;
  /** The unfinished upload that the user has chosen to continue. */
  chosenID = "";
  /** The file that was replaced, unless the reply was lost. @type {Trashed | undefined} */
  trashed;
  /** Of the stored file. */
  etag = "";

  #link;
  #file;
  #identity;
  #report;
  /** @type {SenderState} */ #state = "starting";
  /** @type {Unfinished | undefined} only if the file goes in parts */ #unfinished;
  /** @type {Path} */ #path = [];
  /** @type {Record<string, string>} */ #conditions = {};
  #mayHaveArrived = false; // publishing to this path has failed without a clear reply

  /** @param {Uplink} link @param {File} file @param {string[]} place the user and the path @param {() => void} onprogress */
  constructor(link, file, place, onprogress) {
    this.#link = link;
    this.#file = file;
    this.#identity = JSON.stringify([place, file.size]);
    this.#report = (/** @type {number} */ sentBytes) => {
      this.sentBytes = sentBytes;
      onprogress();
    };
  }

  /**
   * Stores the file, however long that takes. It returns false if the name is taken, or if the file to be replaced has
   * changed. A further call keeps the parts that were sent.
   * @param {Path} path @param {boolean} replaces
   */
  async store(path, replaces) {
    if (editedFiles.has(this.#file)) throw changedLocally();
    this.#path = path;
    const old = replaces ? await this.#link.persist(() => stateOf(path, this.#link.get)) : null;
    this.#conditions = old ? { "If-Match": old.etag } : { "If-None-Match": "*" }; // so a repeated request changes nothing
    this.#mayHaveArrived = false;
    this.#link.senders++;
    try {
      while (this.#state !== "stored") this.#state = await this.#link.persist(() => this.#attempt());
    } catch (error) {
      if (statusOf(error) === 412) return false;
      const isLateCancellation = this.#link.isCancelled && this.#mayHaveArrived;
      if (!isLateCancellation || !(await this.#arrivesAnyway())) throw error;
    } finally {
      this.#link.senders--;
    }
    if (this.#unfinished) forgetUploadID(this.#unfinished);
    return true;
  }

  /** Removes the unfinished file. If that fails, the file expires. */
  async discard() {
    const unfinished = this.#unfinished;
    if (!unfinished) return;
    const signal = AbortSignal.timeout(cleanUpMillis);
    await request("POST", this.#url("discard", unfinished), { signal }).then(() => forgetUploadID(unfinished), () => {});
  }

  /** @param {string} verb @param {Unfinished} unfinished */
  #url(verb, { id }) {
    return `${fileURL(this.#path)}?${verb}=${id}`;
  }

  /** Returns whether the path has the local file. @param {Getter} get */
  async #isOurs(get) {
    const state = await stateOf(this.#path, get);
    const isToBeReplaced = state?.etag === this.#conditions["If-Match"];
    return !isToBeReplaced && isStoredAt(this.#file, this.#path, state, get);
  }

  /** The bytes in transit can complete an upload that was cancelled. */
  async #arrivesAnyway() {
    const unconfirmed = new Unconfirmed("The upload was cancelled. Check whether the file has arrived.");
    if (!(await awaitIdle(this.#path))) throw unconfirmed;
    const signal = AbortSignal.timeout(cleanUpMillis);
    const hasArrived = await this.#isOurs((url) => getJSON(url, signal)).catch(() => Promise.reject(unconfirmed));
    if (!hasArrived && this.sentBytes === this.#file.size) throw unconfirmed; // a proxy may still forward the request
    return hasArrived;
  }

  /** A reply may have been lost. The request also shows that the share is back, before any bytes are sent again. */
  async #hasArrived() {
    const hasArrived = await this.#isOurs(this.#link.get);
    if (hasArrived) await this.discard(); // another tab may have been faster
    return hasArrived;
  }

  /**
   * Takes one step. After failed or starting it goes on at once, because their success must not shorten the next pause.
   * @returns {Promise<SenderState>}
   */
  async #attempt() {
    const isRepeated = this.#state === "failed";
    if (isRepeated && (await this.#hasArrived())) return "stored";
    try {
      if (isRepeated || this.#state === "starting") this.#state = await this.#start();
      const unfinished = this.#unfinished;
      if (!unfinished || this.#state === "publishing") return await this.#publish();
      return await (this.#state === "sending" ? this.#sendPart(unfinished) : this.#compareRange(unfinished));
    } catch (error) {
      this.#mayHaveArrived ||= this.#state === "publishing" && mayPass(error);
      this.#state = "failed";
      if (!(error instanceof Failure)) throw error;
      const { status, bodyBytes } = error;
      if (status === 412 && (await this.#hasArrived())) return "stored";
      if (status === 413 && bodyBytes > partBytesMin) {
        this.#link.shrinkBelow(bodyBytes);
        return "failed";
      }
      // A browser also reports a lost link if it cannot read the file, or if a proxy hangs up on a large body.
      if (status === 0 && !this.#link.isCancelled) {
        await readLocal(this.#file.size > 0 ? this.#file.slice(-1) : this.#file);
        if (isRepeated && bodyBytes > mebibyte) this.#link.shrinkBelow(bodyBytes);
      }
      throw error;
    }
  }

  /** @param {Unfinished} unfinished @returns {SenderState} */
  #onward({ earlierID, storedBytes, matchingBytes }) {
    if (earlierID) return "comparing";
    if (storedBytes < this.#file.size) return "sending";
    return matchingBytes < this.#file.size ? "rechecking" : "publishing";
  }

  /** @returns {Promise<SenderState>} */
  async #start() {
    const { size } = this.#file;
    const isFirst = !this.#unfinished;
    if (isFirst && !this.chosenID && size <= Math.min(wholeBytesMax, this.#link.bodyBytesMax)) return "publishing";
    this.#unfinished ??= await newUnfinished(this.#identity, this.chosenID);
    const unfinished = this.#unfinished;
    const url = `${this.#url("begin", unfinished)}&size=${size}&from=${unfinished.earlierID}`;
    const stored = Number(await this.#link.askJSON("POST", url, { headers: this.#conditions }));
    withIDStorage((storage) => storage.setItem(unfinished.idKey, `${unfinished.id} ${Date.now()}`));
    if (stored > size && !unfinished.earlierID) throw new Failure(409, "Another program has changed this upload.");
    unfinished.storedBytes = stored;
    return this.#onward(unfinished);
  }

  /** The step of comparing and of rechecking. @param {Unfinished} unfinished @returns {Promise<SenderState>} */
  async #compareRange(unfinished) {
    const { matchingBytes: at, storedBytes } = unfinished;
    if (at >= storedBytes) { // all of the earlier upload matches
      unfinished.earlierID = "";
    } else if (await rangeMatches(this.#file, at, storedBytes, this.#url("digest", unfinished), this.#link.get)) {
      unfinished.matchingBytes = Math.min(at + comparedBytes, storedBytes);
      if (this.#state === "comparing") this.#report(unfinished.matchingBytes);
    } else if (this.#state === "comparing") { // the earlier upload was another file
      await this.#link.send("POST", this.#url("discard", unfinished));
      unfinished.id = newUploadID();
      unfinished.earlierID = "";
      return "starting";
    } else {
      editedFiles.add(this.#file);
      await this.discard();
      throw changedLocally();
    }
    return this.#onward(unfinished);
  }

  /** @param {Unfinished} unfinished */
  async #sendPart(unfinished) {
    const at = unfinished.storedBytes;
    const { partBytes } = this.#link;
    const misalignment = at % Math.min(partBytes, mebibyte); // after a cut; whole mebibytes cost the cluster less
    const body = this.#file.slice(at, at + partBytes - misalignment);
    const url = `${this.#url("part", unfinished)}&at=${at}`;
    unfinished.matchingBytes = 0;
    await this.#link.send("POST", url, { body, onprogress: (sent) => this.#report(at + sent) });
    unfinished.storedBytes = at + body.size;
    return this.#onward(unfinished);
  }

  /** Gives the file its name. @returns {Promise<SenderState>} */
  async #publish() {
    const headers = { ...this.#conditions, "X-OC-Mtime": String(dateOf(this.#file).seconds) };
    const options = { headers, onprogress: this.#report };
    const reply = this.#unfinished
      ? await this.#link.send("POST", `${this.#url("finish", this.#unfinished)}&size=${this.#file.size}&trash`, options)
      : await this.#link.send("PUT", `${fileURL(this.#path)}?trash`, { ...options, body: this.#file });
    const [top, id] = reply.getResponseHeader("X-Trashed")?.split("/") ?? [];
    this.trashed = id ? { top, id } : undefined;
    this.etag = reply.getResponseHeader("ETag") ?? "";
    return "stored";
  }
}
