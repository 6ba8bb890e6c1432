package accounts

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"unicode/utf16"

	"golang.org/x/crypto/ssh"
	"golang.org/x/sys/unix"

	"dfs/internal/auth/account"
	"dfs/tests/harness"
)

// logsIn checks a password in each protocol.
func (s *site) logsIn(t *testing.T, name, password string) {
	t.Helper()
	u := harness.User{Name: name, Password: password}
	s.dav(t, u).want(t, 200, "GET /?list", "")
	s.browser(t, u)
	s.sftp(t, u)
}

// asPowerShell returns text in UTF-16 with a byte order mark.
func asPowerShell(text string) string {
	data := []byte{0xff, 0xfe}
	for _, unit := range utf16.Encode([]rune(text)) {
		data = append(data, byte(unit), byte(unit>>8))
	}
	return string(data)
}

func (s *site) testPasswords(t *testing.T) {
	const composed, decomposed, latin1 = "Grüße für alle", "Gru\u0308ße fu\u0308r alle", "Gr\xfc\xdfe f\xfcr alle"
	spaced := s.secret(" two  words: a+b&c%20 ")
	long := s.secret(strings.Repeat("0123456789", 102))
	spellings := []string{s.secret(composed), s.secret(decomposed), s.secret(latin1)}
	for i, c := range []struct {
		input string
		right []string
		wrong string
	}{
		{input: spaced + "\n", right: []string{spaced}, wrong: strings.TrimSpace(spaced)},
		{input: long, right: []string{long}, wrong: long[:72]},
		{input: s.secret("пароль 密码 🔑"), right: []string{"пароль 密码 🔑"}},
		{input: "\ufeff" + composed + "\r\n", right: spellings},
		{input: decomposed + "\n\n", right: spellings[:1]},
		{input: latin1 + "\r\n", right: spellings[:1]},
		{input: asPowerShell(composed + "\r\n"), right: spellings[:1]},
	} {
		name := fmt.Sprint("password", i)
		out := s.Pipe(t, c.input, "user", "add", name, "--password-stdin")
		equal(t, strings.Contains(out, "ends with a space"), strings.HasSuffix(c.right[0], " "))
		for _, password := range c.right {
			s.logsIn(t, name, password)
		}
		if c.wrong != "" {
			s.dav(t, harness.User{Name: name, Password: c.wrong}).want(t, 401, "GET /?list", "")
		}
	}
	for input, want := range map[string]string{"": "at least 8", "\n": "at least 8", "ééééééé\n": "at least 8",
		"first line\nsecond line\n": "line break", "with a\ttab": "tab", long + "12345": "1024 bytes",
		strings.Repeat(long, 1000): "1024 bytes"} {
		s.refused(t, want, input, "user", "passwd", "anna", "--password-stdin")
	}
	s.logsIn(t, "anna", s.anna.Password)
	t.Run("terminal", s.testTypedPasswords)
}

// terminal is a command on a pseudo-terminal.
type terminal struct {
	*exec.Cmd
	keys   *os.File
	screen string // what has been read so far
	seen   int
}

