package away

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"dfs/tests/support/expect"
)

// program is an interactive program that keeps its files open between commands.
type program struct {
	t      *testing.T
	cmd    *exec.Cmd
	input  io.WriteCloser
	output *os.File // standard output and standard error
	prompt string   // ends each reply
}

func startProgram(t *testing.T, prompt, name string, args ...string) *program {
	t.Helper()
	output, writeEnd, err := os.Pipe()
	must(t, err)
	p := &program{t: t, cmd: exec.Command(name, args...), output: output, prompt: prompt}
	p.cmd.Stdout, p.cmd.Stderr = writeEnd, writeEnd
	p.input, err = p.cmd.StdinPipe()
	must(t, err)
	must(t, p.cmd.Start())
	must(t, writeEnd.Close())
	t.Cleanup(func() {
		_ = p.cmd.Process.Kill() // it may have quit
		_ = p.cmd.Wait()
		must(t, output.Close())
	})
	return p
}

// reply returns the output up to the next prompt.
func (p *program) reply() string {
	p.t.Helper()
	must(p.t, p.output.SetReadDeadline(time.Now().Add(patience)))
	var text []byte
	for buffer := make([]byte, 4096); !bytes.HasSuffix(text, []byte(p.prompt)); {
		n, err := p.output.Read(buffer)
		text = append(text, buffer[:n]...)
		if err == io.EOF {
			p.t.Fatalf("%v has ended (%v) after %q", p.cmd, p.cmd.Wait(), text)
		}
		must(p.t, err)
	}
	return strings.TrimSuffix(string(text), p.prompt)
}

func (p *program) ask(command string) string {
	p.t.Helper()
	_, err := fmt.Fprintln(p.input, command)
	must(p.t, err)
	return p.reply()
}

// quit expects the program to end without an error at the end of its input.
func (p *program) quit() {
	p.t.Helper()
	must(p.t, p.input.Close())
	must(p.t, p.cmd.Wait())
}

// run runs a program that must succeed, and returns both its outputs.
func run(t *testing.T, name string, args ...string) string {
	t.Helper()
	out, err := exec.Command(name, args...).CombinedOutput()
	if err != nil {
		t.Fatalf("%s %q: %v\n%s", name, args, err, out)
	}
	return string(out)
}

// database is one connection of SQLite in WAL mode. While it is idle, it holds file locks and maps the -shm file.
type database struct {
	*program
	rows int
}

func openDatabase(t *testing.T, path string) *database {
	d := &database{program: startProgram(t, "done\n", "sqlite3", path)}
	expect.Match(t, `^wal\n$`, d.query("PRAGMA journal_mode=WAL; PRAGMA synchronous=FULL; CREATE TABLE notes(body);"))
	return d
}

func (d *database) query(sql string) string {
	d.t.Helper()
	return d.ask(sql + "\n.print done")
}

// insert commits a row. That leaves the mapping of the -shm file dirty, because SQLite never syncs it.
func (d *database) insert() {
	d.t.Helper()
	d.rows++
	expect.Match(d.t, d.intact(), d.query("INSERT INTO notes VALUES(randomblob(10000));"+integrityCheck))
}

const integrityCheck = "PRAGMA integrity_check; SELECT count(*) FROM notes;"

// intact returns the pattern for the output of integrityCheck.
func (d *database) intact() string { return fmt.Sprintf(`\Aok\n%d\n\z`, d.rows) }

// closeAndCheck reads the database anew, at its path on another mount.
func (d *database) closeAndCheck(path string) {
	d.t.Helper()
	d.quit()
	expect.Match(d.t, d.intact(), run(d.t, "sqlite3", path, integrityCheck))
}

// image is a qcow2 disk image that qemu-io holds open and locked. Its n-th MiB begins with 64 KiB of the byte n.
type image struct {
	*program
	writes int
}

func openImage(t *testing.T, path string) *image {
	run(t, "qemu-img", "create", "-f", "qcow2", path, "64M")
	i := &image{program: startProgram(t, "qemu-io> ", "qemu-io", "--cache", "writethrough", path)}
	expect.Match(t, `\A\z`, i.reply())
	return i
}

func imageCommand(verb string, n int) string { return fmt.Sprintf("%s -P %d %[2]dM 64k", verb, n) }

func (i *image) tryWrite() string {
	i.t.Helper()
	return i.ask(imageCommand("write", i.writes+1))
}

func (i *image) write() {
	i.t.Helper()
	expect.Match(i.t, `\Awrote 65536/65536 bytes`, i.tryWrite())
	i.writes++
}

// check reads the image anew, at its path on another mount. It takes no lock.
func (i *image) check(path string) {
	i.t.Helper()
	run(i.t, "qemu-img", "check", "--force-share", path)
	args := []string{"--read-only", "--force-share", path}
	for n := 1; n <= i.writes; n++ {
		args = append(args, "-c", imageCommand("read", n))
	}
	run(i.t, "qemu-io", args...)
}

// lockImage has another qemu-io take the image's lock and release it, without a change to the image.
func lockImage(path string) (output string, err error) {
	out, err := exec.Command("qemu-io", "-c", "length", path).CombinedOutput()
	return string(out), err
}

func checkLocked(t *testing.T, path string) {
	t.Helper()
	out, _ := lockImage(path)
	expect.Contains(t, out, `Failed to get "write" lock`)
}
