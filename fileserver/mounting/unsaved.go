package mounting

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"dfs/fuse/activity"
	"dfs/internal/base/errors"
	"dfs/internal/base/escape"
	"dfs/internal/base/progress"
	"dfs/internal/base/retry"
	"dfs/internal/vocab/away"
)

const (
	// unsavedWait bounds the question for a mount's unsaved files.
	unsavedWait = 2 * time.Second
	// unsavedBytesMax is the size of the largest extended attribute. A Rescuer's paths are short enough for it.
	unsavedBytesMax = 64 << 10
	// rescuePoll is the time between two looks at a running rescue.
	rescuePoll = 50 * time.Millisecond
	// rescueGrace lets a rescue begin to send, after a flush has used up the whole wait.
	rescueGrace = time.Second
)

func (s localServer) unsaved() away.Unsaved {
	u := away.Unsaved{Dirty: s.DirtyFiles(), Rescue: s.RescueState(), Sending: s.cluster.Link().Sending(),
		InContact: s.Clerk().Away().InContact(), LacksSession: !s.Live(), EndsOnRequest: true,
		EndsOnFence: s.endsOnFence}
	s.secrecy.hide(&u.Dirty, &u.Rescue.Waiting)
	return u
}

func (thinClient) unsaved() away.Unsaved { return away.Unsaved{} }

// unsavedAt asks the mount at dir. The result is zero if that mount is thin, dead or another user's.
func unsavedAt(dir string) away.Unsaved {
	reply := make(chan away.Unsaved, 1)
	go func() {
		var unsaved away.Unsaved
		value := make([]byte, unsavedBytesMax)
		n, err := unix.Getxattr(dir, activity.UnsavedAttribute, value)
		if err != nil || json.Unmarshal(value[:n], &unsaved) != nil {
			unsaved = away.Unsaved{}
		}
		reply <- unsaved
	}()
	select {
	case unsaved := <-reply:
		return unsaved
	case <-time.After(unsavedWait):
		return away.Unsaved{}
	}
}

// awaitRescue waits until no file waits for its rescue, or an attempt fails, or ctx ends. It returns the last state.
// It reports progress to ctx while data is being sent.
func awaitRescue(ctx context.Context, look func() away.Unsaved) away.Unsaved {
	unsaved := look()
	failures := unsaved.Rescue.Failures
	for unsaved.Rescue.Waiting.Count > 0 && unsaved.Rescue.Failures == failures && retry.Sleep(ctx, rescuePoll) == nil {
		unsaved = look()
		if unsaved.Sending {
			progress.Moved(ctx)
		}
	}
	return unsaved
}

// unsavedError says why the end of a mount would lose changes, and which files have them.
type unsavedError struct {
	flush   error // nil if only the rescue is unfinished
	unsaved away.Unsaved
}

func (e *unsavedError) Unwrap() error { return e.flush }

func (e *unsavedError) Error() string {
	var parts []string
	if e.flush != nil {
		parts = append(parts, e.flush.Error())
	}
	rescue := e.unsaved.Rescue
	if files := e.files(); files != "" {
		parts = append(parts, files)
	}
	switch {
	case rescue.Waiting.Count > 0 && rescue.Cause != "":
		parts = append(parts, "the rescue fails: "+escape.Line(rescue.Cause))
	case rescue.Waiting.Count > 0:
		parts = append(parts, "the rescue needs the cluster, and has not finished")
	case rescue.Folder != "" && errors.Is(e.flush, errors.KindIO):
		parts = append(parts, fmt.Sprintf(`changes from an ended session could not be applied, and their files were rescued to "%s"`,
			escape.Name(rescue.Folder)))
	}
	return strings.Join(parts, "; ")
}

// files names the files that exist only in the mount's memory, or is empty.
func (e *unsavedError) files() string {
	var parts []string
	if dirty := e.unsaved.Dirty; dirty.Count > 0 {
		parts = append(parts, "only this machine has the changes to "+ListFiles(dirty))
	}
	if waiting := e.unsaved.Rescue.Waiting; waiting.Count > 0 {
		parts = append(parts, "only this machine has the unrescued changes to "+ListFiles(waiting))
	}
	return strings.Join(parts, "; ")
}

// ListFiles returns, for example: 7 files ("/a", "/b" and 5 more).
func ListFiles(files away.Files) string {
	var quoted []string
	for _, path := range files.First {
		quoted = append(quoted, `"`+escape.Name(path)+`"`)
	}
	count := fmt.Sprintf("%d files", files.Count)
	if files.Count == 1 {
		count = "1 file"
	}
	if len(quoted) == 0 {
		return count
	}
	list := strings.Join(quoted, ", ")
	if more := files.Count - len(files.First); more > 0 {
		list += fmt.Sprintf(" and %d more", more)
	}
	return fmt.Sprintf("%s (%s)", count, list)
}

// settle flushes the mount at dir, and lets a running rescue finish. Both together take at most wait, unless data is
// still being sent. A session that ends during the flush starts a rescue, so the flush comes first.
func settle(ctx context.Context, dir string, wait time.Duration) error {
	began := time.Now()
	err := flush(ctx, dir, wait)
	if isDead(err) {
		return err
	}
	rescuing, cancel := progress.WithTimeout(ctx, max(wait-time.Since(began), min(wait, rescueGrace)))
	defer cancel()
	unsaved := awaitRescue(rescuing, func() away.Unsaved { return unsavedAt(dir) })
	if err == nil && unsaved.Rescue.Waiting.Count == 0 {
		return nil
	}
	kind := errors.KindIO
	if err != nil {
		kind = errors.KindOf(err)
	}
	return errors.New(kind, "%w", &unsavedError{err, unsaved})
}
