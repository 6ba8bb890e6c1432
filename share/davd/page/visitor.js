// What differs for the visitor of a public link, who has no account. The link's root holds only the linked item.
import { bytes, el, fill, find, icon } from "./text.js";
import { report } from "./dialog.js";
import { downloadEntry, drawPreview, isViewable, kindOf } from "./viewer.js";

/** @import { Entry } from "./server.js" */

/** Draws the screen of a link to one file, or clears it. @param {Entry} [file] */
export function drawLinkedFile(file) {
  if (!file) return fill(find("#file"));
  const stage = el("div.stage", {}, icon(kindOf(file)));
  const save = el("button.primary", { onclick: () => downloadEntry(file).catch(report) }, icon("download"), "Download");
  fill(find("#file"), el("div.bar", {}, el("p.muted", {}, bytes(file.size)), save), stage);
  if (isViewable(file)) drawPreview(file, stage);
}

export function startVisit() {
  document.body.classList.add("visiting");
  find("#login label").remove(); // of the name
  fill(find("#login h1"), "This link needs a password");
  find("#login h1").after(el("p.muted", {}, "Ask whoever sent you the link."));
  find("#login input").setAttribute("autocomplete", "off");
  fill(find("#login button"), "Open");
  find("#find input").setAttribute("aria-label", "Filter");
  find("#zip").className = "primary";
  find("#tools").prepend(find("#zip"));
}
