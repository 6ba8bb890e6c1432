// Makes, lists and ends public links, and marks what they lead to.
import { folderURL, isSamePath, pathOf, titleOf, visible } from "./names.js";
import { button, day, el, fill, find, icon, moment, quoted, sentences } from "./text.js";
import { entryPath, getJSON, request, unreachable, urlOf } from "./server.js";
import { alertLine, ask, openDialog, report, whileBusy } from "./dialog.js";
import { kindOf } from "./viewer.js";
import { setLinkMakers } from "./rows.js";
import { shown } from "./folder.js";

/**
 * @import { Path } from "./names.js"
 * @import { Entry } from "./server.js"
 * @typedef {{id: string, href: string, isFolder: boolean, maker: string, made: number, expires: number,
 *   hasPassword: boolean, ended: string, mayEnd: boolean}} Link href is the item's, and ended is "" or the reason
 * @typedef {{isOff: boolean, links: Link[]}} Links as in page_links.go
 */

const lifetimes = { 1: "1 day", 7: "7 days", 30: "30 days", 366: "1 year" };
const defaultDays = "7";
const linksWaitMillis = 3000; // after which the dialog opens without the item's links
const linksAreOff = "Whoever runs this server has turned public links off. No link works, and none can be made.";
const refusalsOfLinks = { 403: "" }; // the share says why

/** @type {Links} */
const noLinks = { isOff: false, links: [] };

