package tier

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"time"
)

// StallsVariable names the file of RecordStalls. Each line has the start and the end of a stall, in Unix milliseconds.
const StallsVariable = "DFS_TEST_STALLS"

const (
	stallTick = 100 * time.Millisecond
	// stallMin is much longer than a busy machine takes to run a process that has slept.
	stallMin = time.Second
)

// RecordStalls notes in a file when this process could not run, as in a paused virtual machine.
//
// It is for the runner. A test's own process would be no witness, because a hung mount can stop it: a thread that waits
// in a page fault holds up the garbage collector, and with it all goroutines.
func RecordStalls(path string) (stop func()) {
	stopped := make(chan struct{})
	last := time.Now().UnixMilli() // unlike the monotonic clock, this counts a suspend
	go func() {
		for {
			select {
			case <-stopped:
				return
			case <-time.After(stallTick):
			}
			if now := time.Now().UnixMilli(); now-last >= stallMin.Milliseconds() {
				_ = appendStall(path, last, now) // without the line, a time-out fails
			}
			last = time.Now().UnixMilli()
		}
	}()
	return func() { close(stopped) }
}

func appendStall(path string, start, end int64) error {
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintln(file, start, end)
	return errors.Join(err, file.Close())
}

// stalledInLast returns for how much of the last span the machine has stalled. That is 0 without a runner.
func stalledInLast(span time.Duration) (stalled time.Duration, err error) {
	path := os.Getenv(StallsVariable)
	if path == "" {
		return 0, nil
	}
	now := time.Now().UnixMilli()
	time.Sleep(stallMin) // after a stall, the test may wake before the runner
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return 0, nil
	}
	for line := range strings.Lines(string(text)) {
		var start, end int64
		if _, err := fmt.Sscan(line, &start, &end); err != nil {
			return 0, fmt.Errorf("%s: %w", path, err)
		}
		overlap := min(end, now) - max(start, now-span.Milliseconds())
		stalled += time.Duration(max(overlap, 0)) * time.Millisecond
	}
	return stalled, err
}
