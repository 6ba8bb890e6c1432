package overtaken

import (
	"fmt"
	"os/exec"
	"testing"

	"dfs/fs/internal/rescue"
	"dfs/fs/layout"
	"dfs/internal/base/lineage"
	"dfs/tests/support/expect"
)

// write has p write the first bytes of the file number n, which has that size before.
func write(tr *Tracker, p *lineage.Process, n int, size uint64) {
	d := new(Descriptor)
	d.Init(tr, 1, false)
	defer d.Close()
	old, written := &layout.Inode{Ino: uint64(n), Size: size}, &layout.Inode{Ino: uint64(n), Size: 1}
	name := rescue.Entry{Dir: 1, Name: fmt.Sprint(n)}
	tr.Note(Operation{Session: tr.Session(), By: p, Through: d, Changes: []Change{{Old: old, New: written, Modifies: true, Name: name}}})
}

func TestALongCopyDisplacesOnlyItsOwnOldFiles(t *testing.T) {
	tr := New(func(Refusal) {})
	service, copier := lineage.Hidden(1), lineage.Hidden(2)
	write(tr, service, 1, 1)
	for n := range 5 * filesMax {
		write(tr, copier, n+3, 0)
		if n%1000 == 0 {
			write(tr, copier, 2, 1)
		}
		if len(tr.inodes) > 3*filesMax {
			t.Fatalf("%d files are remembered", len(tr.inodes))
		}
	}
	tr.SessionEnded(nil)
	if suspects := tr.Suspects(); len(suspects) != 2 {
		t.Errorf("the files that are updated in place: %v", suspects)
	}
}

func TestEndedProgramsAreForgotten(t *testing.T) {
	cmd := exec.Command("true")
	expect.NoError(t, cmd.Run())
	p := &lineage.Process{PID: uint32(cmd.Process.Pid)}
	p.Program = p
	tr := New(func(Refusal) {})
	write(tr, p, 1, 1)
	tr.SessionEnded(nil)
	if len(tr.inodes)+len(tr.programs) > 0 {
		t.Errorf("%d files and %d programs are remembered", len(tr.inodes), len(tr.programs))
	}
}

func TestAnUnreadableFileCountsAsChanged(t *testing.T) {
	var logged []Refusal
	tr := New(func(r Refusal) { logged = append(logged, r) })
	write(tr, lineage.Hidden(1), 1, 1)
	tr.SessionEnded(nil)
	for name := range tr.Suspects() {
		tr.Judge(name, nil)
	}
	if len(logged) != 1 || len(tr.Refusals()) != 1 || len(tr.Suspects()) != 0 {
		t.Errorf("logged %v, refused %v, suspects %v", logged, tr.Refusals(), tr.Suspects())
	}
}

// The commit precedes the end of its session, and its note follows that end.
func TestALateNoteLeavesItsAuthorInDoubt(t *testing.T) {
	tr := New(func(Refusal) {})
	d := new(Descriptor)
	d.Init(tr, 1, false)
	before, undone := &layout.Inode{Ino: 1, Size: 1}, &layout.Inode{Ino: 1, Size: 1, Mtime: layout.Time{Sec: 1}, Ctime: layout.Time{Sec: 1}}
	name := rescue.Entry{Dir: 1, Name: "f"}
	op := Operation{By: lineage.Hidden(1), Through: d, Changes: []Change{{Old: before, New: undone, Modifies: true, Name: name}}}
	tr.SessionEnded(nil)
	tr.Note(op)
	tr.See(op.Session, name, undone)
	tr.Judge(name, before)
	if len(tr.Suspects()) != 1 || len(tr.Refusals()) != 0 {
		t.Errorf("suspects %v, refused %v", tr.Suspects(), tr.Refusals())
	}
}
