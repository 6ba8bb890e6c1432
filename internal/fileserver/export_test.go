package fileserver

import "testing"

// For the tests that start a node, which imports this package.

const OrphanGrace, RetiredPoll = orphanGrace, retiredPoll

var NoError = noError

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
