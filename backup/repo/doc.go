// Package repo opens a backup repository, and has what the procedures on it share: reading objects from either copy,
// the inventory and the lock. The procedures are the packages save, verify, prune, load and browse.
//
// # Contract
//
// Every root is a backup by itself, and is written after all that it names. Only the manifest and the locks are ever
// rewritten. So a crash leaves at most objects that no root names, and objects that lack their second copy.
//
// A root joins the manifest before its run reports success, and leaves it before a prune deletes it. Package prune
// states the proof that deleting needs, also for a run that calls prune.Unused. Other code deletes only what no backup
// needs: notes, temporary objects, locks, the filler, findings and marks that it has disproved or replaced, and its own
// unreported objects.
//
// Only the holder of the lock adds or removes roots, index parts, packs and notes. The holder may lose the lock while
// it is suspended. These rules keep every reported backup whole even then:
//
//  1. A run reuses only what the newest root or a surviving note names.
//  2. A prune deletes notes and roots before anything that they name, and checks its lock before each batch.
//  3. A run checks its lock and lists its objects before it writes the root, and checks its lock again afterwards.
//
// A run that loses its lock at that very moment fails, but its root may stay and lose the run's new objects. The same
// holds for a run that fails before its root joins the manifest, if a prune's listing omits that root. Such a backup is
// listed as damaged, and the next run replaces what it lacks.
//
// Readers and verify take no lock. They may find that a prune has removed their backup.
package repo
