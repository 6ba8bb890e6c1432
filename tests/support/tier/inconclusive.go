package tier

import (
	"fmt"
	"os"
	"testing"
	"time"
)

// Inconclusive ends a test that has waited in vain for the time waited. It is not for wrong data or a broken invariant.
//
// The test fails, unless it runs in make test-long and the machine has stalled for more than a quarter of that time.
// Then it is skipped, and run once more, alone. A skip cannot hide another failure: go test reports a test as failed
// if it has an error before or after the skip.
func Inconclusive(t testing.TB, waited time.Duration, format string, args ...any) {
	t.Helper()
	message := fmt.Sprintf(format, args...)
	stalled, err := stalledInLast(waited)
	if err != nil {
		t.Error(err)
	}
	if stalled > 0 {
		message = fmt.Sprintf("after the machine has stalled for %v: %s", stalled.Round(time.Millisecond), message)
	}
	if stalled <= waited/4 {
		t.Fatal(message)
	}
	askForSecondRun(t, message)
}

// MissedEvent ends a random run in which nothing has gone wrong, but which proves too little: it has not reached an
// event that its checks need, or its history is too hard to judge. The test fails, except in make test-long. That runs
// it once more with another seed.
func MissedEvent(t testing.TB, format string, args ...any) {
	t.Helper()
	askForSecondRun(t, MissedEventTag+fmt.Sprintf(format, args...))
}

func askForSecondRun(t testing.TB, cause string) {
	t.Helper()
	if os.Getenv(Variable) == LongRun {
		t.Skip(InconclusiveTag + cause)
	}
	t.Fatal(cause)
}

// Unsuccessful reports whether a test has failed or was skipped, as Inconclusive may do. Its logs are then of interest.
func Unsuccessful(t testing.TB) bool { return t.Failed() || t.Skipped() }
