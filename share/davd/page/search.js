// Matches names with words, and follows a search while the share sends its results.
import { decodeName, encodeName, folded, folderURL } from "./names.js";
import { count } from "./text.js";
import { request, unreachable } from "./server.js";
import { keyOf } from "./selection.js";
import { sortEntries } from "./order.js";

/**
 * @import { Path } from "./names.js"
 * @import { Entry, SentEntry } from "./server.js"
 * @typedef {{more: boolean, entries: SentEntry[], progress?: {folders: number}}} SentMatches one line, as in page_search.go
 */

/** The results are drawn at most this often. A search that ends sooner is drawn only once. */
const searchRedrawMillis = 400;

/** The letters that Unicode does not decompose. @type {Record<string, string>} */
const plainLetters = { Æ: "AE", Œ: "OE", Ø: "O", Ł: "L", Đ: "D", Ħ: "H" };

/** @param {string} text */
const withoutAccents = (text) => folded(text).normalize("NFD").replace(/[\u0300-\u036f]|\p{Cf}/gu, "").normalize("NFC")
  .replace(/[ÆŒØŁĐĦ]/g, (letter) => plainLetters[letter]);

/** Returns the entries whose names contain each word, as in page_search_words.go. @param {Entry[]} entries @param {string} text */
export function withWords(entries, text) {
  const words = withoutAccents(text).split(/\s+/);
  return entries.filter(({ name }) => {
    const plainName = withoutAccents(name);
    return words.every((word) => plainName.includes(word));
  });
}

/** @param {Response} reply */
async function* linesOf(reply) {
  const reader = (reply.body ?? unreachable()).pipeThrough(new TextDecoderStream()).getReader();
  let unfinished = "";
  for (;;) {
    const { done, value } = await reader.read().catch(unreachable);
    if (done) return;
    const lines = (unfinished + value).split("\n");
    unfinished = lines.pop() ?? "";
    yield* lines;
  }
}

/** @param {Entry[]} entries */
const byKey = (entries) => new Map(entries.map((entry) => [keyOf(entry), entry]));

/**
 * A search below a folder. While it runs, new results go to the end, so that no row moves under a finger. They are
 * sorted by name when it ends.
 */
export class Search {
  isRunning = true;
  remark = "";
  #folder;
  /** @type {Map<string, Entry>} */ #results;
  /** The results of an earlier search that this one has not reached yet. @type {Set<string>} */ #unconfirmed;
  /** @type {Promise<void>} */ #ended;

  /** @param {Path} folder @param {Response} reply @param {Entry[]} earlier stay until the search ends without them */
  constructor(folder, reply, earlier) {
    this.#folder = folder;
    this.#results = byKey(earlier);
    this.#unconfirmed = new Set(this.#results.keys());
    this.#ended = this.#read(reply).catch(() =>
      this.#end("This result is not complete: the search was interrupted. Press Enter in the field to search again."));
  }

  entries() {
    return [...this.#results.values()];
  }

  /** Waits until it is time to draw the results again. */
  async nextDraw() {
    await Promise.race([this.#ended, new Promise((resolve) => setTimeout(resolve, searchRedrawMillis))]);
  }

  /** Drops a result that the page has moved or deleted, and all below it. @param {Path} path */
  forget(path) {
    const removed = path.join("/");
    const isFolder = this.#results.get(removed)?.isFolder;
    this.#results.delete(removed);
    if (!isFolder) return;
    for (const key of this.#results.keys()) {
      if (key.startsWith(`${removed}/`)) this.#results.delete(key);
    }
  }

  /** @param {Response} reply */
  async #read(reply) {
    for await (const line of linesOf(reply)) {
      const { more, entries, progress } = /** @type {SentMatches} */ (JSON.parse(line));
      for (const sent of entries) this.#add(sent);
      if (progress) {
        this.remark = `Searching… ${count(progress.folders, "folder")} so far.`;
        continue;
      }
      for (const key of this.#unconfirmed) this.#results.delete(key);
      return this.#end(more ? "This result is not complete. Search a smaller folder, or add a word." : "");
    }
    unreachable();
  }

  /** @param {SentEntry} sent */
  #add([relative, size, modified, isFolder]) {
    const path = [...this.#folder, ...relative.split("/").map(decodeName)];
    const entry = { name: path[path.length - 1], folder: path.slice(0, -1), isFolder, size, modified };
    this.#results.set(keyOf(entry), entry);
    this.#unconfirmed.delete(keyOf(entry));
  }

  /** @param {string} remark */
  #end(remark) {
    this.isRunning = false;
    this.remark = remark;
    this.#results = byKey(sortEntries(this.entries()));
  }
}

/**
 * Returns when the first results can be drawn.
 * @param {Path} folder @param {string} text @param {AbortSignal} signal ends the search
 * @param {Search} [repeated] an earlier search for the same text, whose results stay meanwhile
 */
export async function searchBelow(folder, text, signal, repeated) {
  const reply = await request("GET", `${folderURL(folder)}?search=${encodeName(text)}&stream`, { signal });
  const search = new Search(folder, reply, repeated?.entries() ?? []);
  await search.nextDraw();
  return search;
}
