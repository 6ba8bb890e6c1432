// What the time of a chosen file is worth. For a time that it does not know, a device reports 1970, or Android 1601.

/**
 * @typedef {object} ChosenDate
 * @property {number} seconds since 1970, for the stored file: its own time if that is plausible, or else that of choosing
 * @property {boolean} isOwn whether seconds is the time that the browser reports
 */

const daySeconds = 24 * 3600; // covers any time zone
const earliestSeconds = Date.UTC(1700, 0, 1) / 1000;

/** @type {WeakMap<File, ChosenDate>} */
const chosenDates = new WeakMap();

/** Judges a file's time at the first call, which must come when the file is chosen. @param {File} file */
export function dateOf(file) {
  const known = chosenDates.get(file);
  if (known) return known;
  const now = Math.floor(Date.now() / 1000);
  const reported = Math.floor(file.lastModified / 1000);
  const isOwn = reported > earliestSeconds && Math.abs(reported) > daySeconds;
  const date = { seconds: isOwn ? reported : now, isOwn };
  chosenDates.set(file, date);
  return date;
}
