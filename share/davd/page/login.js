// The login page, which also asks for the password of a public link, and the menu of the account.
import { folderURL, isVisitor } from "./names.js";
import { el, fill, find, findOf, messageOf } from "./text.js";
import { logIn, logOut, setPassword, unlock } from "./server.js";
import { ask, closeDialogs, notify, openDialog, openMenu, whileBusy } from "./dialog.js";
import { hideFolder, load, shown } from "./folder.js";
import { showMyLinks } from "./links.js";
import { cancelUploads, forgetUploadsUnlessOf } from "./upload.js";

const loginForm = findOf(HTMLFormElement, "#login");
const [nameField, passwordField] = loginForm.querySelectorAll("input");

/** Tells the share's other tabs of a logout. */
const logouts = new BroadcastChannel(folderURL([]));

/** @param {string} reason */
function showLogin(reason) {
  if (!loginForm.hidden) return;
  nameField.value ||= shown.user;
  closeDialogs();
  notify("");
  hideFolder();
  document.title = `${isVisitor ? "Password" : "Log in"} · dfs`;
  fill(find("#login .problem"), reason);
  loginForm.hidden = false;
  (nameField.value || isVisitor ? passwordField : nameField).focus();
}

async function submitLogin() {
  fill(find("#login .problem"));
  try {
    await forgetUploadsUnlessOf(nameField.value.trim());
    await (isVisitor ? unlock(passwordField.value) : logIn(nameField.value.trim(), passwordField.value));
  } catch (error) {
    fill(find("#login .problem"), messageOf(error));
    passwordField.select();
    return;
  }
  loginForm.hidden = true; // password managers take this for a success
  await load();
  loginForm.reset();
  if (loginForm.hidden) find("#heading h1").focus();
  else fill(find("#login .problem"), "The browser did not keep the login. Allow cookies for this address, and use https.");
}

async function leave() {
  cancelUploads();
  await logOut();
  logouts.postMessage("");
  await forgetUser();
}

async function forgetUser() {
  history.pushState(null, "", folderURL([]));
  shown.user = "";
  showLogin("");
  await forgetUploadsUnlessOf("");
}

async function changePassword() {
  const field = (/** @type {AutoFill} */ autocomplete) => el("input", { type: "password", autocomplete, required: true });
  const [old, wanted, repeated] = [field("current-password"), field("new-password"), field("new-password")];
  const body = [
    el("input", { autocomplete: "username", value: shown.user, hidden: true }), // for password managers
    el("label", {}, "Current password", old),
    el("label", {}, "New password (at least 8 characters)", wanted),
    el("label", {}, "New password again", repeated),
    el("p.muted", {}, "Your other devices will have to log in again."),
  ];
  const submit = async () => {
    if (wanted.value !== repeated.value) throw new Error("The two new passwords differ.");
    await setPassword(old.value, wanted.value);
    notify("Your password has been changed.");
  };
  await ask({ title: "Change password", body, choices: ["Change password"], submit });
}

/** An app needs a folder in its address, because it cannot write to the top one. */
function showAddresses() {
  const row = (/** @type {string} */ term, /** @type {string} */ text) =>
    [el("dt", {}, term), el("dd", {}, el("code", {}, text))];
  const address = (/** @type {string} */ folder) => location.origin + folderURL([folder]);
  openDialog("dialog", "Connect an app",
    el("p", {}, "Choose WebDAV in the app, and give it one of these addresses, your name and your password."),
    el("dl.addresses", {}, ...row("Your folder", address(shown.user)), ...row("The shared folder", address("shared")),
      ...row("Name", shown.user)));
}

export function startLogin() {
  loginForm.onsubmit = (event) => {
    event.preventDefault();
    whileBusy(loginForm, submitLogin);
  };
  logouts.onmessage = forgetUser;
  addEventListener("loggedout", () => showLogin(shown.user && "Your login has ended. Log in again to continue."));
  find("#account").onclick = () => openMenu(shown.user,
    [["Public links", showMyLinks], ["Connect an app", showAddresses], ["Change password", changePassword], ["Log out", leave]]);
}
