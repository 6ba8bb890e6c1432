package chain

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"testing"

	"dfs/backup/repo/prune"
	"dfs/backup/repo/save"
	"dfs/fs"
	"dfs/internal/base/errors"
	"dfs/internal/vocab/leaveout"
	"dfs/tests/support/expect"
	"dfs/tests/support/tier"
)

// modelFile is what the random test knows of an inode.
type modelFile struct {
	ino        uint64
	data       []byte
	wasLeftOut bool // of the last backup
}

// border changes the files of a home, and keeps a model of them.
type border struct {
	*home
	random *rand.Rand
	names  map[string]*modelFile
	dirs   []string
	list   []string
	serial int
}

const trash = "/.Trash-1000"

var (
	borderLists = [][]string{{"/films"}, {"/films", "/cameras"}, {"/films/old"}, {"/cameras", "/films", "/films/old"}, nil}
	borderSizes = []int{9, 5000, leaveout.FileBytesMin - 1, leaveout.FileBytesMin, 300 << 10, 1100 << 10}
)

func oneOf[T any](r *rand.Rand, list []T) T { return list[r.IntN(len(list))] }

func (b *border) newName(dir string) string {
	b.serial++
	return fmt.Sprint(dir, "/n", b.serial)
}

func (b *border) write(p string, offset, size int) {
	data := random(byte(b.random.Uint32()), size)
	b.files.write(p, uint64(offset), data)
	if b.names[p] == nil {
		b.names[p] = &modelFile{ino: uint64(b.files.ino(p))}
	}
	f := b.names[p]
	f.data = resized(f.data, max(len(f.data), offset+size))
	copy(f.data[offset:], data)
}

func resized(data []byte, size int) []byte {
	copied := make([]byte, size)
	copy(copied, data)
	return copied
}

func (b *border) step() {
	fresh := b.newName(oneOf(b.random, b.dirs))
	choice := b.random.IntN(12)
	if len(b.names) < 4 || choice < 2 {
		b.write(fresh, 0, oneOf(b.random, borderSizes))
		return
	}
	p := oneOf(b.random, slices.Sorted(maps.Keys(b.names)))
	f := b.names[p]
	switch choice {
	case 2, 3, 4:
		b.files.rename(p, fresh)
		b.names[fresh] = f
		delete(b.names, p)
	case 5:
		b.files.link(p, fresh)
		b.names[fresh] = f
	case 6:
		b.files.unlink(p)
		delete(b.names, p)
	case 7:
		b.write(p, b.random.IntN(len(f.data)+20000), 1+b.random.IntN(9000))
	case 8:
		f.data = resized(f.data, oneOf(b.random, borderSizes))
		b.files.set(p, fs.SetAttr{Size: new(uint64(len(f.data)))})
	case 9:
		must(b.t, b.files.SetXattr(ctx, root, fs.Ino(f.ino), "user.large", random(byte(b.serial), 9000), 0))
	case 10:
		if b.disk.Pool() != nil {
			b.files.toPool(p, b.random.IntN(2) == 0)
		}
	case 11:
		b.moveDir()
	}
}

// moveDir moves the last directory, which changes none of its files.
func (b *border) moveDir() {
	last := len(b.dirs) - 1
	from, to := b.dirs[last], b.newName(oneOf(b.random, b.dirs[:last]))
	b.files.rename(from, to)
	b.dirs[last] = to
	for p, f := range maps.Clone(b.names) {
		if path.Dir(p) == from {
			delete(b.names, p)
			b.names[to+"/"+path.Base(p)] = f
		}
	}
}

// predict applies the rules to the model, for the next backup.
func (b *border) predict() tree {
	kept := map[*modelFile]bool{}
	for p, f := range b.names {
		listed := slices.ContainsFunc(b.list, func(dir string) bool { return strings.HasPrefix(p, dir+"/") })
		deleted := f.wasLeftOut && len(b.list) > 0 && strings.HasPrefix(p, trash+"/")
		kept[f] = kept[f] || len(f.data) < leaveout.FileBytesMin || !listed && !deleted
	}
	want := tree{}
	for p, f := range b.names {
		want[p] = nil
		if kept[f] {
			want[p] = f.data
		}
	}
	return want
}

func (b *border) stored(want tree) {
	for p, f := range b.names {
		f.wasLeftOut = want[p] == nil
	}
}

// run makes a backup. Before some, a run fails, perhaps with another list.
func (b *border) run() tree {
	if b.random.IntN(3) == 0 {
		want := b.predict()
		if err := b.failSave(b.random.IntN(8), b.list...); err == nil {
			b.stored(want)
		} else if !errors.Is(err, errors.KindNoSpace) {
			b.t.Fatal(err)
		}
	}
	if b.random.IntN(4) == 0 {
		b.list = oneOf(b.random, borderLists)
	}
	want := b.predict()
	_, err := b.trySave(save.Options{LeaveOut: b.list, LeaveNothingOut: len(b.list) == 0, Full: b.random.IntN(12) == 0})
	must(b.t, err)
	b.stored(want)
	for p, f := range b.names {
		if f.wasLeftOut && b.reads.inos[f.ino] {
			b.t.Fatalf("%s is left out, but the run has read it from the pool", p)
		}
	}
	return want
}

func TestFilesCrossTheBorderAtRandom(t *testing.T) {
	tier.Slow(t)
	first := 4 * tier.Seed(t)
	for seed := first; seed < first+4; seed++ {
		t.Run(fmt.Sprint("seed", seed), func(t *testing.T) {
			inBothLayouts(t, func(t *testing.T, w *world) { crossTheBorder(t, w, seed) })
		})
	}
}

func crossTheBorder(t *testing.T, w *world, seed uint64) {
	dirs := []string{"/films", "/films/old", "/cameras", "/photos", trash, "/films/moving"}
	b := &border{home: newHome(w, dirs...), random: rand.New(rand.NewPCG(seed, 1)), names: map[string]*modelFile{},
		dirs: dirs, list: borderLists[0]}
	wants := map[string]tree{} // by snapshot
	for round := range 12 {
		for range b.random.IntN(14) {
			b.step()
		}
		want := b.run()
		newest := b.newest()
		wants[newest.Header.Name] = want
		b.wantBackup(newest, want)
		if round%4 == 3 {
			b.wantRestore(oneOf(b.random, []*world{newWorld(t, roomy), pooledWorld(t, roomy)}), newest, want)
			expect.Value(prune.Run(ctx, b.repo, prune.Options{Keep: prune.Retention{Last: 3}}))
		}
	}
	for _, kept := range expect.Value(expect.Value(b.repo.Inventory(ctx)).Backups(ctx)) {
		must(t, kept.Err)
		b.wantBackup(expect.Value(b.repo.Root(ctx, kept.Name)), wants[kept.Header.Name])
	}
}
