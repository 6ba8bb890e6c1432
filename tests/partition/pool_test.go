package partition

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"sync"
	"testing"

	"dfs/tests/harness"
	"dfs/tests/soak"
	"dfs/tests/support/tier"
)

const poolDiskBytes = 1 << 30

// TestPool adds a pool with two copies, a storage node, and clients that write large files. Each fault of the pool
// comes once. Then they mix with cuts, kills and pauses.
func TestPool(t *testing.T) {
	tier.Long(t)
	seed := tier.Seed(t)
	w := start(t, seed, serverArgs, nil)
	for _, n := range w.c.Nodes {
		n.AddDisk(w.c.NewExt4Disk(poolDiskBytes))
	}
	w.c.AddStorage("s", w.c.NewExt4Disk(poolDiskBytes))
	w.c.Run("pool", "enable", "--copies", "2", "--heal-after", "5s")
	w.usePool()

	own := []fault{
		{"pool disks rotten", orderFirst, true, rotPoolDisk},
		{"pool disks frozen", orderFirst, true, freezePoolDisks},
		{"mounts killed in a bulk write", orderMounts, true, killInBulkWrite},
		{"mounts fenced in a bulk write", orderMounts, true, fenceInBulkWrite},
		{"pool disks lost", orderMounts, true, losePoolDisk},
	}
	for i := range own {
		w.round(seed, own[i:i+1], plan{most: 1, repeat: 1, durations: durations()[:1]})
	}
	storage := []fault{{"kills", orderNodes, false, killStorage}, {"cuts", orderFirst, false, cutStorage}}
	mixed := slices.Concat(cuts(), kills(), pauses(), slices.Repeat(storage, 3))
	if soak.Time() > 0 {
		mixed = slices.Concat(mixed, own[1:], own[1:]) // rot might hit only data that is then freed
	}
	w.goOn(seed, 2, 0.8, mixed, plan{most: 2, repeat: 1, durations: durations()})
	w.finish()
	w.pooled.checkRescued()
	w.c.WaitPooled(archiveBytes)
	if used := w.c.PoolStatus().UsedBytes; used != archiveBytes {
		t.Errorf("the pool holds %d bytes, but the only large file has %d", used, archiveBytes)
	}
}

// usePool writes the archive, and adds large files to each round.
func (w *world) usePool() {
	w.t.Helper()
	w.pooled = &pooledFiles{w: w, archive: stream{path: "archive"}, reader: w.c.Mount()}
	w.pooled.reader.Unmount()
	for _, m := range w.mounts {
		w.awaitDirectWrites(m)
	}
	must(w.t, w.pooled.archive.write(w.mounts[0], archiveBytes, func() {}))
	w.c.WaitPooled(archiveBytes)
}

// logged returns how many bytes have passed through the log since the leader started.
func (w *world) logged() int {
	out, _ := w.c.Try("status", "--json", w.c.Addresses()) // it fails without a leader
	var status struct {
		Nodes []struct {
			Node    string
			Details struct{ Stats struct{ WrittenBytes int } }
		}
	}
	if err := json.Unmarshal([]byte(out), &status); err != nil {
		w.t.Fatalf("dfs status --json: %v\n%s", err, out)
	}
	for _, n := range status.Nodes {
		if n.Node == w.lead.ID {
			return n.Details.Stats.WrittenBytes
		}
	}
	return 0
}

// awaitDirectWrites waits until most of a stream skips the log. A mount takes a moment to learn of the pool.
func (w *world) awaitDirectWrites(m *harness.Mount) {
	harness.Eventually(w.t, patience, "direct writes", func() bool {
		w.look()
		f, before := stream{path: "direct"}, w.logged()
		must(w.t, f.write(m, streamBytes, func() {}))
		must(w.t, os.Remove(m.Path(f.path)))
		logged := w.logged() - before
		return logged > 0 && logged < streamBytes/2
	})
}

func rotPoolDisk(w *world, _ *rand.Rand) (func(), string) {
	repair := w.c.RotPool()
	w.pooled.readCold()
	return repair, "a pool disk rots"
}

// losePoolDisk also cuts the network before the disk is replaced.
func losePoolDisk(w *world, r *rand.Rand) (func(), string) {
	replace := w.c.LosePoolDisk()
	w.pooled.readCold()
	join, what := one(r, cuts()).begin(w, r)
	return func() {
		join()
		w.c.WaitReady()
		replace(w.c.NewExt4Disk(poolDiskBytes))
	}, "a pool disk lost, " + what
}

// freezePoolDisks freezes all pool disks in a bulk write, which must then go through the log.
func freezePoolDisks(w *world, r *rand.Rand) (func(), string) {
	var thaws []func()
	var before int
	f := w.pooled.newStream()
	err := f.write(one(r, w.mounts), 2*streamBytes, func() {
		for _, n := range slices.Concat(w.c.Nodes, w.c.Storage) {
			thaws = append(thaws, n.Disks[0].Hang())
		}
		before = w.logged()
	})
	if logged := w.logged() - before; err != nil || logged < tailBytes {
		w.t.Errorf("while the pool's disks hang, the log took %d of %d bytes; error: %v", logged, tailBytes, err)
	}
	return func() {
		for _, thaw := range thaws {
			thaw()
		}
	}, "all pool disks frozen"
}

func killInBulkWrite(w *world, r *rand.Rand) (func(), string) {
	i, size := r.IntN(len(w.mounts)), (4+r.IntN(16))*mib
	m, f := w.mounts[i], w.pooled.newStream()
	if err := f.write(m, size, m.Kill); err == nil || f.written <= size-tailBytes {
		w.t.Fatalf("only the kill should end the write, but after %d of %d bytes the error is %v", f.written, size, err)
	}
	return m.Start, fmt.Sprintf("mount %d killed in a bulk write", i)
}

// fenceInBulkWrite cuts a writer off until a reader has taken its file, which the writer must then rescue.
func fenceInBulkWrite(w *world, r *rand.Rand) (func(), string) {
	order, f := r.Perm(len(w.mounts)), w.pooled.newStream()
	writer, reader := w.mounts[order[0]], w.mounts[order[1]]
	var reading sync.WaitGroup
	err := f.write(writer, streamBytes+mib, func() {
		w.net.Cut(hosts(w.c.Nodes), []*harness.Host{writer.Host})
		reading.Go(func() {
			defer w.net.Heal()
			if _, err := os.ReadFile(reader.Path(f.path)); err != nil {
				w.t.Errorf("reading the file of a mount that is cut off: %v", err)
			}
		})
	})
	reading.Wait()
	w.t.Logf("the fenced write ended with: %v", err)
	return func() {}, fmt.Sprintf("mount %d fenced in a bulk write", order[0])
}

func killStorage(w *world, _ *rand.Rand) (func(), string) {
	n := w.c.Storage[0]
	n.Kill()
	return func() {
		if n.Process().Exited() {
			n.Start()
		}
	}, "the storage node killed"
}

func cutStorage(w *world, r *rand.Rand) (func(), string) {
	from, whom := hosts(w.c.Nodes), "members"
	if r.IntN(2) == 0 {
		from, whom = w.mountHosts(), "mounts"
	}
	w.net.Cut(hosts(w.c.Storage), from)
	return w.net.Heal, "the storage node cut off from the " + whom
}
