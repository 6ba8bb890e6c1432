package overtaken

import (
	"fmt"
	"os/exec"
	"testing"

	"dfs/fs/internal/rescue"
	"dfs/fs/layout"
	"dfs/internal/base/lineage"
	"dfs/internal/testing/expect"
)

// write has p write the first bytes of the file number n, which has that size before.
func write(g *Guard, p *lineage.Process, n int, size uint64) {
	d := new(Descriptor)
	d.Init(g, 1)
	defer d.Close()
	old, written := &layout.Inode{Ino: uint64(n), Size: size}, &layout.Inode{Ino: uint64(n), Size: 1}
	name := rescue.Entry{Dir: 1, Name: fmt.Sprint(n)}
	g.Note(Operation{By: p, Through: d, Changes: []Change{{Old: old, New: written, Modifies: true, Name: name}}})
}

func TestALongCopyDisplacesOnlyItsOwnOldFiles(t *testing.T) {
	g := New(func(Refusal) {})
	service, copier := lineage.Hidden(1), lineage.Hidden(2)
	write(g, service, 0, 1)
	for n := range 5 * filesMax {
		write(g, copier, n+2, 0)
		if n%1000 == 0 {
			write(g, copier, 1, 1)
		}
		if len(g.files) > 3*filesMax {
			t.Fatalf("%d files are remembered", len(g.files))
		}
	}
	g.SessionEnded(nil)
	if suspects := g.Suspects(); len(suspects) != 2 {
		t.Errorf("the files that are updated in place: %v", suspects)
	}
}

func TestEndedProgramsAreForgotten(t *testing.T) {
	cmd := exec.Command("true")
	expect.NoError(t, cmd.Run())
	p := &lineage.Process{ID: lineage.ID{PID: uint32(cmd.Process.Pid)}}
	p.Program = p
	g := New(func(Refusal) {})
	write(g, p, 1, 1)
	g.SessionEnded(nil)
	if len(g.files)+len(g.programs) > 0 {
		t.Errorf("%d files and %d programs are remembered", len(g.files), len(g.programs))
	}
}

func TestAnUnreadableFileCountsAsChanged(t *testing.T) {
	var logged []Refusal
	g := New(func(r Refusal) { logged = append(logged, r) })
	write(g, lineage.Hidden(1), 1, 1)
	g.SessionEnded(nil)
	for name := range g.Suspects() {
		g.Observe(name, nil)
	}
	if len(logged) != 1 || len(g.Refusals()) != 1 || len(g.Suspects()) != 0 {
		t.Errorf("logged %v, refused %v, suspects %v", logged, g.Refusals(), g.Suspects())
	}
}
