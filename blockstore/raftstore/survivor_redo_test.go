package raftstore

import (
	"maps"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"dfs/blockstore/cutplan"
	"dfs/blockstore/device"
	"dfs/blockstore/raftstore/internal/replsync"
	"dfs/internal/base/errors"
	"dfs/internal/base/hostfile/overlay"
	"dfs/wal"
)

func changeTimesBelow(t testing.TB, dir string) map[string]syscall.Timespec {
	times := map[string]syscall.Timespec{}
	must(t, filepath.Walk(dir, func(path string, info os.FileInfo, err error) error {
		if err == nil {
			times[path] = info.Sys().(*syscall.Stat_t).Ctim
		}
		return err
	}))
	return times
}

// redo returns the tag in block 0 of vdisk 1 after a redo into an overlay. It checks that node a's files stay the same.
func (s stopped) redo(scratchDir string) (tag byte, _ cutplan.Summary, _ error) {
	before := changeTimesBelow(s.t, s.dirOf("a"))
	defer func() {
		if !maps.Equal(before, changeTimesBelow(s.t, s.dirOf("a"))) {
			s.t.Error("the redo has changed the data directory")
		}
	}()
	changes, err := overlay.New(s.path("blocks"), scratchDir)
	must(s.t, err)
	defer func() { must(s.t, changes.Close()) }()
	dev, _, err := device.Options{Logger: s.logger()}.OpenOverlay(changes)
	must(s.t, err)
	defer func() { must(s.t, dev.Close()) }()
	state, summary, err := (&Options{Dir: s.dirOf("a"), Device: dev, Logger: s.logger()}).Stopped().Redo(s.t.Context())
	if err != nil {
		return 0, summary, err
	}
	block := make([]byte, wal.BlockSize)
	bad, err := dev.Read(wal.Span{VDisk: 1, Count: 1}, block, []byte{0})
	if len(bad) > 0 || state.Applied() > summary.Kept.Index {
		s.t.Errorf("bad blocks: %v; the state is at %d: %+v", bad, state.Applied(), summary)
	}
	return block[0], summary, err
}

func TestRedoOnlyReads(t *testing.T) {
	for name, kind := range map[string]LogKind{"seglog": LogSeg, "boltdb": LogBolt} {
		inVirtualTime(t, name, func(t *testing.T) {
			lone := newCluster(t, "a")
			lone.kind = kind
			s := newStopped(lone)
			tag, summary, err := s.redo(t.TempDir())
			if err != nil || tag != 'c' || summary.Obstacle != nil || summary.Node != "a" || summary.Checkpoint >= s.last {
				t.Errorf("tag %q, %+v, %v", tag, summary, err)
			}

			s.rewriteLastWrite(flipRecord)
			must(t, os.Remove(s.path("node.json")))
			tag, summary, err = s.redo(t.TempDir())
			if err != nil || tag != 'b' || summary.Obstacle == nil || summary.Newest.Index != s.last {
				t.Errorf("with a damaged entry: tag %q, %+v, %v", tag, summary, err)
			}
		})
	}
}

func TestRedoRefusesAnUnfinishedCopy(t *testing.T) {
	virtually(t, func(t *testing.T) {
		s := newStopped(newCluster(t, "a"))
		mark, err := replsync.EncodeMark(&replsync.Mark{Copying: true})
		must(t, err)
		must(t, os.WriteFile(s.path(replsync.MarkFile), mark, 0o600))
		_, _, err = s.redo(t.TempDir())
		checkRefusals(t, []refusal{{"a redo", err, errors.KindCorrupt, "was copying"}})
	})
}
