// Package backup has what both formats of backups need: the cluster as their source, and the cluster's record of runs.
// The packages below it do the work:
//
//	backupset          both formats behind one interface, for the commands
//	repo, target       the format of repositories, and the places that store them
//	chain              the format of pipes and stored chains: a full backup and the incremental ones after it
//	archive            headers, frames and keys; one archive is one backup of a chain
//	online             connects to a running cluster
//	restore            loads a backup into a cluster
//
// Package fsimage reads the files in a snapshot or a backup, and ops/recovery brings files back.
package backup
