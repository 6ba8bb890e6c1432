// Modal dialogs, menus, and the notice at the bottom of the page.
import { button, el, fill, find, icon, iconButton, messageOf } from "./text.js";

/** @import { Child, Selector } from "./text.js" */

/** The viewer borrows this element, because a modal dialog disables the rest of the page. */
export const noticeArea = find("#notice");

/**
 * Shows a message until the user does something else.
 * @param {string} text
 * @param {() => Promise<unknown>} [undo] runs at most once, from a button. It reloads the folder, and reports its success
 */
export function notify(text, isProblem = false, undo = undefined) {
  const runUndo = () => {
    notify("");
    undo?.().catch(report);
  };
  fill(noticeArea, text && el(isProblem ? "div.card.bar.problem" : "div.card.bar", {},
    el("p.name", {}, text), undo && button("button.undo", runUndo, "Undo"), iconButton("close", "Dismiss", () => notify(""))));
}

/**
 * Shows an error in the topmost dialog, or else as a notice. The login page explains an ended login.
 * @param {unknown} error
 */
export function report(error) {
  if (!find("#login").hidden) return;
  const place = [...document.querySelectorAll("dialog[open] [role=alert]")].at(-1);
  if (place) fill(place, messageOf(error));
  else notify(messageOf(error), true);
}

/**
 * Opens a dialog, which is removed when it closes. The browser then returns the focus.
 * @param {Selector<"dialog">} selector @param {string} title @param {Child[]} children
 */
export function openDialog(selector, title, ...children) {
  const heading = el("h2.name", { id: `title-${document.querySelectorAll("dialog").length}` }, title);
  const dialog = el(selector);
  fill(dialog, el("div.bar", {}, heading, iconButton("close", "Close", () => dialog.close())), ...children);
  dialog.setAttribute("aria-labelledby", heading.id);
  dialog.addEventListener("close", () => dialog.remove());
  notify("");
  document.body.append(dialog);
  dialog.showModal();
  return dialog;
}

export function closeDialogs() {
  for (const dialog of document.querySelectorAll("dialog")) dialog.close();
}

export function alertLine() {
  const line = el("p.problem");
  line.setAttribute("role", "alert");
  return line;
}

/** @param {string} title @param {([label: string, action: () => unknown, isCurrent?: boolean] | false)[]} items */
export function openMenu(title, items) {
  const choose = (/** @type {() => unknown} */ action) => {
    dialog.close();
    Promise.resolve().then(action).catch(report);
  };
  const buttons = items.filter((item) => item !== false).map(([label, action, isCurrent]) => {
    const item = button("button.quiet", () => choose(action), label, isCurrent && icon("check"));
    if (isCurrent) item.setAttribute("aria-current", "true");
    return item;
  });
  const dialog = openDialog("dialog.menu", title, ...buttons);
  dialog.setAttribute("closedby", "any");
  dialog.onkeydown = (event) => moveFocusByArrow(event, buttons);
  buttons[0].focus();
}

/** @param {KeyboardEvent} event @param {HTMLElement[]} controls */
function moveFocusByArrow(event, controls) {
  const step = { ArrowUp: -1, ArrowDown: 1 }[event.key];
  if (!step) return;
  event.preventDefault();
  controls[controls.indexOf(/** @type {HTMLElement} */ (event.target)) + step]?.focus();
}

/**
 * Runs work unless the element is busy already. It stays enabled, because a disabled control would lose the focus.
 * @param {Element} element @param {() => unknown} work
 */
export async function whileBusy(element, work) {
  if (element.hasAttribute("aria-busy")) return;
  element.setAttribute("aria-busy", "true");
  try {
    await work();
  } finally {
    element.removeAttribute("aria-busy");
  }
}

/**
 * Opens a form. It stays open and shows the error if submit throws. Enter chooses the first of the choices.
 * The promise settles when the dialog has closed and submit has ended.
 * @param {{title: string, body: Child[], choices: string[], cancel?: string, isDestructive?: boolean,
 *   submit?: (choice: string) => unknown}} form
 * @returns {Promise<string>} the choice that succeeded, or ""
 */
export async function ask({ title, body, choices, cancel = "Cancel", isDestructive = false, submit }) {
  const first = isDestructive ? "button.danger" : "button.primary";
  const buttons = choices.map((value, i) => el(i === 0 ? first : "button", { value }, value));
  const cancelButton = button("button", () => dialog.close(), cancel);
  const problem = alertLine();
  const form = el("form", { method: "post" }, ...body, problem, el("div.choices", {}, ...buttons, cancelButton));
  const dialog = openDialog("dialog", title, form);
  let chosen = "";
  let running = Promise.resolve();
  form.onsubmit = (event) => {
    event.preventDefault();
    const choice = event.submitter?.getAttribute("value") ?? choices[0];
    const attempt = whileBusy(form, async () => {
      fill(problem);
      await submit?.(choice);
      chosen = choice;
      dialog.close();
    });
    running = Promise.all([running, attempt.catch(report)]).then();
  };
  const field = [...form.querySelectorAll("input")].find((input) => !input.hidden && input.type !== "checkbox");
  (field ?? (isDestructive ? cancelButton : buttons[0])).focus();
  await new Promise((resolve) => dialog.addEventListener("close", resolve));
  await running;
  return chosen;
}
