// What the time of a chosen file is worth. Android can report the year 1601, and iOS reports the time of choosing.

/**
 * @typedef {object} ChosenDate
 * @property {number} seconds since 1970, for the stored file: its own time if that is plausible, or else that of choosing
 * @property {boolean} isOwn whether seconds is the time that the browser reports
 * @property {boolean} tellsVersions whether an edit of the file would have changed that time
 */

const daySeconds = 24 * 3600; // covers any time zone
const dosEpochSeconds = Date.UTC(1980, 0, 1) / 1000; // a zip or a camera without a clock gives all files this date
const choosingSeconds = 600; // a phone converts the chosen videos before the page gets them

/** @type {WeakMap<File, ChosenDate>} */
const chosenDates = new WeakMap();

/** Judges a file's time at the first call, which must come when the file is chosen. @param {File} file */
export function dateOf(file) {
  const known = chosenDates.get(file);
  if (known) return known;
  const now = Math.floor(Date.now() / 1000);
  const reported = Math.floor(file.lastModified / 1000);
  const isOwn = reported > daySeconds && reported < now + daySeconds;
  const tellsVersions = reported > dosEpochSeconds + daySeconds && reported < now - choosingSeconds;
  const date = { seconds: isOwn ? reported : now, isOwn, tellsVersions };
  chosenDates.set(file, date);
  return date;
}
