package space

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"dfs/pool/report"
	"dfs/tests/harness"
	"dfs/tests/support/tier"
)

const clipBytes = 2_000_000

// recorder writes clips, and removes the oldest ones until df shows room for the next.
type recorder struct {
	t            *testing.T
	dir          string
	oldest, next int
}

func (r *recorder) clip(i int) string { return filepath.Join(r.dir, fmt.Sprint("clip", i)) }

func (r *recorder) hasRoom() bool { return harness.DF(r.t, r.dir).Avail >= 2*clipBytes }

func (r *recorder) record() {
	must(r.t, os.WriteFile(r.clip(r.next), make([]byte, clipBytes), 0o644))
	must(r.t, os.Chmod(r.clip(r.next), 0o666))
	r.next++
}

var clipRemovals = map[string]func(path string) error{
	"unlink":   os.Remove,
	"truncate": func(path string) error { return os.Truncate(path, 0) },
	"rename": func(path string) error {
		return errors.Join(os.WriteFile(path+".new", nil, 0o644), os.Rename(path+".new", path))
	},
	"last close": func(path string) error {
		f, err := os.Open(path)
		return errors.Join(err, os.Remove(path), f.Close())
	},
}

// run needs one removal for each clip on ext4.
func (r *recorder) run(what string) {
	for how, remove := range clipRemovals {
		for r.hasRoom() {
			r.record()
		}
		for removed := 0; !r.hasRoom(); removed++ {
			if removed == 2 {
				r.t.Fatalf("%s, %s: df shows %+v after two removals", what, how, harness.DF(r.t, r.dir))
			}
			must(r.t, remove(r.clip(r.oldest)))
			r.oldest++
		}
		r.record()
	}
}

func TestRecorderRemovesFewClips(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	for name, pool := range map[string]*harness.Pool{"store": nil, "pool": {DiskBytes: 24 << 20}} {
		t.Run(name, func(t *testing.T) {
			c := harness.Start(t, harness.Options{Args: []string{"--capacity", "16M"}, Pool: pool})
			mounts := map[string]*harness.Mount{"full": c.Mount(), "thin": c.Mount("--via")}
			record := func(dir string) {
				r := recorder{t: t}
				must(t, os.MkdirAll(mounts["full"].Path(dir), 0o777))
				must(t, os.Chmod(mounts["full"].Path(dir), 0o777)) // a thin client's root is squashed
				for kind, m := range mounts {
					r.dir = m.Path(dir)
					r.run(dir + " on a " + kind + " mount")
					m.Sync()
				}
				must(t, os.RemoveAll(mounts["full"].Path(dir)))
				harness.DF(t, mounts["full"].Dir) // so that the other mount sees the room too
			}
			record("plain")

			must(t, os.Mkdir(mounts["full"].Path("quota"), 0o755))
			c.Run("quota", "set", "/quota", "--size", "10M")
			harness.Eventually(t, time.Minute, "the count", func() bool {
				return !strings.Contains(c.Run("quota", "ls"), "counting")
			})
			record("quota")

			held := mounts["full"].Path("held")
			must(t, os.WriteFile(held, make([]byte, clipBytes), 0o644))
			c.Run("snapshot", "create", "old")
			must(t, os.Remove(held))
			if df := harness.DF(t, mounts["full"].Path()); df.Used < clipBytes {
				t.Errorf("df shows %+v, but a snapshot holds a clip", df)
			}
			record("snapshot")
		})
	}
}

// allocateFile returns a new file with so many allocated bytes.
func allocateFile(t *testing.T, path string, size int64) *os.File {
	f, err := os.Create(path)
	must(t, err)
	t.Cleanup(func() { _ = f.Close() })
	must(t, unix.Fallocate(int(f.Fd()), 0, 0, size))
	return f
}

// writeScattered writes each part of the bytes [from, to) once.
func writeScattered(t *testing.T, f *os.File, from, to int64) {
	t.Helper()
	const part = 128 << 10
	for _, i := range rand.New(rand.NewPCG(1, 1)).Perm(int((to - from) / part)) {
		_, err := f.WriteAt(make([]byte, part), from+int64(i)*part)
		must(t, err)
	}
	must(t, f.Sync())
}

// fillWithFiles writes files of one size until ENOSPC.
func fillWithFiles(t *testing.T, m *harness.Mount, size int) {
	for i := 0; ; i++ {
		err := os.WriteFile(m.Path(fmt.Sprint(size, "-", i)), make([]byte, size), 0o644)
		if errors.Is(err, unix.ENOSPC) {
			return
		}
		must(t, err)
	}
}

func TestFallocateKeepsItsRoom(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	start := func(t *testing.T) (*harness.Cluster, *harness.Mount) {
		t.Parallel()
		pool := &harness.Pool{DiskBytes: 24 << 20, HealAfter: time.Hour}
		c := harness.Start(t, harness.Options{Args: []string{"--capacity", "8M"}, Pool: pool})
		return c, c.Mount()
	}
	t.Run("all that df shows, with a box stopped", func(t *testing.T) {
		c, m := start(t)
		f := allocateFile(t, m.Path("f"), harness.DF(t, m.Path()).Avail-512<<10)
		stopped := c.Followers()[0]
		stopped.Kill()
		c.WaitPool("an offline disk", func(p report.Pool) bool { return stopped.Disks[0].In(p).State == report.Offline })
		writeScattered(t, f, 0, 18<<20)
	})
	t.Run("against another mount and a snapshot", func(t *testing.T) {
		c, m := start(t)
		f := allocateFile(t, m.Path("f"), 16<<20)
		other := c.Mount()
		fillWithFiles(t, other, clipBytes)
		c.Run("snapshot", "create", "allocated")
		writeScattered(t, f, 0, 8<<20)
		fillWithFiles(t, other, 60_000)
		writeScattered(t, f, 8<<20, 16<<20)
	})
}
