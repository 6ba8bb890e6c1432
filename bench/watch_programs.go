package main

import (
	"bufio"
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"
)

// watcherLinesMax has room for the events of an unpacked tree, so that a watcher never waits for the benchmark.
const watcherLinesMax = 1 << 18

// watcher is the output of a running inotifywait or dfs watch.
type watcher struct {
	lines     chan string
	writerDir string // the root of the mount whose changes it reports
}

// withWatcher starts cmd, calls use once cmd has printed ready, and kills cmd.
func (f *farm) withWatcher(cmd *exec.Cmd, ready string, use func(*watcher) error) error {
	out, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	cmd.Stderr = cmd.Stdout
	if err := startChild(cmd); err != nil {
		return err
	}
	defer func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	}()
	w := &watcher{lines: make(chan string, watcherLinesMax), writerDir: f.mounts[0].dir}
	go func() {
		for lines := bufio.NewScanner(out); lines.Scan(); {
			w.lines <- lines.Text()
		}
	}()
	if _, err := w.until(ready); err != nil {
		return err
	}
	return use(w)
}

// until waits for a line that contains text, and returns the lines before it.
func (w *watcher) until(text string) (lines []string, _ error) {
	for {
		select {
		case line := <-w.lines:
			if strings.Contains(line, text) {
				return lines, nil
			}
			lines = append(lines, line)
		case <-time.After(farmWait):
			return nil, fmt.Errorf("the watcher has printed no %q; its last lines: %q", text, lines[max(0, len(lines)-3):])
		}
	}
}

// catchUp returns the lines for all changes so far. Events keep their order, so it waits for that of one more change.
func (w *watcher) catchUp() ([]string, error) {
	sentinel, err := os.MkdirTemp(w.writerDir, "sentinel")
	if err != nil {
		return nil, err
	}
	return w.until(filepath.Base(sentinel))
}

// withInotify mounts the second mount with notify, and watches all of it. A line is like "CREATE ./dir/name".
func (f *farm) withInotify(use func(*watcher) error) error {
	m := f.mounts[1]
	if err := f.remount(m, "-o", "notify"); err != nil {
		return err
	}
	cmd := exec.Command("inotifywait", "-mr", "-e", "create,modify,attrib,close_write,move,delete", "--format", "%e %w%f", ".")
	cmd.Dir = m.dir
	return cmp.Or(f.withWatcher(cmd, "Watches established", use), f.unmount(m))
}

func (f *farm) besideInotify(load func() error) error {
	return f.withInotify(func(w *watcher) error {
		if err := load(); err != nil {
			return err
		}
		_, err := w.until("CLOSE_WRITE")
		return err
	})
}

// besideStoppedWatch fails if the subscription has not outlasted the load. The leader disconnects a process that stays
// stopped, and the rest of the load would then have no subscriber.
func (f *farm) besideStoppedWatch(load func() error) error {
	cmd := exec.Command(f.c.dfs, f.operatorArgs("watch")...)
	return f.withWatcher(cmd, "watching /", func(w *watcher) error {
		if err := cmp.Or(cmd.Process.Signal(syscall.SIGSTOP), load(), cmd.Process.Signal(syscall.SIGCONT)); err != nil {
			return err
		}
		lines, err := w.catchUp()
		for _, line := range lines {
			if reason, isGap := strings.CutPrefix(line, "gap\t"); isGap {
				return fmt.Errorf("dfs watch has lost changes: %s", reason)
			}
		}
		return err
	})
}
