// Package setup makes a machine part of a cluster: it does the work of dfs init, join, login, secure and node adopt.
//
// # Contract
//
// Every check that needs no cluster comes before the first write, and before a token is used. Existing keys and data are
// never deleted. A configuration directory changes in these steps, under a lock:
//
//  1. The keys are made or enrolled in credentials.new. An interrupted enrolment resumes with the key that is there.
//  2. A node's data directory gets its identity, and the founder's gets a mark.
//  3. The settings are written to dfs.yaml.new. From here on the next command completes an interrupted change.
//  4. credentials.new and dfs.yaml.new are renamed to their final names.
//
// The mark lives in the data directory, not in the settings. So a founder whose disk was emptied cannot found a second
// cluster with the first one's keys.
//
// # From a standby to a store
//
// Adopt only opens and reads the standby. It fills the data directory in these steps:
//
//  1. The directory gets the mark "adopting". No node starts beside it. An older store first moves to aside.tmp,
//     which counts as that mark, and which then becomes aside-N.
//  2. In an encrypted cluster, the directory becomes a vault.
//  3. The standby's files are copied and synced. A bad sector becomes zeros, which fail their checksum.
//  4. A copy that does not open is mended (node.MendCopy). It is recovered as by dfs node recover, and gets its
//     list of disks.
//  5. The mark is removed. From here on the directory is a store like any other.
//
// If Adopt finds the mark and a standby that opens, it deletes what steps 2 to 4 have made, and starts over.
package setup
