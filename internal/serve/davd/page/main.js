// Connects the parts, and loads the first folder.
import { startSelection } from "./selection.js";
import { startFolder } from "./folder.js";
import { deleteViewed } from "./deletion.js";
import { showEntryMenu } from "./actions.js";
import { startTools } from "./tools.js";
import { startUploads } from "./upload.js";
import { startHeld } from "./held.js";
import { startDrop } from "./drop.js";
import { startLogin } from "./login.js";

startTools();
startSelection();
startLogin();
startUploads();
startHeld();
startDrop();
startFolder({ openMenu: showEntryMenu, remove: deleteViewed });
