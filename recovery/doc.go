// Package recovery brings files back without a backup. It has no code of its own:
//
//	snaprestore  puts files back as a snapshot has them: dfs snapshot undelete and restore
//	repair       mends a damaged file system: dfs fsck --repair
//	salvage      copies files from the disks of a cluster that cannot start
//	diskuse      finds what takes the space: dfs du
//
// Package backup restores backups, and fs/fsck only checks.
package recovery
