package raftstore

import (
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"dfs/blockstore/device"
	"dfs/blockstore/raftstore/internal/replsync"
	"dfs/internal/base/errors"
	"dfs/tests/support/expect"
)

func TestASmallFileThatHasGrownIsNamedAndNotRead(t *testing.T) {
	const grownBytes = 256 << 20
	for name, read := range map[string]func(dir string) error{
		"node.json": func(dir string) error {
			_, _, err := Identity(dir)
			return err
		},
		"catchup.json": func(dir string) error {
			_, err := replsync.LoadMark(dir)
			return err
		},
		"device.meta": func(dir string) error {
			_, err := device.Open(dir, device.Options{NodeID: "a", ClusterID: "1", Logger: slog.New(slog.DiscardHandler)})
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), name)
			expect.WriteFile(t, path, "")
			expect.NoError(t, os.Truncate(path, grownBytes))
			expect.Error(t, read(filepath.Dir(path)), errors.KindCorrupt, path+" is damaged: it is larger than")
		})
	}
}
