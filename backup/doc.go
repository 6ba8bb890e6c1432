// Package backup copies a cluster's files to a disk, an SFTP server or S3, and brings them back. A backup holds the blocks
// of a whole snapshot. This package has what both formats of backups need: the cluster as their source, and the
// cluster's record of runs. The packages below it do the work:
//
//	backupset          both formats behind one interface, for the commands
//	repo, target       the format of repositories, and the places that store them
//	chain              the format of pipes and stored chains: a full backup and the incremental ones after it
//	archive            headers, frames and keys; one archive is one backup of a chain
//	online             connects to a running cluster
//	restore            loads a backup into a cluster
//	extract, destname  copies files out of a backup, into a local directory
//	lost               lists the files that a dead disk has harmed, and refills them from a backup
//
// Package fs/fsimage reads the files in a snapshot or a backup, and node/jobs runs backups on a schedule.
package backup
