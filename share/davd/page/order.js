// The order and the layout of the entries. The browser remembers the user's choices, which contain no names.
import { isPhoto } from "./thumbnails.js";

/**
 * @import { Entry } from "./server.js"
 * @typedef {"folder" | "search" | "trash"} Screen
 */

/** Holds the choices if the browser refuses its storage. @type {Map<string, string>} */
const preferences = new Map();

/** @param {string} key */
function preferenceOf(key) {
  try {
    return preferences.get(key) ?? localStorage.getItem(key);
  } catch {
    return null;
  }
}

/** @param {string} key @param {string} value */
function setPreference(key, value) {
  try {
    localStorage.setItem(key, value);
  } catch {
    preferences.set(key, value);
  }
}

const collator = new Intl.Collator(undefined, { numeric: true });

/** Sorts in place: folders first, and "2" before "10". @template {Entry} E @param {E[]} entries */
export function sortEntries(entries) {
  const { compare } = collator;
  entries.sort((a, b) => (a.name < b.name ? -1 : 1)); // nearly the right order, which saves most calls of the slow collator
  return entries.sort((a, b) => Number(b.isFolder) - Number(a.isFolder) || compare(a.name, b.name));
}

/** Only the trash knows the size of a folder. @param {Entry} entry */
export const hasSize = (entry) => !entry.isFolder || Boolean(entry.trashed && !entry.trashed.isClosed);

/** @param {Entry} entry */
const knownSize = (entry) => (hasSize(entry) ? entry.size : 0);

/** The lowest rank comes first. @type {Record<string, (entry: Entry, indexByName: number) => number>} */
const ranks = {
  "Name, A to Z": (_, index) => index,
  "Name, Z to A": (_, index) => -index,
  "Newest first": (entry) => -entry.modified,
  "Oldest first": (entry) => entry.modified,
  "Largest first": (entry) => -knownSize(entry),
  "Smallest first": knownSize,
};

export const orders = Object.keys(ranks);

/** @param {Screen} screen */
const orderKey = (screen) => (screen === "trash" ? "order of the trash" : "order");

/** @param {Screen} screen */
export function orderOf(screen) {
  const chosen = preferenceOf(orderKey(screen));
  return orders.find((order) => order === chosen) ?? (screen === "trash" ? "Newest first" : orders[0]);
}

/** @param {Screen} screen @param {string} order */
export const chooseOrder = (screen, order) => setPreference(orderKey(screen), order);

/** Folders stay first, except in the trash. @param {Entry[]} entries as sortEntries leaves them @param {Screen} screen */
export function inChosenOrder(entries, screen) {
  const order = orderOf(screen);
  if (order === orders[0]) return entries;
  const ranked = entries.map((entry, index) =>
    ({ entry, group: entry.isFolder && screen !== "trash" ? 0 : 1, rank: ranks[order](entry, index) }));
  return ranked.sort((a, b) => a.group - b.group || a.rank - b.rank).map(({ entry }) => entry);
}

/** @param {Entry[]} entries */
export const isMostlyPhotos = (entries) => entries.filter(isPhoto).length > entries.length / 2;

/** Folders of photos have one layout, and all others another. @param {boolean} hasPhotos */
const layoutKey = (hasPhotos) => (hasPhotos ? "layout of photos" : "layout");

/** @param {boolean} hasPhotos */
export const prefersGrid = (hasPhotos) => (preferenceOf(layoutKey(hasPhotos)) ?? (hasPhotos ? "grid" : "list")) === "grid";

/** @param {boolean} hasPhotos */
export const switchLayout = (hasPhotos) => setPreference(layoutKey(hasPhotos), prefersGrid(hasPhotos) ? "list" : "grid");
