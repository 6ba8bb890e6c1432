package setup

import (
	"path/filepath"
	"testing"

	"dfs/internal/base/errors"
	"dfs/tests/support/expect"
	"dfs/tests/support/smalldisk"
)

func TestAStoreInMemoryNeedsItsFlag(t *testing.T) {
	opt := newOptions(t)
	opt.Data = filepath.Join(smalldisk.New(t, "1m"), "not", "yet", "there")
	_, _, err := Init(t.Context(), opt)
	expect.Error(t, err, errors.KindInvalid, TmpfsFlag)
	if exists(filepath.Dir(opt.Data)) {
		t.Error("the refusal has made a directory")
	}
	opt.AllowTmpfs = true
	mustInit(t, opt)
}
