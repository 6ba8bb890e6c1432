package main

import (
	"os"
	"testing"

	"dfs/tests/support/expect"
)

func TestBoxBounds(t *testing.T) {
	var r results
	r.addBoxRound("pool-6", 1, figures{"link": 20, "write1": 19.5, "read1": 18, "write3": 38, "writefair": 0.7,
		"pausebox": 2, "pausedisk": 4})
	r.addBoxRound("moosefs-6", 1, figures{"link": 20, "write1": 5, "write3": 40, "writefair": 0.1})
	want := "read1 on pool-6: 18.0 MB/s misses 19.0 MB/s\nwrite3 on pool-6: 38.0 MB/s misses 38.8 MB/s\n" +
		"writefair on pool-6: 0.700 times misses 0.800 times\npausedisk on pool-6: 4.00 s misses 3.00 s"
	if err := r.missedBoxBounds(); err == nil || err.Error() != want {
		t.Errorf("missed: %v", err)
	}
}

func TestOneFailedCallMissesItsBound(t *testing.T) {
	var r results
	r.addBoxRound("parity1-1", 1, figures{"failedcalls": 1, "unsafesteps": 0})
	want := "failedcalls on parity1-1: 1.00 times misses 0.000 times"
	if err := r.missedBoxBounds(); err == nil || err.Error() != want {
		t.Errorf("missed: %v", err)
	}
}

func TestEncryptedBoxesAreBoundByUnencryptedOnes(t *testing.T) {
	var r results
	r.addBoxRound("unencrypted-3", 1, figures{"write1": 20, "read1": 20, "powercut": 2})
	r.addBoxRound("encrypted-3", 1, figures{"write1": 19.5, "read1": 19, "powercut": 7.5})
	want := "read1 on encrypted-3: 19.0 MB/s misses 19.4 MB/s\npowercut on encrypted-3: 7.50 s misses 7.00 s"
	if err := r.missedBoxBounds(); err == nil || err.Error() != want {
		t.Errorf("missed: %v", err)
	}
}

func TestOnlyAPrefixOfTheChangesCountsAsRight(t *testing.T) {
	const changes = 2*replacedFiles + 5
	r := &replacer{dir: t.TempDir()}
	for range changes {
		expect.NoError(t, r.replaceNext())
	}
	holed := versionContent(replacedFiles + 8)
	clear(holed[mebi:])
	for wrong, harm := range []func() error{
		func() error { return nil },
		func() error { return os.Remove(replacedPath(r.dir, 6)) },
		func() error { return os.WriteFile(replacedPath(r.dir, 7), versionContent(7), 0o644) }, // older than its neighbours
		func() error { return os.WriteFile(replacedPath(r.dir, 8), holed, 0o644) },
		func() error { return os.WriteFile(replacedPath(r.dir, 9), versionContent(replacedFiles+10), 0o644) },
	} {
		expect.NoError(t, harm())
		if got := countChanges(r.dir); got != changes {
			t.Errorf("found %d changes, want %d", got, changes)
		}
		if got := countWrong(r.dir, changes); got != wrong {
			t.Errorf("counted %d wrong files, want %d", got, wrong)
		}
	}
}
