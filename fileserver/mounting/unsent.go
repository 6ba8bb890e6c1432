package mounting

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"dfs/internal/base/hostfile/unsent"
	"dfs/internal/base/progress"
	"dfs/internal/base/retry"
	"dfs/internal/vocab/away"
)

const (
	// copyPoll is the time between two updates of the provisional copy, before a sleep or the mount's end.
	copyPoll = 100 * time.Millisecond
	// contactPoll is the time between two looks at the contact with the leader.
	contactPoll = 500 * time.Millisecond
)

// UnsentDirs returns the directories in which this user's mounts may have saved unsent files, the preferred one first.
func UnsentDirs() (dirs []string) {
	if dir := os.Getenv(unsent.Variable); filepath.IsAbs(dir) {
		return []string{dir}
	}
	if os.Geteuid() == 0 {
		dirs = append(dirs, filepath.Join(systemStateDir, "unsent"))
	}
	if dir := userStateDir(); dir != "" {
		dirs = append(dirs, filepath.Join(dir, "unsent"))
	}
	return dirs
}

// rescuesUnsent reports whether the mount takes up what earlier mounts have saved.
func (c Config) rescuesUnsent() bool { return !c.Thin && c.Flags&unix.MS_RDONLY == 0 }

func (c Config) unsentOptions() (opts away.UnsentOptions) {
	dirs := slices.DeleteFunc(UnsentDirs(), func(dir string) bool {
		return strings.HasPrefix(dir+"/", c.Dir+"/") // a mount never touches itself
	})
	if c.rescuesUnsent() {
		opts.LoadFrom = dirs
	}
	if !c.DiscardUnsent && len(dirs) > 0 {
		opts.SaveTo = dirs[max(0, slices.IndexFunc(dirs, canWrite))]
	}
	return opts
}

func (c Config) unsentWarnings() []string {
	isWaiting := func(e unsent.Entry) bool { return !e.IsDamaged }
	if c.rescuesUnsent() || !slices.ContainsFunc(unsent.List(UnsentDirs()), isWaiting) {
		return nil
	}
	return []string{"this machine holds unsent files, which a thin or read-only mount does not rescue: see `dfs doctor`"}
}

// keepCopy updates the provisional copy until ctx ends, because programs may go on saving.
func (m *Mount) keepCopy(ctx context.Context) {
	for retry.Sleep(ctx, copyPoll) == nil {
		m.fs.UpdateCopy()
	}
}

// saveInDropouts keeps a provisional copy while the leader has been silent for saveAfter, because the battery may run out
// before the link returns. While the leader answers, it trims any copy, whatever has caused it.
func saveInDropouts(ctx context.Context, server copyKeeper) {
	heardAt := time.Now()
	for retry.Sleep(ctx, contactPoll) == nil {
		if server.inContact() {
			heardAt = time.Now().Add(-away.SilenceMax) // at the earliest
			answering, stop := progress.WithTimeoutWhile(ctx, contactPoll, server.inContact)
			server.TrimCopy(answering)
			stop()
		} else if time.Since(heardAt) >= saveAfter {
			server.UpdateCopy()
		}
	}
}

// copyKeeper is what saveInDropouts needs of the file server.
type copyKeeper interface {
	inContact() bool
	UpdateCopy() away.CopyState
	TrimCopy(ctx context.Context)
}

func (s localServer) inContact() bool { return s.Clerk().Away().InContact() }
