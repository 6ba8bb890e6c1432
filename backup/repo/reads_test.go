package repo_test

import (
	"testing"

	"dfs/backup/repo/format"
	"dfs/internal/base/errors"
	"dfs/tests/support/expect"
)

// counting returns a process that counts its reads of each object.
func (w *world) counting() (*world, map[string]int) {
	reads := map[string]int{}
	return w.hooked(func(method, name string, call func() error) error {
		if method == "Get" {
			reads[name]++
		}
		return call()
	}), reads
}

func TestVerifyReadsEachRootOnce(t *testing.T) {
	w := twoYears(t)
	w.verify(1)
	process, reads := w.counting()
	process.verify(0)
	for _, n := range expect.Value(w.repo.Inventory(ctx)).Names(format.KindRoot) {
		if count := reads[n.String()]; count != 1 {
			t.Errorf("%s was read %d times", n, count)
		}
	}
}

// Both the newest backup and the last sound one must be whole here.
func TestPruneReadsEachCopyOfTheIndexOnce(t *testing.T) {
	w := newWorld(t)
	for ino := range uint64(20) {
		w.write(10+ino, 0, 1)
	}
	w.backUpAs("ppu")
	w.verify(1)
	process, reads := w.counting()
	must(t, process.prune(1))
	w.wantNumbers("23")
	w.wantWhole(2)
	for _, name := range w.stored.Names("index/") {
		if reads[name] != 1 {
			t.Errorf("%s was read %d times", name, reads[name])
		}
	}
}

func TestPruneKeepsThePacksThatOnlyTheIndexNames(t *testing.T) {
	w := twoYears(t)
	name, root, faulty := w.backup().Root, w.newest(), w.newest()
	faulty.Packs = nil
	for i := range faulty.Parts {
		faulty.Parts[i].Uses = nil
	}
	must(t, w.repo.Put(ctx, format.Stored{Name: name, Twice: true}, faulty.Encode(name)))
	must(t, w.prune(1))
	w.wantNumbers("5")
	must(t, expect.Value(w.repo.Inventory(ctx)).CheckWhole(name, root))
}

func TestAnIndexThatDoesNotDecodeStopsAPrune(t *testing.T) {
	w := twoYears(t)
	s := w.newest().Parts[0].Stored()
	b := make([]byte, s.Size-format.SumLen)
	copy(b, format.Begin(nil))
	must(t, w.repo.Put(ctx, s, format.Seal(s.Name, b)))
	wantError(t, w.prune(1), errors.KindCorrupt, "invalid fields")
	w.wantNumbers("1234")
}
