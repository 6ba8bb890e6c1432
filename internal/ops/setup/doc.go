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
package setup
