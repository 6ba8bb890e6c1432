package rescue

import (
	"testing"

	"dfs/fs/layout"
)

func TestARestrictionSparesAnotherFileWithItsNumber(t *testing.T) {
	born, wide := layout.Time{Sec: 1}, Access{Mode: 0o644}
	lost := lostRestrictions([]accessStep{{AccessChange: &AccessChange{wide, Access{Mode: 0o600}}, gen: 1, btime: born}}, 0)[0]
	if _, isDue := lost.Redo(&layout.Inode{Btime: born}, wide); !isDue {
		t.Error("the file itself stays readable")
	}
	if _, isDue := lost.Redo(&layout.Inode{Btime: layout.Time{Sec: 2}}, wide); isDue {
		t.Error("another file is restricted")
	}
}
