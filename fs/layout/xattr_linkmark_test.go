package layout

import (
	"slices"
	"testing"
)

// Listings, snapshot diffs, restores and extractions all go by these names.
func TestTheNamesOfAttributesLeaveOutTheLinkMark(t *testing.T) {
	in := Inode{xattrBytes: slices.Concat(makeXattr(XattrLinkMark, []byte("mark"), -1), makeXattr("user.a", nil, -1))}
	if names := in.XattrNames(); !slices.Equal(names, []string{"user.a"}) {
		t.Errorf("the names are %q", names)
	}
}
