package fs

import (
	"syscall"
	"testing"
)

// TestSetIDIsTold: the kernel keeps no mode with a set-id bit that a change of the content has cleared.
func TestSetIDIsTold(t *testing.T) {
	d := &dropped{attrs: map[Ino]bool{}, data: map[Ino]bool{}, names: map[Ino]bool{}}
	m := newWorld(t, 1<<20).mount(Options{Invalidator: d})
	user := &Caller{UID: 7, Kernel: true, KillPriv: true}
	for what, change := range map[string]func(ino Ino, h Handle) error{
		"write": func(_ Ino, h Handle) error {
			_, err := m.Write(ctx, h, []byte("x"), 0, WriteOptions{KillPriv: true})
			return err
		},
		"fallocate": func(_ Ino, h Handle) error { return m.Allocate(ctx, nil, h, 0, 100, 0) },
		"open": func(ino Ino, _ Handle) error {
			_, _, err := m.Open(ctx, user, ino, syscall.O_WRONLY|syscall.O_TRUNC)
			return err
		},
	} {
		e, h, _, err := m.Create(ctx, user, RootIno, what, 0o4755, syscall.O_RDWR)
		m.must(err)
		ino := e.Attr.Ino
		m.write(h, "content", 0)
		if d.attrs[ino] || m.attr(ino).Mode&syscall.S_ISUID == 0 {
			t.Errorf("%s: too early", what)
		}
		m.must(change(ino, h))
		if !d.attrs[ino] || m.attr(ino).Mode&syscall.S_ISUID != 0 {
			t.Errorf("%s: the kernel is told: %v, mode %o", what, d.attrs[ino], m.attr(ino).Mode)
		}
	}
}
