package newest

import (
	"path/filepath"
	"testing"

	"dfs/internal/base/errors"
	"dfs/tests/support/expect"
	"dfs/tests/support/golden"
)

func TestChoose(t *testing.T) {
	standby := Version{Timeline: 5, Record: 100, Index: 110, IsResumed: true}
	for name, c := range map[string]struct {
		store        Version
		takesStandby bool
	}{
		"the same":                        {store: standby},
		"ahead by a quiet entry":          {store: Version{Timeline: 5, Record: 100, Index: 111, IsResumed: true}},
		"without the last settings":       {store: Version{Timeline: 5, Record: 100, Index: 105, IsResumed: true}, takesStandby: true},
		"rolled back, and restarted":      {store: Version{Timeline: 5, Record: 90, Index: 120, IsResumed: true}, takesStandby: true},
		"rolled back before a recovery":   {store: Version{Timeline: 4, Record: 200, Index: 210, IsResumed: true}, takesStandby: true},
		"rolled back, and marked":         {store: Version{Timeline: 9, Record: 90, Index: 120, IsOld: true}, takesStandby: true},
		"marked, with the same files":     {store: Version{Timeline: 9, Record: 100, Index: 120, IsOld: true}, takesStandby: true},
		"marked, beside an older standby": {store: Version{Timeline: 9, Record: 101, Index: 120, IsOld: true}},
		"cut":                             {store: Version{Timeline: 9, Record: 90, Index: 120}, takesStandby: true},
		"adopted from that standby":       {store: Version{Timeline: 9, Record: 100, Index: 120}},
		"accepted by its owner":           {store: Version{Timeline: 9, Record: 90, Index: 95, IsResumed: true}},
	} {
		if position, _ := Choose([]Version{c.store, standby}, nil); (position == 1) != c.takesStandby {
			t.Errorf("a store that is %s: got position %d", name, position)
		}
		if position, _ := Choose([]Version{standby, c.store}, nil); (position == 0) != c.takesStandby && c.store != standby {
			t.Errorf("a store that is %s, in the second place: got position %d", name, position)
		}
	}
}

func TestAnyMinimumOutdatesAStandby(t *testing.T) {
	standby := Version{Timeline: 5, Record: 100}
	for minimum, want := range map[Minimum]bool{
		{Timeline: 5, Record: 100}: false,
		{Timeline: 5, Record: 101}: true,
		{Timeline: 4, Record: 900}: false,
		{Timeline: 6, Record: 1}:   true,
	} {
		if _, got := Choose([]Version{standby}, []Minimum{{}, minimum, {}}); got != want {
			t.Errorf("%+v: got %t", minimum, got)
		}
	}
}

func TestGoldenMinimum(t *testing.T) {
	dir, minimum := t.TempDir(), Minimum{Timeline: 1_800_000_000, Record: 101}
	if got := expect.Value(ReadMinimum(dir)); got != (Minimum{}) {
		t.Errorf("a disk without a minimum has %+v", got)
	}
	expect.NoError(t, minimum.Write(dir))
	path := filepath.Join(dir, minimumName)
	golden.Check(t, "minimum-v1.hex", []byte(expect.ReadFile(t, path)))
	if got := expect.Value(ReadMinimum(dir)); got != minimum {
		t.Errorf("read back %+v", got)
	}
	expect.WriteFile(t, path, "{")
	_, err := ReadMinimum(dir)
	expect.Error(t, err, errors.KindCorrupt, path)
}
