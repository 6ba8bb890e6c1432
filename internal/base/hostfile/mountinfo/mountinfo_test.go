package mountinfo

import (
	"slices"
	"testing"
)

func TestParse(t *testing.T) {
	got := Parse(`40 22 0:50 / /a\040b\011c\134d rw shared:1 - fuse.dfs 10.0.0.1:7470 rw
41 22 7:3 / /mnt rw - fuseblk.dfs 10.0.0.1:7470 rw
` + "42 41 8:1 /etc /mnt/a\u00a0b ro,nosuid master:2 - ext4 /dev/sda1 rw\n")
	want := []Mount{
		{ID: "40", ParentID: "22", Device: 50, Root: "/", Point: "/a b\tc\\d", Type: TypePlain, Source: "10.0.0.1:7470",
			Propagated: true},
		{ID: "41", ParentID: "22", Device: 7340035, Root: "/", Point: "/mnt", Type: TypeBlock, Source: "10.0.0.1:7470"},
		{ID: "42", ParentID: "41", Device: 8388609, Root: "/etc", Point: "/mnt/a\u00a0b", Type: "ext4",
			Source: "/dev/sda1", ReadOnly: true, Propagated: true},
	}
	if !slices.Equal(got, want) {
		t.Errorf("%+v, want %+v", got, want)
	}
}
