package coherence

import (
	"bytes"
	"fmt"
	"math/rand"
	"os"
	"path/filepath"
	"runtime"
	"testing"
	"time"

	"dfs/pool/filemap"
	"dfs/pool/slot"
	"dfs/tests/harness"
	"dfs/tests/soak"
	"dfs/tests/support/tier"
)

const (
	poolDiskBytes = 512 << 20
	// A round takes one in pooledEvery cases of the matrix.
	pooledEvery = 7
	// An fsx file soon has little left in the pool, so a round has several files with few operations each.
	pooledFsxFiles, pooledFsxOps, pooledFsxBytes = 8, 60, 8 * slot.PieceBytes
)

// TestPool runs the matrix and fsx on pooled files, while one disk rots, and while the loss of a disk heals.
func TestPool(t *testing.T) {
	tier.Long(t)
	c := harness.Start(t, harness.Options{Args: []string{"--allow-ids", "all"},
		Pool: &harness.Pool{DiskBytes: poolDiskBytes}})
	w := &world{mounts: []*harness.Mount{c.Mount(), c.Mount("--cache-blocks=64"), c.Mount("-o", "via,shared-mmap")}}
	for _, m := range w.mounts {
		w.dirs = append(w.dirs, m.Dir)
	}
	r := rand.New(rand.NewSource(drawnSeed(t)))
	for round := range soak.Rounds(1, 1) {
		w.once(t, fmt.Sprint("pool", round), 5*time.Minute, func(t *testing.T, dirs []string) { pooledRound(t, c, r, dirs) })
		if t.Failed() {
			return
		}
	}
	for _, m := range w.mounts {
		m.Unmount()
	}
	c.Check()
}

func pooledRound(t *testing.T, c *harness.Cluster, r *rand.Rand, dirs []string) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	cases, files := pooledCases(t, r, dirs), pooledFsx(t, r, dirs[:2])
	c.WaitPooled(len(cases)*filemap.FileBytesMin + len(files)*pooledFsxBytes)
	c.Run("snapshot", "create", "pooled") // keeps the damaged slots until the scrub
	work := func(cases []*matrixCase, files []*fsx) {
		for _, x := range files {
			x.runPooled(dirs)
		}
		for _, k := range cases {
			got, err := os.ReadFile(k.b.path("f"))
			must(t, err)
			must(t, differ(0, got, bytes.Repeat([]byte("f"), k.size)))
			k.run(t)
		}
	}
	repair := c.RotPool()
	work(cases[:len(cases)/2], files[:len(files)/2])
	repair()
	c.Run("snapshot", "rm", "pooled")
	replace := c.LosePoolDisk()
	work(cases[len(cases)/2:], files[len(files)/2:])
	replace(c.NewDisk(poolDiskBytes))
	for _, x := range files {
		x.compareAll(dirs)
	}
	must(t, os.RemoveAll(dirs[0]))
}

// pooledCases makes a sample of the matrix, with files that are large enough for the pool. The last mount is thin.
func pooledCases(t *testing.T, r *rand.Rand, dirs []string) (cases []*matrixCase) {
	m, first := &matrix{dirs: dirs, thin: len(dirs) - 1}, r.Intn(pooledEvery)
	for j, ob := range observations {
		for i, ch := range changes {
			c := m.draw(r, fmt.Sprintf("%d-%d", i, j), ch, ob)
			if (i+j+first)%pooledEvery != 0 || ch.local && c.a.thin {
				continue
			}
			c.size = filemap.FileBytesMin
			makeCase(t, c.a.dir, c.size)
			cases = append(cases, c)
		}
	}
	return cases
}

// pooledFsx makes files of several pieces. Half of them get operations that can cover whole pieces.
func pooledFsx(t *testing.T, r *rand.Rand, dirs []string) (files []*fsx) {
	for i := range pooledFsxFiles {
		x := &fsx{t: t, r: r, name: fmt.Sprint("fsx", i), stay: 1 + r.Intn(8), model: make([]byte, pooledFsxBytes),
			sizeMax: pooledFsxBytes, lengthMax: []int{9000, pooledFsxBytes}[i%2]}
		for m, dir := range dirs {
			x.places = append(x.places, &fsxPlace{mount: m, sizeMax: x.sizeMax, path: filepath.Join(dir, x.name)})
		}
		_, _ = r.Read(x.model) // never fails
		must(t, os.WriteFile(x.places[0].path, x.model, 0o644))
		files = append(files, x)
	}
	return files
}

func (x *fsx) runPooled(dirs []string) {
	x.compareAll(dirs)
	for _, p := range x.places {
		must(x.t, p.open())
	}
	for i := 0; i < rounds(pooledFsxOps) && !x.t.Failed(); i++ {
		x.step(i)
	}
	x.compareAll(dirs)
	for _, p := range x.places {
		must(x.t, p.close())
	}
}

func (x *fsx) compareAll(dirs []string) {
	for m, dir := range dirs {
		x.compare(m, filepath.Join(dir, x.name))
	}
}
