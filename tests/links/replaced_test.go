package links

import (
	"context"
	"errors"
	"os"
	"sync"
	"testing"
	"time"

	"dfs/internal/base/retry"
	"dfs/tests/support/hop"
	"dfs/tests/support/tier"
)

// TestNameReplacedInEachRoundTrip: a thin mount can use a name whose file is gone before the reply to its lookup
// arrives. TestWeather meets this with seed 10.
func TestNameReplacedInEachRoundTrip(t *testing.T) {
	tier.Long(t)
	file := func(path string) error { return os.WriteFile(path, []byte("text"), 0o644) }
	link := func(path string) error { return os.Symlink("old", path) }
	runSlowCases(t, map[string]slowCase{
		"stat":     whileReplaced(file, os.Lstat),
		"read":     whileReplaced(file, os.ReadFile),
		"readlink": whileReplaced(link, os.Readlink),
	})
}

// whileReplaced makes calls on a name, which the near mount keeps replacing with what create makes.
func whileReplaced[T any](create func(string) error, call func(string) (T, error)) slowCase {
	return slowCase{link: hop.Shape{Delay: 150 * time.Millisecond}, thin: true, run: func(m farMount) {
		must(m.t, create(m.near+"/busy"))
		var replacing sync.WaitGroup
		defer replacing.Wait()
		ctx, stop := context.WithCancel(m.t.Context())
		defer stop()
		replacing.Go(func() {
			for retry.Sleep(ctx, 30*time.Millisecond) == nil {
				if err := errors.Join(create(m.near+"/next"), os.Rename(m.near+"/next", m.near+"/busy")); err != nil {
					m.t.Error(err)
					return
				}
			}
		})
		for range 2 {
			_, err := call(m.far + "/busy")
			must(m.t, err)
		}
	}}
}
