package layout

import (
	"reflect"
	"syscall"
	"testing"

	"dfs/internal/base/errors"
)

func mappedInode() *Inode {
	return &Inode{Ino: 0x1234, Mode: syscall.S_IFREG | 0o644, Nlink: 1, Flags: FlagMapped | FlagKeep, Size: 1 << 26,
		Blocks: 0x4002, Pooled: 0x3ff0, MapPages: 2}
}

func TestMappedInode(t *testing.T) {
	want := mappedInode()
	golden(t, "inode-mapped.golden", want.Encode())
	if got, err := DecodeInode(want.Ino, want.Encode()); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("decoded %+v: %v", got, err)
	}
	for name, damage := range map[string]func(*Inode){
		"no flag":        func(in *Inode) { in.Flags = 0 },
		"no pages":       func(in *Inode) { in.MapPages = 0 },
		"no map":         func(in *Inode) { in.Flags, in.MapPages = 0, 0 },
		"too few blocks": func(in *Inode) { in.Blocks = in.Pooled },
		"inline":         func(in *Inode) { in.Flags, in.Size = FlagMapped|FlagInline, 0 },
		"a pipe":         func(in *Inode) { in.Mode = syscall.S_IFIFO },
	} {
		in := mappedInode()
		damage(in)
		if _, err := DecodeInode(in.Ino, in.Encode()); !errors.Is(err, errors.KindCorrupt) {
			t.Errorf("%s: %v", name, err)
		}
	}
}
