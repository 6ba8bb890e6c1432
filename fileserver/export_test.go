package fileserver

import "dfs/tests/support/expect"

// For the tests that start a node, which imports this package.

const OrphanGrace, RetiredPoll = orphanGrace, retiredPoll

var NoError, noError = expect.NoError, expect.NoError
