// Carries the requests of uploads. It bounds the bytes in flight, aborts a request that stalls, and repeats what may pass later.
import { Failure, failureOf, hasUnknownOutcome, statusOf } from "./server.js";

/** @typedef {{body?: Blob, headers?: Record<string, string>, onprogress?: (sentBytes: number) => void}} UplinkOptions */

export const mebibyte = 1 << 20;
const unacknowledgedBytesMax = 15 * mebibyte; // so a cut costs less than 16 MiB, with all headers
const firstPauseMillis = 250;
const pauseMillisMax = 5000;
const firstStallMillis = 20000;
const stallMillisMax = 80000;

// With 410 and 416, the share has another state of an unfinished upload than the page expects.
const passingRefusals = [408, 410, 416];

/** @param {unknown} error */
export const mayPass = (error) => hasUnknownOutcome(error) || passingRefusals.includes(statusOf(error));

/** @param {XMLHttpRequest} xhr */
function failureOfReply(xhr) {
  const isBusy = xhr.status === 423 && xhr.getResponseHeader("Retry-After") !== null;
  return failureOf(isBusy ? 503 : xhr.status, xhr.responseText, { 413: "The server or its proxy refuses a file of this size." });
}

/** An Uplink serves one batch of uploads. */
export class Uplink {
  stopper = new AbortController();
  /** The largest body that a proxy may still accept. */
  bodyBytesMax = unacknowledgedBytesMax;
  /** The files that share the bytes in flight. */
  senders = 0;
  isWaiting = false;
  get = (/** @type {string} */ url) => this.askJSON("GET", url);

  #stallMillis = firstStallMillis;
  #freeBytes = unacknowledgedBytesMax;
  #lastTurn = Promise.resolve();
  #onFreed = () => {};
  #onWaitChange;

  /** @param {() => void} onWaitChange */
  constructor(onWaitChange) {
    this.#onWaitChange = onWaitChange;
  }

  get isCancelled() {
    return this.stopper.signal.aborted;
  }

  /** The size for the next part of a file. */
  get partBytes() {
    const share = Math.floor(unacknowledgedBytesMax / mebibyte / this.senders) * mebibyte;
    return Math.min(this.bodyBytesMax, Math.max(share, mebibyte));
  }

  /** Keeps later bodies smaller than one that has failed. @param {number} failedBytes */
  shrinkBelow(failedBytes) {
    this.bodyBytesMax = Math.min(this.bodyBytesMax, 2 ** Math.floor(Math.log2(failedBytes - 1)));
  }

  /** @param {boolean} isWaiting */
  #setWaiting(isWaiting) {
    if (this.isWaiting === isWaiting) return;
    this.isWaiting = isWaiting;
    this.#onWaitChange();
  }

  /**
   * Repeats an attempt until it succeeds, fails for good, or is cancelled.
   * @template T @param {() => Promise<T>} attempt @returns {Promise<T>}
   */
  async persist(attempt) {
    for (let pauseMillis = firstPauseMillis; ; pauseMillis = Math.min(2 * pauseMillis, pauseMillisMax)) {
      try {
        return await attempt();
      } catch (error) {
        if (this.isCancelled || !mayPass(error)) throw error;
      }
      this.#setWaiting(true);
      await this.#unlessAborted(this.stopper.signal, new Promise((resolve) => setTimeout(resolve, pauseMillis)));
    }
  }

  /** @template T @param {AbortSignal} signal @param {Promise<T>} work @returns {Promise<T>} */
  #unlessAborted(signal, work) {
    return new Promise((resolve, reject) => {
      const abort = () => reject(new Failure(0, "The upload was cancelled."));
      if (signal.aborted) abort();
      signal.addEventListener("abort", abort);
      work.then(resolve, reject).finally(() => signal.removeEventListener("abort", abort));
    });
  }

  /**
   * Runs a request. It fails with the status 0 after a cancellation, or if it does not report progress for a while.
   * The limit then rises, because the link may only be slow.
   * @template T @param {(onprogress: () => void) => Promise<T>} start @returns {Promise<T>}
   */
  async watch(start) {
    if (this.isCancelled) throw new Failure(0, "The upload was cancelled.");
    const stalled = new AbortController();
    const limitMillis = this.#stallMillis;
    let timer = 0;
    const onprogress = () => {
      clearTimeout(timer);
      timer = setTimeout(() => stalled.abort(), limitMillis);
    };
    onprogress();
    try {
      const result = await this.#unlessAborted(this.stopper.signal, this.#unlessAborted(stalled.signal, start(onprogress)));
      this.#setWaiting(false);
      return result;
    } finally {
      clearTimeout(timer);
      if (stalled.signal.aborted) this.#stallMillis = Math.min(2 * limitMillis, stallMillisMax);
    }
  }

  /** Waits until so many more bytes may be in flight. Requests take turns. @param {number} size */
  #reserve(size) {
    this.#lastTurn = this.#lastTurn.then(async () => {
      while (this.#freeBytes < size) {
        await new Promise((resolve) => {
          this.#onFreed = () => resolve(undefined);
        });
      }
      this.#freeBytes -= size;
    });
    return this.#lastTurn;
  }

  /**
   * Sends one request with XMLHttpRequest, because fetch reports no progress.
   * @param {string} method @param {string} url @param {UplinkOptions} options
   */
  async send(method, url, { body, headers = {}, onprogress } = {}) {
    const xhr = new XMLHttpRequest();
    if (body) await this.#reserve(body.size);
    try {
      await this.watch((keepWatching) => new Promise((resolve, reject) => {
        xhr.upload.onprogress = (event) => {
          keepWatching();
          onprogress?.(event.loaded);
        };
        xhr.onloadend = () => (xhr.status >= 200 && xhr.status < 300 ? resolve(undefined) : reject(failureOfReply(xhr)));
        xhr.open(method, url);
        for (const [name, value] of Object.entries(headers)) xhr.setRequestHeader(name, value);
        xhr.send(body);
      }));
      return xhr;
    } catch (error) {
      xhr.upload.onprogress = null;
      xhr.abort();
      if (error instanceof Failure) error.bodyBytes = body?.size ?? 0;
      throw error;
    } finally {
      this.#freeBytes += body?.size ?? 0;
      this.#onFreed();
    }
  }

  /** @param {string} method @param {string} url @param {UplinkOptions} [options] @returns {Promise<unknown>} */
  async askJSON(method, url, options) {
    return JSON.parse((await this.send(method, url, options)).responseText);
  }
}
