package systemd

import (
	"context"
	stderrors "errors"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"dfs/internal/base/hostfile/durable"
)

const (
	// suspendedMark turns an opening into a comment.
	suspendedMark = "# Suspended until the path works: "
	// probeWait is how long a path may take to reply. A sleeping disk needs some of that to spin up.
	probeWait = 30 * time.Second
)

// openingLine matches the setting of dropInText, suspended or not. Its groups are the setting and its path.
var openingLine = regexp.MustCompile(`^(?:` + suspendedMark + `)?((?:ReadWritePaths|BindPaths)="-(.*)")$`)

// machine answers the questions on which the text of a drop-in depends.
type machine struct {
	works          func(path string) bool // an absent path works too, because systemd ignores it
	isNetworkMount func(unit string) bool
}

func thisMachine(ctx context.Context, log *slog.Logger) machine {
	return machine{
		works: func(path string) bool {
			err := probe(path)
			if err != nil {
				log.Warn("the node starts without this path", "path", path, "error", err)
			}
			return err == nil
		},
		isNetworkMount: func(unit string) bool { return isNetworkMount(ctx, unit) },
	}
}

// RefreshSandbox fits the drop-ins of pool disks and repositories to the machine's present state, so that none of them
// keeps the node from starting or stopping. It must run outside the node's unit, before each start.
func RefreshSandbox(ctx context.Context, log *slog.Logger) error {
	changed, err := thisMachine(ctx, log).refreshAll(filepath.Dir(dataDropIn))
	if !changed {
		return err
	}
	return stderrors.Join(err, run(ctx, "systemctl", "daemon-reload"))
}

// refreshAll works on all files at once, so that the waits for hanging disks do not add up.
func (m machine) refreshAll(dir string) (changed bool, err error) {
	disks, _ := filepath.Glob(dir + "/disk-*.conf") // only a bad pattern is an error
	repositories, _ := filepath.Glob(dir + "/backup-*.conf")
	files := slices.Concat(disks, repositories)
	changes := make([]bool, len(files))
	failures := make([]error, len(files))
	var group sync.WaitGroup
	for i, file := range files {
		group.Go(func() { changes[i], failures[i] = m.refreshFile(file) })
	}
	group.Wait()
	return slices.Contains(changes, true), stderrors.Join(failures...)
}

func (m machine) refreshFile(file string) (changed bool, err error) {
	old, err := os.ReadFile(file)
	if err != nil {
		return false, err
	}
	text := m.fit(string(old))
	if text == string(old) {
		return false, nil
	}
	return true, durable.Replace(file, []byte(text), 0o644)
}

// fit adapts two kinds of lines, and keeps all others:
//
//   - An opening whose path fails is suspended. systemd ignores only ENOENT, and any other error fails the unit.
//   - The node does not follow network mounts. They follow the node (dfs-running.target), so that would be a cycle.
func (m machine) fit(text string) string {
	lines := strings.Split(text, "\n")
	for i, line := range lines {
		if mounts, isOrder := strings.CutPrefix(line, "After="); isOrder {
			lines[i] = "After=" + strings.Join(m.localMounts(strings.Fields(mounts)), " ")
		}
		if match := openingLine.FindStringSubmatch(line); match != nil {
			lines[i] = match[1]
			if !m.works(strings.ReplaceAll(match[2], "%%", "%")) {
				lines[i] = suspendedMark + match[1]
			}
		}
	}
	return strings.Join(lines, "\n")
}

// localMounts takes the mount units of a path, innermost first. It leaves out each network mount and those inside it.
func (m machine) localMounts(units []string) []string {
	for i, unit := range slices.Backward(units) {
		if m.isNetworkMount(unit) {
			return units[i+1:]
		}
	}
	return units
}

// isNetworkMount asks systemd, which knows the types of file systems and the option _netdev.
func isNetworkMount(ctx context.Context, unit string) bool {
	out, err := exec.CommandContext(ctx, "systemctl", "show", "--value", "--property", "After", "--", unit).Output()
	return err == nil && slices.Contains(strings.Fields(string(out)), "remote-fs-pre.target")
}

// probe returns the error that systemd would meet at path while it builds the sandbox.
func probe(path string) error {
	return WithinProbeWait(func() error {
		if _, err := os.Stat(path); !os.IsNotExist(err) {
			return err
		}
		return nil
	})
}

// WithinProbeWait runs work on a disk that may hang, and stops waiting soon enough for the node to start.
func WithinProbeWait(work func() error) error {
	result := make(chan error, 1)
	go func() { result <- work() }()
	select {
	case err := <-result:
		return err
	case <-time.After(probeWait):
		return os.ErrDeadlineExceeded
	}
}
