// Package release tests dfs's two promises: what the manual of release 0.9 shows keeps working, and what any release
// has stored opens.
//
// # The interface
//
// The text files in testdata/0.9 list what that release offered, one fact to a line: its commands and flags, exit codes,
// JSON fields, and the Go API of posixclient and admin. A test derives the same kind of facts from this build and fails
// for each recorded line that is missing. Additions pass. RPCs and the other packages are not recorded.
// For a break from which users gain, delete its lines, and put the upgrade step into the changelog.
//
// # Stored data
//
// Each archive in testdata holds the data directories of a cluster that the release wrote. This build must open them,
// pass fsck and return the recorded contents.
// The archive of 0.2 adds snapshots, TLS configurations, and a plain and an encrypted backup chain. That of 0.3
// has a pool with its disks, a storage node, quotas, jobs, notifications, and a plain and an encrypted repository.
// Release 0.4 has three: a pool with parity, a pool in mid-conversion, and accounts with a share's state.
// Release 0.5 has two: the images of encrypted stores and pool disks with their keys, and what the page leaves behind.
// That of 0.6 has a rescued file and the mark of a lapsed session.
// That of 0.7 is a lone box with a pool across its disks. It has a revived, a zeroed and an unsent file, the results of
// scheduled checks, and backups that have passed fsck.
// Release 0.8 has two: a lone box with a standby and backups, and a store that is marked as old, beside the newer one.
// Release 0.9 has two: a lone box with fast commits, public links and a job that leaves a folder out, and the encrypted
// bundle of a mount with the image of its store.
//
// # The wire
//
// Nodes, mounts, thin clients and operator commands of this build and of 0.9 run against each other, as in a rolling
// upgrade. Releases that are further apart refuse each other.
//
// # The release's binary
//
// Tests that run release 0.9 build it from this repository's history and keep it in the user's cache directory. They
// belong to make test-long. The other tests need only testdata, and an older release is built only to record that.
// Everything in testdata is derived from the release, never from this build, by
//
//	go test ./tests/release -record VERSION
package release
