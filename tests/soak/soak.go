// Package soak is what the long forms of the tests share: how long they may take, and the file that keeps what they did.
//
// With DFS_SOAK_MINUTES set (to a number that may have a fraction) tests run in their long form, each test for about so long. What counts
// rounds otherwise goes on there until its time is over; DFS_ROUNDS asks for a number of rounds instead.
package soak

import (
	"iter"
	"math"
	"os"
	"strconv"
	"testing"
	"time"
)

// Time is how long a test may take; 0 outside a soak.
func Time() time.Duration {
	minutes, _ := strconv.ParseFloat(os.Getenv("DFS_SOAK_MINUTES"), 64)
	return time.Duration(minutes * float64(time.Minute))
}

// Worlds is how many soaks go on side by side on this machine, each a process of its own that knows of the others by DFS_SOAK_WORLDS.
func Worlds() int {
	n, _ := strconv.Atoi(os.Getenv("DFS_SOAK_WORLDS"))
	return max(n, 1)
}

// Rounds counts from 0 to n-1 outside a soak. In a soak it begins at least one round, and further ones while they fit into
// that part of its time, going by those before.
func Rounds(n int, part float64) iter.Seq[int] {
	lasts := time.Duration(float64(Time()) * part)
	if lasts > 0 {
		n = math.MaxInt
	}
	if asked, err := strconv.Atoi(os.Getenv("DFS_ROUNDS")); err == nil {
		n, lasts = asked, 0
	}
	return func(yield func(int) bool) {
		began := time.Now()
		fits := func(i int) bool {
			took := time.Since(began)
			return lasts == 0 || i == 0 || took+took/time.Duration(2*i) < lasts // half of the next one may be too much
		}
		for i := 0; i < n && fits(i) && yield(i); i++ {
		}
	}
}

// Figures logs what a test came to. make soak shows these lines again at its end.
func Figures(t testing.TB, format string, args ...any) {
	t.Helper()
	t.Logf("figures: "+format, args...)
}
