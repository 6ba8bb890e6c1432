// Package backup has what both formats of backups need: the cluster as their source, and the cluster's record of runs.
// The packages below it do the work:
//
//	backupset          both formats behind one interface, for the commands
//	repo, target       the format of repositories, and the places that store them
//	chain              the format of chains: a full backup and the incremental ones after it
//	archive            headers, frames and keys; one archive is one backup of a chain
//	online             connects to a running cluster
//	logical, fstree    read a snapshot as blocks, and as files
//	restore, extract   load a backup into a cluster; copy files out of a backup
//	destname           chooses the names of such copies on a disk that refuses some
//	lost               puts the lost data of a cluster's files back
//	snapdiff           lists the files that differ between two snapshots
//	flow               pipelines, caches and progress reports
package backup
