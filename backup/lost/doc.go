// Package lost is dfs restore --lost: it puts the data that files have lost back from backups, while mounts run.
//
// # Which backup
//
// A file is known by its inode number and its time of birth. So a rename or a restore into a new cluster changes
// nothing, and neither another file system's inode nor a reused number is mistaken for it. A backup does not count for
// a file that is damaged or zeroed in it.
//
// # Contract
//
// A file that is unchanged since a backup gets only its lost blocks, in place. It keeps its names, its attributes and
// its open descriptors, and needs no room for a second copy. Each write is conditional on the file's ctime, so a
// program's change is never overwritten. After an interruption the file has lost less than before, and is still listed.
// Once it is whole, its names lose the suffix of package partial.
//
// A file counts as unchanged if it has the backup's ctime. A rename or a repair changes that, so it also counts if it
// has the backup's size and mtime, or had them before a repair, and if all its readable bytes equal the backup's.
//
// Any other file stays as it is, and the newest whole version goes beside it. That copy gets its name once it is
// complete. If a program has saved the file by a rename, the version is the one that had the same name and owner.
package lost
