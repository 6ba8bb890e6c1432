// Loads the thumbnails on the screen, and then those near it. A tile keeps its icon until its thumbnail has come.
import { folderURL } from "./names.js";
import { urlOf } from "./server.js";

/** @import { Entry } from "./server.js" */

const thumbnailsAtOnce = 4; // a browser has six connections to a server, and the page's other requests need some
const nearPixels = 300;

/** @type {WeakMap<Element, string>} */
const thumbnailURLs = new WeakMap();

/** The tiles on or near the screen that lack their thumbnail. @type {Set<Element>} */
const waitingTiles = new Set();

/** @type {Map<Element, HTMLImageElement>} */
const loadingTiles = new Map();

/** @param {Entry} entry */
export const isPhoto = ({ name, isFolder }) => !isFolder && /.\.(jpe?g|png|gif|webp)$/i.test(name);

/** Returns 0 for a tile on the screen. @param {Element} tile */
function pixelsOffScreen(tile) {
  const { top, bottom } = tile.getBoundingClientRect();
  return Math.max(0, top - innerHeight, -bottom);
}

/** @param {Element} tile */
function loadThumbnail(tile) {
  const image = new Image();
  const end = (/** @type {Event} */ event) => {
    if (loadingTiles.get(tile) !== image) return;
    loadingTiles.delete(tile);
    tileObserver.unobserve(tile);
    loadNearestThumbnails(); // first, because reading the tiles' positions after a change forces a layout
    if (event.type === "load") tile.replaceChildren(image);
  };
  image.addEventListener("load", end);
  image.addEventListener("error", end);
  image.alt = "";
  image.draggable = false;
  image.src = thumbnailURLs.get(tile) ?? "";
  waitingTiles.delete(tile);
  loadingTiles.set(tile, image);
}

/** Aborts the request, if there is one. @param {Element} tile */
function stopLoading(tile) {
  loadingTiles.get(tile)?.removeAttribute("src");
  loadingTiles.delete(tile);
}

function loadNearestThumbnails() {
  const tiles = [...waitingTiles].filter((tile) => tile.isConnected).map((tile) => ({ tile, pixels: pixelsOffScreen(tile) }));
  tiles.sort((a, b) => a.pixels - b.pixels);
  for (const { tile, pixels } of tiles.slice(0, thumbnailsAtOnce - loadingTiles.size)) {
    const wouldDelayScreen = pixels > 0 && [...loadingTiles.keys()].some((other) => pixelsOffScreen(other) === 0);
    if (!wouldDelayScreen) loadThumbnail(tile);
  }
}

const tileObserver = new IntersectionObserver((changes) => {
  for (const { target, isIntersecting } of changes) {
    if (isIntersecting) {
      waitingTiles.add(target);
      continue;
    }
    waitingTiles.delete(target);
    stopLoading(target);
  }
  loadNearestThumbnails();
}, { rootMargin: `${nearPixels}px` });

// A page that the browser keeps for its back button goes on loading, and the share would decode for nobody.
addEventListener("pagehide", () => {
  for (const tile of loadingTiles.keys()) {
    stopLoading(tile);
    waitingTiles.add(tile);
  }
});
addEventListener("pageshow", loadNearestThumbnails);

/** Replaces a tile's content by the entry's thumbnail, if it has one. @param {Element} tile @param {Entry} entry */
export function showThumbnail(tile, entry) {
  if (!isPhoto(entry) || entry.size === 0) return;
  const { trashed } = entry;
  const url = trashed ? `${folderURL([trashed.top])}?thumbnail=${trashed.id}` : `${urlOf(entry)}?thumbnail`;
  thumbnailURLs.set(tile, `${url}&v=${entry.modified}-${entry.size}`);
  tileObserver.observe(tile);
}
