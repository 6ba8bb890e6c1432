// Package prune removes expired backups from a repository, and then the objects that no backup needs. It needs no key.
// After a crash at any point, every kept backup is whole. So is every listed one, if the target takes writes.
//
// # Proof
//
// A target may fail any call, omit entries from a listing and cut a read short. So absence proves nothing, and a prune
// removes nothing before it knows all of this:
//
//  1. Which backups exist. They are those of the manifest and the listing together. A root that has vanished counts
//     as a backup that cannot be read. A manifest that was rebuilt from listings counts only once the user has
//     confirmed it: an unlisted root may share objects with any backup, and its own objects look like leftovers.
//  2. Whose they are. Retention applies to each series alone, and a job's retention only to its own cluster's series.
//  3. That something replaces them. In each series that loses a backup, the newest and the newest complete one are
//     whole: every object exists with its size, and has been read back. The last sound backup stays too (see
//     backup.LastSound), and must be whole before an earlier sound one goes.
//  4. What the others need. This prune has read the root and the whole index of each kept backup.
//
// A target that takes no write at all cannot be locked. Then only expired backups go, with the objects that they alone
// name. No concurrent run can reuse those. The roots go last, so that an interrupted prune can be repeated.
package prune
