package bugreport

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"dfs/internal/base/errors"
	"dfs/internal/base/escape"
)

const (
	logBytesMax = 1 << 20 // from the end of each log
	logsMax     = 32
	journalWait = 10 * time.Second
)

type logFile struct {
	path    string
	changed time.Time
}

// AddLogs adds the ends of the most recently changed logs. A path is a file, or a directory with files named *.log.
func (a *Archive) AddLogs(paths []string) {
	var logs []logFile
	for _, path := range paths {
		found, err := findLogs(path)
		if err != nil {
			a.Add("logs", nil, err)
		}
		logs = append(logs, found...)
	}
	slices.SortStableFunc(logs, func(x, y logFile) int { return y.changed.Compare(x.changed) })
	if len(logs) > logsMax {
		a.Add("logs", nil, fmt.Errorf("%d older logs are left out", len(logs)-logsMax))
		logs = logs[:logsMax]
	}
	for i, l := range logs {
		text, err := readTail(l.path)
		name := escape.Text(strings.ReplaceAll(filepath.Base(l.path), "\n", " "))
		a.Add(fmt.Sprintf("logs/%02d-%s", i+1, name), text, err)
	}
}

// findLogs follows no symbolic link inside a directory, since one might lead to a key.
func findLogs(path string) (logs []logFile, err error) {
	info, err := os.Stat(path)
	switch {
	case err != nil:
		return nil, err
	case info.Mode().IsRegular():
		return []logFile{{path, info.ModTime()}}, nil
	case !info.IsDir():
		return nil, errors.New(errors.KindInvalid, "%s is neither a regular file nor a directory", path)
	}
	entries, err := os.ReadDir(path)
	for _, e := range entries {
		if info, err := e.Info(); err == nil && info.Mode().IsRegular() && strings.HasSuffix(e.Name(), ".log") {
			logs = append(logs, logFile{filepath.Join(path, e.Name()), info.ModTime()})
		}
	}
	return logs, err
}

func readTail(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	text, err := io.ReadAll(io.NewSectionReader(f, max(info.Size()-logBytesMax-1, 0), logBytesMax+1))
	return tail(text), err
}

// tail keeps whole lines, because redact would not recognize the second half of a token.
func tail(text []byte) []byte {
	if len(text) > logBytesMax {
		_, text, _ = bytes.Cut(text[len(text)-logBytesMax-1:], []byte("\n"))
	}
	return text
}

// AddJournal adds the latest messages of the systemd units of dfs, if this machine has a journal.
func (a *Archive) AddJournal(ctx context.Context) {
	program, err := exec.LookPath("journalctl")
	if err != nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, journalWait)
	defer cancel()
	text, err := exec.CommandContext(ctx, program, "--no-pager", "--output=short-iso-precise", "--lines=5000",
		"--unit=dfs.service", "--unit=dfs-mount@*.service", "--unit=dfs-share@*.service").CombinedOutput()
	if err != nil {
		err = fmt.Errorf("journalctl: %w: %.200s", err, bytes.TrimSpace(text))
	}
	a.Add("logs/journal.log", tail(text), err)
}
