// Connects the parts, and loads the first folder.
import { isVisitor } from "./names.js";
import { startSelection } from "./selection.js";
import { startVisit } from "./visitor.js";
import { startFolder } from "./folder.js";
import { offerLink, startLinks } from "./links.js";
import { deleteViewed } from "./deletion.js";
import { showEntryMenu } from "./actions.js";
import { startTools } from "./tools.js";
import { startUploads } from "./upload.js";
import { startUsage } from "./usage.js";
import { startDrop } from "./drop.js";
import { startLogin } from "./login.js";

if (isVisitor) startVisit();
startTools();
startSelection();
startLogin();
startUploads();
startUsage();
startLinks();
startDrop();
startFolder({ openMenu: showEntryMenu, remove: deleteViewed, offerLink });
