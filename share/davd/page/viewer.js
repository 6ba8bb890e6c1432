// Opens files in place, or downloads them. HTML is shown as text and SVG as an image, so neither runs.
import { extensionOf, isVisitor } from "./names.js";
import { bytes, el, fill, find, iconButton, messageOf } from "./text.js";
import { probe, readStart, urlOf } from "./server.js";
import { alertLine, noticeArea, openDialog, report, whileBusy } from "./dialog.js";

/** @import { Entry } from "./server.js" */

const textBytesMax = 256 << 10;
const swipePixels = 50;

/** By the bytes of a byte order mark. @type {Record<string, string>} */
const encodingsByMark = { "255,254": "utf-16le", "254,255": "utf-16be" };

/** @type {["picture" | "video" | "audio" | "text", RegExp][]} */
const kinds = [
  ["picture", /^\.(jpe?g|png|gif|webp|avif|heic|bmp|ico|svg)$/i],
  ["video", /^\.(mp4|m4v|mov|webm|mkv|ogv)$/i],
  ["audio", /^\.(mp3|m4a|aac|flac|wav|og[ag]|opus)$/i],
  ["text", /^\.(txt|md|csv|tsv|log|json|xml|ya?ml|toml|ini|conf|srt|ics|vcf|tex|x?html?|css|js|sh|py|go|c|h)$/i],
];

/** @param {Pick<Entry, "name" | "isFolder">} entry */
export function kindOf({ name, isFolder }) {
  if (isFolder) return "folder";
  const extension = extensionOf(name);
  return kinds.find(([, pattern]) => pattern.test(extension))?.[0] ?? "file";
}

/** @param {Entry} entry */
export const isViewable = (entry) => !["folder", "file"].includes(kindOf(entry));

/** Checks first, because the page does not learn of a download that fails. @param {string} url */
export async function download(url) {
  await probe(url);
  el("a", { href: url, download: "" }).click();
}

/** Without a query, a file's public address leads a browser to the page. */
const downloadQuery = isVisitor ? "?download" : "";

/** @param {Entry} entry a folder comes as a zip */
export const downloadEntry = (entry) => download(urlOf(entry) + (entry.isFolder ? "?zip" : downloadQuery));

/** @param {Entry} file @param {HTMLElement} stage */
async function drawText(file, stage) {
  const start = await readStart(file, textBytesMax + 1);
  const isCut = start.byteLength > textBytesMax;
  const encoding = encodingsByMark[new Uint8Array(start).subarray(0, 2).join()] ?? "utf-8";
  const text = new TextDecoder(encoding).decode(start.slice(0, textBytesMax), { stream: isCut });
  fill(stage,
    isCut && el("p.note", {}, `Only the first ${bytes(textBytesMax)} are shown. Download the file to read all of it.`),
    text ? el("pre", { tabIndex: 0 }, new Text(text)) : el("p.blank", {}, "This file is empty."));
}

/** Settles only if the file cannot be shown. @param {Entry} file @param {HTMLElement} stage */
async function drawMedia(file, stage) {
  const src = `${urlOf(file)}?v=${file.modified}-${file.size}`; // a document reuses the image that it has for a URL
  const kind = kindOf(file);
  const media = kind === "picture" ? el("img", { src, alt: "" })
    : kind === "audio" ? el("audio", { src, controls: true }) : el("video", { src, controls: true, playsInline: true });
  fill(stage, media);
  await new Promise((resolve) => media.addEventListener("error", resolve));
  await probe(src);
  throw new Error("The browser cannot show this file. Download it to open it with another program.");
}

/** @param {Entry} file @param {HTMLElement} stage */
export function drawPreview(file, stage) {
  const draw = kindOf(file) === "text" ? drawText : drawMedia;
  draw(file, stage).catch((error) => fill(stage, el("p.blank", {}, messageOf(error))));
}

/** The URL of the file that the current entry of the history shows. @returns {string | undefined} */
export const viewedURL = () => history.state?.viewed;

/** @param {HTMLElement} element @param {(by: number) => void} step */
function stepBySwipe(element, step) {
  /** @type {Touch | undefined} */
  let start;
  element.addEventListener("touchstart", ({ touches, target }) => {
    const isZoomed = (visualViewport?.scale ?? 1) > 1.01; // the finger then moves the picture
    start = touches.length === 1 && !isZoomed && !(target instanceof HTMLMediaElement) ? touches[0] : undefined;
  }, { passive: true });
  element.addEventListener("touchend", ({ changedTouches: [end] }) => {
    if (!start) return;
    const [right, down] = [end.clientX - start.clientX, end.clientY - start.clientY];
    if (Math.abs(right) > Math.max(swipePixels, 2 * Math.abs(down))) step(-Math.sign(right));
  });
}

/**
 * Gives a dialog an entry in the history, so that Back closes it. Its Close button and Escape go back too.
 * @param {HTMLDialogElement} dialog @param {string} viewed
 * @returns {() => void} closes the dialog
 */
