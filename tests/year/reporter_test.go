package year

import (
	"context"
	"fmt"
	"os/exec"
	"strings"
	"testing"
	"time"

	"dfs/tests/support/tier"
)

// reporter is a test whose output, after a failure, ends with the cluster's state, the seed, the day and the cause.
// Without it, the logs of the processes would come last. Only the test's own goroutine may use it.
type reporter struct {
	testing.TB
	seed   uint64
	when   string
	state  string
	causes []string
}

func newReporter(t *testing.T, seed uint64) *reporter {
	r := &reporter{TB: t, seed: seed, when: "before the first day"}
	t.Cleanup(func() {
		if tier.Unsuccessful(t) {
			t.Logf("\n%s\nDFS_SEED=%d failed %s:\n%s", r.state, seed, r.when, strings.Join(r.causes, "\n"))
		}
	})
	return r
}

func (r *reporter) Errorf(format string, args ...any) {
	r.causes = append(r.causes, strings.TrimSpace(fmt.Sprintf(format, args...)))
	r.Fail()
}

func (r *reporter) Fatalf(format string, args ...any) {
	r.Errorf(format, args...)
	r.FailNow()
}

func (r *reporter) Fatal(args ...any) { r.Fatalf("%s", fmt.Sprint(args...)) }

// recordState must run before the cleanups end the processes.
func (r *reporter) recordState(s *site) {
	if !tier.Unsuccessful(r) {
		return
	}
	args := []string{"-Tm", s.desk.Dir}
	for _, b := range s.boxes {
		args = append(args, b.Data)
	}
	for _, d := range s.drives {
		args = append(args, d.Dir)
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	df, _ := exec.CommandContext(ctx, "df", args...).CombinedOutput() // the output has the error
	r.state = fmt.Sprintf("$ df\n%s", df)
	for _, command := range []string{"snapshot ls", "pool status", "status"} {
		out, _ := s.TryBoth(strings.Fields(command)...)
		r.state += fmt.Sprintf("$ dfs %s\n%s", command, out)
	}
}
