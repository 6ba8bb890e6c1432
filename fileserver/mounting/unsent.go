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
	"dfs/internal/base/retry"
	"dfs/internal/vocab/away"
)

// copyPoll is the time between two updates of the provisional copy. After a canceled shutdown it is copyPollAfterwards,
// because a steady writer keeps the copy alive.
const copyPoll, copyPollAfterwards = 100 * time.Millisecond, 10 * time.Second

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

// keepCopy updates the provisional copy until ctx ends, because programs may go on saving. It goes on until the copy is
// gone or final, so that a canceled shutdown leaves none behind.
func (m *Mount) keepCopy(ctx context.Context) {
	for retry.Sleep(ctx, copyPoll) == nil {
		m.fs.UpdateCopy()
	}
	updateUntilGone(m.fs.UpdateCopy)
}

func updateUntilGone(updateCopy func() away.CopyState) {
	for updateCopy().Exists {
		time.Sleep(copyPollAfterwards)
	}
}
