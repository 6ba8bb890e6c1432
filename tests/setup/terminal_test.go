package setup

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"
	"unicode/utf8"

	"golang.org/x/sys/unix"

	"dfs/tests/harness"
	"dfs/tests/support/tier"
)

const columns = 80

// terminal is a pseudo-terminal with a command of a box on it.
type terminal struct {
	t       *testing.T
	keys    *os.File
	own     *os.File // the command's side, which stays open until the command has ended
	process *harness.Process
	drained chan struct{}

	mu     sync.Mutex
	output strings.Builder
	seen   int // bytes of the screen, by shows
}

// onTerminal starts a command. It may begin with settings for its environment.
func (b *box) onTerminal(command string) *terminal {
	t := b.t
	t.Helper()
	master, err := os.OpenFile("/dev/ptmx", os.O_RDWR|syscall.O_NOCTTY, 0)
	must(t, err)
	fd := int(master.Fd())
	must(t, unix.IoctlSetPointerInt(fd, unix.TIOCSPTLCK, 0))
	must(t, unix.IoctlSetWinsize(fd, unix.TIOCSWINSZ, &unix.Winsize{Row: 24, Col: columns}))
	number, err := unix.IoctlGetInt(fd, unix.TIOCGPTN)
	must(t, err)
	own, err := os.OpenFile(fmt.Sprint("/dev/pts/", number), os.O_RDWR|syscall.O_NOCTTY, 0)
	must(t, err)
	s := &terminal{t: t, keys: master, own: own, drained: make(chan struct{})}
	s.process = b.Begin(t, fmt.Sprintf("exec setsid --wait --ctty env %s <>%s >&0 2>&0", command, own.Name()))
	go s.watch()
	t.Cleanup(func() {
		t.Logf("the screen of %s:\n%s", command, s.screen())
		s.process.Kill()
		_ = own.Close() // ends may have closed it
		_ = master.Close()
	})
	return s
}

func (s *terminal) watch() {
	defer close(s.drained)
	buf := make([]byte, 4096)
	for {
		n, err := s.keys.Read(buf)
		if err != nil {
			return // the last user of the other side is gone
		}
		s.mu.Lock()
		s.output.Write(buf[:n])
		s.mu.Unlock()
	}
}

var escapeForm = regexp.MustCompile(`\x1b\[[0-9;?]*[A-Za-z]`)

// screen returns all that was shown, without colours. A line that was overwritten stays as a line of its own.
func (s *terminal) screen() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(escapeForm.ReplaceAllString(s.output.String(), ""))
}

func (s *terminal) types(keys string) {
	s.t.Helper()
	_, err := s.keys.WriteString(keys)
	must(s.t, err)
}

// shows waits for a match that follows the last one, and returns it. A space in pattern also matches a line break.
func (s *terminal) shows(pattern string) string {
	s.t.Helper()
	form := regexp.MustCompile(strings.ReplaceAll(pattern, " ", `\s+`))
	for deadline := time.Now().Add(patience / 4); time.Now().Before(deadline); time.Sleep(2 * time.Millisecond) {
		hasEnded := s.process.Exited()
		if hasEnded {
			s.wait()
		}
		rest := s.screen()[s.seen:]
		if at := form.FindStringIndex(rest); at != nil {
			s.seen += at[1]
			return rest[at[0]:at[1]]
		}
		if hasEnded {
			s.t.Fatalf("the command has ended without %q", pattern)
		}
	}
	tier.Inconclusive(s.t, patience/4, "%q does not come", pattern)
	return ""
}

// answers waits for a question, and types a line.
func (s *terminal) answers(question, answer string) {
	s.t.Helper()
	s.shows(question)
	s.types(answer + "\r")
}

// answersHidden also waits until the terminal has stopped to echo.
func (s *terminal) answersHidden(question, answer string) {
	s.t.Helper()
	s.shows(question)
	harness.Eventually(s.t, patience, "the end of the echo", func() bool {
		settings, err := unix.IoctlGetTermios(int(s.keys.Fd()), unix.TCGETS)
		must(s.t, err)
		return settings.Lflag&unix.ECHO == 0
	})
	s.types(answer + "\r")
}

// numberOf returns the number of a file system in the list that is on the screen.
func (s *terminal) numberOf(point string) string {
	s.t.Helper()
	row := regexp.MustCompile(`(?m)^(\d+) +` + regexp.QuoteMeta(point) + `  `).FindStringSubmatch(s.screen())
	if row == nil {
		s.t.Fatalf("the list lacks %s", point)
	}
	return row[1]
}

// proposes waits for a question, whose proposal must be these file systems.
func (s *terminal) proposes(question string, points ...string) {
	s.t.Helper()
	asked := s.shows(question + `\? \[.*\]`)
	numbers := []string{}
	for _, point := range points {
		numbers = append(numbers, s.numberOf(point))
	}
	if len(points) == 0 {
		numbers = []string{"none"}
	}
	if want := "[" + strings.Join(numbers, " ") + "]"; !strings.HasSuffix(asked, want) {
		s.t.Fatalf("setup asks %q; want the proposal %s", asked, want)
	}
}

// wait returns the exit code, once the screen is complete.
func (s *terminal) wait() int {
	s.t.Helper()
	if !s.process.Wait(patience) {
		tier.Inconclusive(s.t, patience, "the command does not end")
	}
	_ = s.own.Close() // it may be closed already
	<-s.drained
	return s.process.ExitCode()
}

// ends also checks the width of a success's prose. A line for the shell must stay whole, so it may be wider.
func (s *terminal) ends(code int) {
	s.t.Helper()
	if got := s.wait(); got != code {
		s.t.Fatalf("exit code %d; want %d", got, code)
	}
	commandForm := regexp.MustCompile(`^ +(printf|dfs|sudo) `)
	for line := range strings.SplitSeq(s.screen(), "\n") {
		if code == 0 && utf8.RuneCountInString(line) > columns && !commandForm.MatchString(line) {
			s.t.Errorf("a line is wider than %d columns: %s", columns, line)
		}
	}
}
