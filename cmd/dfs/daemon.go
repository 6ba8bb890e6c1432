package main

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"

	"dfs/fileserver/mounting"
	"dfs/internal/base/errors"
	"dfs/internal/base/escape"
	"dfs/internal/base/loglimit"
)

// A command that goes to the background starts itself again with
// readyVariable set to the number of a pipe's descriptor, and waits there for one line: "ready" and
// text to show, or "failed", the exit code and the error. Lines that begin with warningPrefix may come first.
const readyVariable = "DFS_READY_FD"

const warningPrefix = "dfs: warning: "

// background starts `dfs args…` as a daemon (output appended to logFile; see detach for its session) and
// waits until it says that it is ready, showing what it says.
func background(ctx context.Context, args []string, logFile string, out io.Writer) error {
	log, err := openLog(logFile)
	if err != nil {
		return err
	}
	defer log.Close()
	r, w, err := os.Pipe()
	if err != nil {
		return errors.New(errors.KindIO, "making a pipe: %w", err)
	}
	defer r.Close()
	self, err := os.Executable()
	if err != nil {
		return errors.New(errors.KindIO, "finding this program: %w", err)
	}
	cmd := exec.Command(self, args...)
	cmd.Args[0] = os.Args[0] // mount.dfs stays what it is
	cmd.Stdout, cmd.Stderr = log, log
	cmd.ExtraFiles = []*os.File{w}
	cmd.Env = append(os.Environ(), readyVariable+"=3")
	err = cmd.Start()
	_ = w.Close()
	if err != nil {
		return errors.New(errors.KindIO, "starting %s: %w", self, err)
	}
	stop := context.AfterFunc(ctx, func() { _ = r.Close() })
	defer stop()
	word, text := readReadiness(r)
	if ctx.Err() != nil {
		_ = cmd.Process.Signal(syscall.SIGTERM)
		return errors.New(errors.KindInterrupted, "interrupted while starting; the log is %s", logFile)
	}
	switch word {
	case "ready":
		_, err := io.WriteString(out, escape.Text(text))
		return err
	case "failed":
		code, text, _ := strings.Cut(text, "\n")
		failed := &childError{code: exitFailed, text: strings.TrimSpace(text)}
		if n, err := strconv.Atoi(code); err == nil {
			failed.code = n
		}
		return failed
	}
	_ = cmd.Wait()
	return errors.New(errors.KindIO, "the background process ended before it was ready (%s); see its log: %s", cmd.ProcessState, logFile)
}

// readReadiness shows the daemon's warnings as they arrive, and returns the next line and the text after it.
func readReadiness(pipe io.Reader) (word, text string) {
	lines := bufio.NewReader(pipe)
	for {
		line, _ := lines.ReadString('\n') // a daemon that has died leaves no known word
		line = strings.TrimSuffix(line, "\n")
		if !strings.HasPrefix(line, warningPrefix) {
			rest, _ := io.ReadAll(lines)
			return line, string(rest)
		}
		fmt.Fprintln(os.Stderr, escape.Text(line))
	}
}

// openLog opens a log for appending. A log names users' files, so only its owner may read it. An existing file outside
// the default directory keeps the mode that the user has chosen.
func openLog(file string) (*os.File, error) {
	dir := filepath.Dir(file)
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, errors.New(errors.KindOf(err), "cannot make the log's directory (%w): name another file with --log", err)
	}
	log, err := os.OpenFile(file, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, errors.New(errors.KindOf(err), "cannot open the log (%w): name another file with --log", err)
	}
	if info, err := os.Lstat(file); err == nil && info.Mode() == 0o644 && dir == mounting.LogDir() {
		_ = log.Chmod(0o600) // an earlier version made the file; a failure must not prevent the mount
	}
	return log, nil
}

// childError is the error of a process in the background, with the exit code it stands for.
type childError struct {
	code int
	text string
}

func (e *childError) Error() string { return e.text }

// readiness reports to whoever started this process in the background.
type readiness struct{ pipe *os.File }

// newReadiness takes the pipe that the starter left, if there is one. A process in the background leaves the working directory, whose file system
// could not be unmounted else: paths must be absolute by now.
func newReadiness() *readiness {
	if os.Getenv(readyVariable) == "" {
		return &readiness{}
	}
	_ = os.Unsetenv(readyVariable)
	signal.Ignore(syscall.SIGHUP) // the end of a login sends it; children ignore it too
	syscall.CloseOnExec(3)
	_ = os.Chdir("/") // which is always there
	return &readiness{pipe: os.NewFile(3, "ready")}
}

// daemon tells whether somebody waits for this process to get ready.
func (r *readiness) daemon() bool { return r.pipe != nil }

// newLogger logs to standard error. In the background that is a file, which nobody else rotates.
func (r *readiness) newLogger(level, format string) (*slog.Logger, error) {
	direct, err := newLogger(level, format)
	if err != nil || !r.daemon() {
		return direct, err
	}
	return newLoggerTo(&loglimit.File{To: os.Stderr, Log: direct}, level, format)
}

// warn passes one line of warning on to the user. It must come before ready.
func (r *readiness) warn(text string) {
	if r.pipe != nil {
		_, _ = io.WriteString(r.pipe, warningPrefix+escape.Line(text)+"\n")
	}
}

// detach gives a background process a session of its own. A mount must not do that before it is mounted: while an
// automount is pending, autofs blocks every access to the mount point from outside the automounter's process group.
func (r *readiness) detach() {
	if r.daemon() {
		_, _ = syscall.Setsid() // fails only if this process has detached already
	}
}

// ready says that all is up; text is shown to the user.
func (r *readiness) ready(text string) {
	r.detach()
	r.say("ready\n" + text)
}

// failed passes err on (if not ready yet) and returns it.
func (r *readiness) failed(err error) error {
	if err != nil {
		r.say(fmt.Sprintf("failed\n%d\n%v", exitCode(err), err))
	}
	return err
}

func (r *readiness) say(s string) {
	if r.pipe == nil {
		return
	}
	_, _ = io.WriteString(r.pipe, s)
	_ = r.pipe.Close()
	r.pipe = nil
}

// newLogger logs to standard error at the level named (debug, info, warn, error), as text or json.
func newLogger(level, format string) (*slog.Logger, error) {
	return newLoggerTo(os.Stderr, level, format)
}

func newLoggerTo(out io.Writer, level, format string) (*slog.Logger, error) {
	var l slog.Level
	if err := l.UnmarshalText([]byte(level)); err != nil {
		return nil, usageError{fmt.Errorf("--log-level %q: want debug, info, warn or error", level)}
	}
	switch options := (&slog.HandlerOptions{Level: l}); format {
	case "text":
		return slog.New(loglimit.New(slog.NewTextHandler(out, options))), nil
	case "json":
		return slog.New(loglimit.New(slog.NewJSONHandler(escape.JSONWriter{To: out}, options))), nil
	}
	return nil, usageError{fmt.Errorf("--log-format %q: want text or json", format)}
}
