package setup

import (
	"path/filepath"
	"testing"

	"dfs/internal/base/errors"
	"dfs/internal/client/config"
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

func TestAPoolDiskInMemoryNeedsItsFlag(t *testing.T) {
	opt := newOptions(t)
	opt.Disks = []string{smalldisk.New(t, "300m")}
	_, _, err := Init(t.Context(), opt)
	expect.Error(t, err, errors.KindInvalid, TmpfsFlag)
	opt.AllowTmpfs = true
	mustInit(t, opt)

	blank := smalldisk.New(t, "300m")
	own := &config.Target{Config: expect.Value(config.Load(opt.ConfigDir))}
	for _, target := range []*config.Target{own, {Addrs: []string{"127.0.0.1:1"}}} {
		for _, dir := range []string{blank, blank + "/.dfs-pool"} {
			_, err = AddPoolDisk(t.Context(), nil, target, NewDisk{Dir: dir})
			expect.Error(t, err, errors.KindInvalid, TmpfsFlag)
		}
	}
	expect.Names(t, blank)
}