function closeByBack(dialog, viewed) {
  if (!viewedURL()) history.pushState({ viewed }, "");
  let isLeaving = false;
  const leave = () => {
    if (!isLeaving) history.back();
    isLeaving = true;
  };
  const close = () => {
    isLeaving = true;
    for (const above of document.querySelectorAll(".viewer ~ dialog")) /** @type {HTMLDialogElement} */ (above).close();
    dialog.close();
  };
  addEventListener("popstate", close);
  dialog.addEventListener("close", () => {
    removeEventListener("popstate", close);
    leave(); // the end of a login closes the dialog directly
  });
  dialog.oncancel = (event) => {
    event.preventDefault();
    leave();
  };
  /** @type {HTMLElement} */ (dialog.querySelector(".bar > :last-child")).onclick = leave;
  return leave;
}

/**
 * @typedef {(file: Entry) => Promise<void>} FileAction
 * @typedef {{files?: () => Entry[], remove?: FileAction, offerLink?: FileAction}} ViewerOptions the arrows reach the files
 */

class Viewer {
  problem = alertLine();
  position = el("span.muted");
  steps = el("div.steps", {},
    iconButton("previous", "Previous", () => this.step(-1)), this.position, iconButton("next", "Next", () => this.step(1)));
  dialog = openDialog("dialog.viewer", "", this.problem, el("div.stage"), this.steps);
  title = /** @type {HTMLElement} */ (this.dialog.querySelector("h2"));
  /** @type {Entry[]} */ files = [];
  index = 0;
  drawn = ""; // identifies the content on the stage

  /** @param {Entry} first @param {ViewerOptions} options */
  constructor(first, { files = () => [first], remove, offerLink }) {
    const { dialog } = this;
    this.file = first;
    this.currentFiles = files;
    this.leave = closeByBack(dialog, urlOf(first));
    const deleteFile = () => whileBusy(this.title, () => remove?.(this.file)).catch(report);
    this.title.after(iconButton("download", "Download", () => downloadEntry(this.file).catch(report)));
    if (offerLink) this.title.after(iconButton("link", "Public link", () => whileBusy(this.title, () => offerLink(this.file))));
    // The second click of a double click would delete the next file.
    if (remove) this.title.after(iconButton("trash", "Delete", ({ detail: clicks }) => clicks < 2 && deleteFile()));
    dialog.append(noticeArea);
    dialog.onkeydown = (event) => {
      const by = { ArrowLeft: -1, ArrowRight: 1 }[event.key];
      const isForOthers = event.target instanceof HTMLMediaElement || event.altKey || event.shiftKey;
      if (by && !isForOthers) this.step(by);
      if (event.key === "Delete" && !event.repeat) deleteFile();
    };
    stepBySwipe(dialog, (by) => this.step(by));
    this.update();
  }

  /** Shows the wanted file. If that is gone, the next one takes the current one's place. @param {Entry} wanted */
  update(wanted = this.file) {
    this.files = this.currentFiles();
    if (this.files.length === 0) return this.leave();
    const url = urlOf(wanted);
    const current = this.files.findIndex((file) => file.name === wanted.name && urlOf(file) === url);
    this.index = current >= 0 ? current : Math.min(this.index, this.files.length - 1);
    this.step(0);
  }

  /** @param {number} by */
  step(by) {
    const { dialog, files } = this;
    if (files.length === 0) return;
    this.index = (this.index + by + files.length) % files.length;
    const file = files[this.index];
    this.file = file;
    this.steps.hidden = files.length === 1;
    fill(this.position, `${this.index + 1} of ${files.length}`);
    if (this.drawn !== JSON.stringify(file)) this.draw(file);
    if (!dialog.contains(document.activeElement)) /** @type {HTMLElement} */ (dialog.querySelector(".bar > :last-child")).focus();
  }

  /** @param {Entry} file */
  draw(file) {
    const stage = el("div.stage"); // a new one, so that a slow file cannot draw over the next
    this.drawn = JSON.stringify(file);
    this.dialog.querySelector(".stage")?.replaceWith(stage);
    fill(this.title, file.name);
    fill(this.problem);
    drawPreview(file, stage);
    if (viewedURL()) history.replaceState({ viewed: urlOf(file) }, "");
  }
}

/** @type {Viewer | undefined} */
let lastViewer;

export const isViewerOpen = () => Boolean(lastViewer?.dialog.open);

/** Follows a change of the viewer's files. @param {Entry} [wanted] the file to show */
export const updateViewer = (wanted) => lastViewer?.update(wanted);

/** @param {Entry} first @param {ViewerOptions} options @returns {Promise<Entry>} the file at which the viewer was closed */
export async function view(first, options = {}) {
  const viewer = new Viewer(first, options);
  lastViewer = viewer;
  await new Promise((resolve) => viewer.dialog.addEventListener("close", resolve));
  if (lastViewer === viewer) {
    lastViewer = undefined;
    find("footer").prepend(noticeArea);
  }
  return viewer.file;
}
