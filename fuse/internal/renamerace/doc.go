// Package renamerace makes the kernel restart a rename whose two lookups another mount may have come between.
//
// # The race
//
//  1. The kernel looks up the old name of a rename.
//  2. Another mount changes one of the names.
//  3. The kernel looks up the new name.
//  4. The kernel returns a result without sending a RENAME: success if both names led to one file (vfs_rename), or EEXIST,
//     EISDIR or ENOTDIR (filename_renameat2, may_delete). No state of the file system ever justified that result.
//
// # Contract
//
// The adapter reports every LOOKUP, RENAME and removal to a [Tracker]. If step 2 may have happened, the [Verdict] on the
// LOOKUP of step 3 is to fail with ESTALE. The kernel then restarts the call and looks up every name again (retry_estale).
// The rules:
//
//   - Only a rename is restarted, and only at the LOOKUP of its new name. mkdir, mknod, symlink, link and bind would
//     return the ESTALE. A LOOKUP does not say what it is for, but /proc does; see [Classify].
//   - The kernel restarts a call once, so the second pass never gets ESTALE. That pass looks up other names first, at least
//     the old one. It ends with the new name, with a missing name, or with the RENAME.
//   - During the second pass both directories are held; see [Guards]. If the old name may have changed all the same,
//     the new name is reported as missing. The kernel then has to send the RENAME, and the file server decides. That is
//     not done for a directory, for an exchange, or if both names are equal, since the LOOKUP might then be of the old
//     one.
//   - If the kernel has an entry for the new name, the LOOKUP is a revalidation. After an error or a changed result the
//     kernel forgets the entry and looks the name up again at once. That LOOKUP gets ESTALE too, unless the second pass
//     might begin with it. Likewise, a name that is missing in the second pass may be looked up once more, and found.
//   - The kernel does not report the end of a call. A task that renames to another name than the refused one is in a new call.
//
// Where these rules let a LOOKUP pass, [Tracker.JudgeMove] still prevents the false success. It acts only if the task finds
// an inode that it may hold under another name, which has lost that inode:
//
//   - In the second pass of a rename with equal names, this shows that the LOOKUP is of the new name. That name is
//     reported as missing.
//   - Any other call that may be a rename gets ESTALE, even in its second pass, and even if /proc does not show it.
package renamerace