func (s *site) startTerminal(t *testing.T, args ...string) *terminal {
	keys, err := os.OpenFile("/dev/ptmx", os.O_RDWR|syscall.O_NOCTTY, 0)
	must(t, err)
	t.Cleanup(func() { _ = keys.Close() })
	must(t, unix.IoctlSetPointerInt(int(keys.Fd()), unix.TIOCSPTLCK, 0))
	n, err := unix.IoctlGetInt(int(keys.Fd()), unix.TIOCGPTN)
	must(t, err)
	tty, err := os.OpenFile(fmt.Sprint("/dev/pts/", n), os.O_RDWR|syscall.O_NOCTTY, 0)
	must(t, err)
	defer tty.Close()
	cmd := exec.CommandContext(t.Context(), harness.Binary(t), append(args, "--config", s.Config)...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = tty, tty, tty
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
	must(t, cmd.Start())
	return &terminal{Cmd: cmd, keys: keys}
}

// shows waits for further text on the screen.
func (c *terminal) shows(t *testing.T, text string) {
	t.Helper()
	harness.Eventually(t, patience, text, func() bool {
		if at := strings.Index(c.screen[c.seen:], text); at >= 0 {
			c.seen += at + len(text)
			return true
		}
		if ready, _ := unix.Poll([]unix.PollFd{{Fd: int32(c.keys.Fd()), Events: unix.POLLIN}}, 0); ready > 0 {
			var buffer [4096]byte
			n, err := c.keys.Read(buffer[:])
			if err != nil {
				t.Fatalf("the command has ended without %q:\n%s", text, c.screen)
			}
			c.screen += string(buffer[:n])
		}
		return false
	})
}

func (c *terminal) echoes(t *testing.T) bool {
	state, err := unix.IoctlGetTermios(int(c.keys.Fd()), unix.TCGETS)
	must(t, err)
	return state.Lflag&unix.ECHO != 0
}

func (c *terminal) answer(t *testing.T, prompt, keys string) {
	t.Helper()
	c.shows(t, prompt)
	harness.Eventually(t, patience, "the end of the echo", func() bool { return !c.echoes(t) })
	_, err := c.keys.WriteString(keys)
	must(t, err)
}

func (s *site) testTypedPasswords(t *testing.T) {
	const prompt, again = "New password for typist: ", "The same again: "
	password := s.secret("typed with spaces and ü")
	add := s.startTerminal(t, "user", "add", "typist")
	add.answer(t, prompt, "tiny\r")
	add.shows(t, "at least 8 characters")
	add.answer(t, prompt, password+"\r")
	add.answer(t, again, password+"s\r")
	add.shows(t, "the passwords differ")
	add.answer(t, prompt, password+"x\x7f\r")
	add.answer(t, again, password+"\r")
	add.shows(t, "added typist")
	must(t, add.Wait())
	lacks(t, add.screen, "typed")

	change := s.startTerminal(t, "user", "passwd", "typist")
	change.answer(t, prompt, "another password\r")
	change.answer(t, again, "another\x03")
	if err := change.Wait(); err == nil || !change.echoes(t) {
		t.Errorf("after Ctrl-C: %v, and the echo is %t", err, change.echoes(t))
	}
	s.logsIn(t, "typist", password)
}

func (s *site) testKeys(t *testing.T) {
	key, rsa := newKey(t, "ed25519", "jörg@my laptop"), newKey(t, "rsa", "")
	line := strings.TrimSpace(read(t, key+".pub"))
	kind, data := strings.Fields(line)[0], strings.Fields(line)[1]
	fingerprint := ssh.FingerprintSHA256(signerOf(t, key).PublicKey())
	s.Do(t, "user", "add", "keyed", "--key", rsa+".pub")
	has(t, s.openSSH(t, "Keyed", rsa, "pwd"), "directory: /keyed\n")
	s.dav(t, harness.User{Name: "keyed"}).want(t, 401, "GET /?list", "")
	for _, pasted := range []string{line, "\ufeff" + line + "\r\n", "\n  " + line + " \n\n", asPowerShell(line + "\r\n"),
		"# mine\n" + kind + "\t" + data, kind + "\u00a0" + data, "restrict " + line, line + "\n" + line, line + " \x1b[2J"} {
		listed := s.Pipe(t, pasted, "user", "key", "add", "keyed", "-")
		equal(t, strings.Count(listed, fingerprint), 1)
		lacks(t, listed, "\x1b")
		lacks(t, s.Pipe(t, "", "user", "key", "rm", "keyed", fingerprint), fingerprint)
	}

	before := s.state(t)
	private := read(t, key)
	s.secret(strings.Split(private, "\n")[4])
	for pasted, want := range map[string]string{"": "no entry", private: "private key", data: "not a public key",
		kind + " " + data[:30] + "\n" + data[30:]: "on one line", line + "\nnonsense": "line 2",
		`from="127.0.0.1" ` + line: "cannot enforce", run(t, "ssh-keygen", "-e", "-f", key): "ssh-keygen -i"} {
		s.refused(t, want, pasted, "user", "key", "add", "keyed", "-")
		s.refused(t, want, pasted, "user", "add", "keyless", "--key", "-")
	}
	s.refused(t, "no such file", "", "user", "key", "add", "keyed", key+".missing")
	s.refused(t, "has no key", "", "user", "key", "rm", "keyed", fingerprint)
	equal(t, s.state(t), before)

	has(t, s.Pipe(t, "", "user", "key", "add", "keyed", line), "jörg@my laptop")
	has(t, s.openSSH(t, "keyed", key, "ls /"), account.Shared)
	if _, err := dialSSH(t, s.share, "ben", ssh.PublicKeys(signerOf(t, key))); err == nil {
		t.Error("one account's key logs in to another")
	}
}