const loopbackHost = /^(127(\.\d+){3}|\[::1\]|(.*\.)?localhost\.?)$/;
const privateHosts = [
  /^(10\.\d+|172\.(1[6-9]|2\d|3[01])|192\.168|169\.254)\.\d+\.\d+$/,
  /^100\.(6[4-9]|[7-9]\d|1[01]\d|12[0-7])\.\d+\.\d+$/, // carrier-grade NAT, and VPNs such as Tailscale
  /^\[(f[cd][\da-f]{2}|fe[89ab][\da-f]):/, // unique local and link-local
  /^[^.:]+\.?$/,
  /\.(local|lan|home\.arpa|internal)\.?$/,
];

/** Says who can reach the share by the address in use, unless that is a public one. */
function reachNote() {
  const { hostname } = location;
  const where = loopbackHost.test(hostname) ? "on this computer"
    : privateHosts.some((pattern) => pattern.test(hostname)) && "in your own network or VPN";
  return where && el("p.caution", {}, `The link will work only ${where}, because ${hostname} is a private address.`);
}

/** Includes the links to the folder's entries and to the folders above it. @param {Path} folder @param {AbortSignal} signal */
const linksAround = (folder, signal) => /** @type {Promise<Links>} */ (getJSON(`${folderURL(folder)}?links`, signal));

/** @param {Link} link @param {Path} path */
const leadsTo = (link, path) => isSamePath(pathOf(link.href), path);

/** @type {Link[]} */
let markedLinks = [];
let lastMarking = new AbortController();

function drawMarks() {
  /** @type {Map<string, string[]>} */
  const makersByItem = new Map();
  for (const { href, maker } of markedLinks) {
    const key = pathOf(href).join("/");
    makersByItem.set(key, [...new Set(makersByItem.get(key)).add(maker)]);
  }
  setLinkMakers(makersByItem);
  const notes = shown.path.map((name, depth) => {
    const makers = makersByItem.get(shown.path.slice(0, depth + 1).join("/"));
    const item = depth === shown.path.length - 1 ? "This folder" : `The folder ${quoted(name)}, which contains this one,`;
    return makers && `${item} has a public link by ${makers.join(", ")}.`;
  });
  const note = sentences(...notes);
  fill(find("#linked"), note && icon("link"), note && el("span.name", {}, note, " Its visitors also see what you add."));
}

async function refreshMarks() {
  lastMarking.abort();
  lastMarking = new AbortController();
  const { signal } = lastMarking;
  const hasMarks = shown.user && shown.path.length > 0 && !shown.problem;
  if (!hasMarks) markedLinks = [];
  drawMarks();
  if (!hasMarks) return;
  const { links } = await linksAround(shown.path, signal).catch(() => noLinks); // the folder is usable without
  if (signal.aborted) return;
  markedLinks = links;
  drawMarks();
}

/** A list of links, each with a button that ends it. @param {Link[]} links @param {boolean} namesItems */
function linkRows(links, namesItems) {
  const drawRow = (/** @type {Link} */ link) => {
    const path = pathOf(link.href);
    const name = titleOf(path);
    const state = el("small", { tabIndex: -1 },
      ...(link.ended ? [`Ended: ${link.ended}.`] : ["Until ", el("time", {}, moment(link.expires))]));
    const end = async () => {
      await request("POST", `${folderURL([])}?endlink=${encodeURIComponent(link.id)}`, {}, refusalsOfLinks);
      fill(state, link.ended ? "Removed from this list." : "Ended just now.");
      row.classList.add("ended");
      state.focus();
      control.remove();
      refreshMarks();
    };
    const control = button("button", () => whileBusy(control, end).catch(report), link.ended ? "Remove" : "End");
    control.setAttribute("aria-label", `${control.textContent} the link to ${visible(name)}`);
    const row = el(link.ended ? "li.link.ended" : "li.link", {},
      icon(namesItems ? kindOf({ name, isFolder: link.isFolder }) : "link"),
      el("p", {}, namesItems && el("span.name", {}, name),
        namesItems && el("small.place", {}, "In ", el("bdi", {}, path.slice(0, -1).join(" › "))),
        el("small", {}, `By ${link.maker}, `, el("time", {}, day(link.made)), link.hasPassword && " · with a password"), state),
      link.mayEnd && control);
    return row;
  };
  const workingFirst = [...links].sort((a, b) => Number(Boolean(a.ended)) - Number(Boolean(b.ended)) || b.made - a.made);
  return el("ul.rows", {}, ...workingFirst.map(drawRow));
}

export async function showMyLinks() {
  const { isOff, links } = /** @type {Links} */ (await getJSON(`${folderURL([])}?mylinks`));
  const none = el("div.blank", {}, el("h2", {}, "You have no public links"),
    !isOff && el("p", {}, "To send a file or folder to somebody without an account, choose “Public link” in its menu."));
  openDialog("dialog.wide", "Public links", isOff && el("p.caution", {}, linksAreOff),
    el("div.results", {}, links.length > 0 ? linkRows(links, true) : none), alertLine());
}

/**
 * Safari lets only the handler of a click write to the clipboard, so the write starts before the text is known.
 * @param {Promise<string>} text @returns {Promise<boolean>} whether it was copied
 */
async function copyText(text) {
  const blob = text.then((content) => new Blob([content], { type: "text/plain" }));
  try {
    await Promise.all([blob, navigator.clipboard.write([new ClipboardItem({ "text/plain": blob })])]);
    return true;
  } catch {
    blob.catch(() => {}); // the caller reports that
    return false;
  }
}

/** @param {string} title @param {string} address @param {boolean} isCopied @param {boolean} hasPassword */
function showAddress(title, address, isCopied, hasPassword) {
  const field = el("input", { value: address, readOnly: true, onfocus: () => field.select() });
  const outcome = el("p.outcome", { role: "status" });
  const drawOutcome = (/** @type {boolean} */ isDone) => fill(outcome, isDone && icon("check"),
    isDone ? "The address is copied. Paste it into a message." : "The address is not copied yet. Choose Copy, or select it and copy it.");
  const copy = button("button.primary", async () => drawOutcome(await copyText(Promise.resolve(address))), "Copy");
  drawOutcome(isCopied);
  const dialog = openDialog("dialog", title, el("div.stack", {}, outcome, el("label", {}, "Address", field),
    el("p.muted", {}, "The address is shown only this once. If you lose it, make another link.",
      hasPassword && " Send the password too: it is not in the address."),
    reachNote(), el("div.choices", {}, copy, button("button", () => dialog.close(), "Done"))));
  copy.focus();
}

/** @param {Entry} entry */
export async function offerLink(entry) {
  const title = `Public link to ${quoted(entry.name)}`;
  const around = await linksAround(entry.folder, AbortSignal.timeout(linksWaitMillis)).catch(() => noLinks);
  if (!shown.user) return; // the login has ended
  if (around.isOff) return void openDialog("dialog", title, el("p", {}, linksAreOff));
  const existing = around.links.filter((link) => leadsTo(link, entryPath(entry)));
  const days = el("select", {},
    ...Object.entries(lifetimes).map(([value, label]) => el("option", { value, selected: value === defaultDays }, label)));
  // A password manager would put the account's password into a field of the type "password".
  const password = el("input", { autocomplete: "off", autocapitalize: "none", spellcheck: false, placeholder: "None" });
  const body = [
    el("p", {}, "Anybody who has the address can see and download ",
      entry.isFolder ? "everything in this folder, also what is added later." : "this file.", " The address is shown only once."),
    reachNote(),
    existing.length > 0 && el("div", {}, el("h3", {}, "Existing links"), linkRows(existing, false)),
    el("label", {}, "Expires after", days),
    el("label", {}, "Password (optional, at least 8 characters)", password),
  ];
  const submit = async () => {
    const fields = new URLSearchParams({ days: days.value, password: password.value });
    const made = request("POST", `${urlOf(entry)}?link`, { body: fields }, refusalsOfLinks)
      .then(async (reply) => location.origin + (await reply.json().catch(unreachable)).href);
    const [address, isCopied] = await Promise.all([made, copyText(made)]);
    days.closest("dialog")?.close(); // first, so that the next dialog returns the focus to the row
    showAddress(title, address, isCopied, Boolean(fields.get("password")));
    refreshMarks();
  };
  ask({ title, body, choices: ["Make link and copy"], submit });
  days.form?.querySelector(/** @type {"button"} */ (".primary"))?.focus(); // in the field, it would raise a phone's keyboard
}

export function startLinks() {
  addEventListener("drawn", refreshMarks);
}
