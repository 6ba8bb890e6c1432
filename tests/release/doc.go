// Package release tests that this build stays compatible with every release in harness.Releases.
//
// # Interfaces
//
// The text files in testdata/VERSION list what a release offered, one fact to a line: its exported Go API, commands and
// flags, exit codes, JSON fields and RPCs. A test derives the same kind of facts from this build and fails for each
// recorded line that is missing. Additions pass. An interface is a single line, so a new method changes that line.
//
// # Stored data
//
// Each archive in testdata holds the data directories of a cluster that the release wrote. This build must open them,
// pass fsck and return the recorded contents. The release must do the same with directories that this build writes.
// The archive of 0.2 adds snapshots, TLS configurations, and a plain and an encrypted backup chain. That of 0.3
// has a pool with its disks, a storage node, quotas, jobs, notifications, and a plain and an encrypted repository.
// Release 0.4 has three: a pool with parity, a pool in mid-conversion, and accounts with a share's state.
// Release 0.5 has two: the images of encrypted stores and pool disks with their keys, and what the page leaves behind.
// That of 0.6 has a rescued file and the mark of a lapsed session.
// That of 0.7 is a lone box with a pool across its disks. It has a revived, a zeroed and an unsent file, the results of
// scheduled checks, and backups that have passed fsck.
//
// # The wire
//
// Nodes, mounts, thin clients and operator commands of both builds run against each other.
// A lone box changes between this build and release 0.7, which knows no standby.
//
// # The release's binary
//
// Tests that run the release build it from this repository's history and keep it in the user's cache directory. They
// belong to make test-long. The other tests need only testdata.
// Everything in testdata is derived from the release, never from this build, by
//
//	go test ./tests/release -record VERSION
package release
