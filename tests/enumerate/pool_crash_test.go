package enumerate

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"dfs/pool/disk"
	"dfs/pool/poolrpc"
	"dfs/pool/slot"
	"dfs/tests/soak"
	"dfs/tests/support/simdisk"
	"dfs/tests/support/tier"
)

// TestPoolCrashes cuts the power of a whole site within each operation of the story, on whichever disk.
func TestPoolCrashes(t *testing.T) {
	t.Parallel()
	if err := poolCrashes(t, poolTrial{script: withCopies}); err != nil {
		t.Fatal(err)
	}
}

// TestPoolCrashesCatchDefects plants a violation of the pool's rules 1, 2 and 5.
func TestPoolCrashesCatchDefects(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		plant plant
		want  error
	}{
		"no sync before the reply": {skipSyncs, errSlotLost},
		"a slot rewritten":         {rewriteSlots, errWrongBytes},
		"a hole read as zeros":     {readHoles, errWrongBytes},
	} {
		t.Run(name, func(t *testing.T) {
			err := poolCrashes(t, poolTrial{script: withCopies, plant: c.plant})
			if t.Log(err); !errors.Is(err, c.want) {
				t.Errorf("want: %v", c.want)
			}
		})
	}
}

// TestSomeParityCrashes takes every seventh crash point of TestParityCrashes.
func TestSomeParityCrashes(t *testing.T) {
	t.Parallel()
	if err := poolCrashes(t, poolTrial{script: withParity, skips: 6}); err != nil {
		t.Fatal(err)
	}
}

// TestParityCrashes is TestPoolCrashes for a segment with parity. A soak repeats it with other torn writes.
func TestParityCrashes(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	for range soak.Rounds(1, 1) {
		if err := poolCrashes(t, poolTrial{script: withParity}); err != nil {
			t.Fatal(err)
		}
	}
}

// TestParityDiskErrors fails each operation of the pool disks with EIO, and cuts the power a little later. Except in
// a soak, it takes every fourth operation.
func TestParityDiskErrors(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	trial := poolTrial{script: withParity, diskErrors: true}
	if soak.Time() == 0 {
		trial.skips = 3
	}
	for range soak.Rounds(1, 1) {
		if err := poolCrashes(t, trial); err != nil {
			t.Fatal(err)
		}
	}
}

// TestParityCrashesCatchDefects plants shards that are acknowledged without a sync.
func TestParityCrashesCatchDefects(t *testing.T) {
	t.Parallel()
	err := poolCrashes(t, poolTrial{script: withParity, plant: skipSyncs})
	if t.Log(err); !errors.Is(err, errSlotLost) {
		t.Errorf("want: %v", errSlotLost)
	}
}

// poolTrial says what one enumeration does.
type poolTrial struct {
	script     func(*poolSite) poolScript
	plant      plant
	skips      int  // operations between two faulty ones
	diskErrors bool // the operation fails with EIO, and the power stays on for twoReports
}

// twoReports lets the nodes report twice, so that the story can act on an error that a node has swallowed.
const twoReports = 2500 * time.Millisecond

// poolScript is a story, and the checks of a restart after any part of it.
type poolScript interface {
	story() error
	judge() error
}

func withCopies(s *poolSite) poolScript { return s }

// poolCrashes returns the first violation.
func poolCrashes(t *testing.T, trial poolTrial) (err error) {
	rng, _ := draw(t)
	base, restarts := poolImage{data: t.TempDir(), poolTrial: trial}, 0
	inBubble(t, base.format)
	for point, ended := 1+rng.IntN(1+trial.skips), false; !ended && !t.Failed(); point += 1 + trial.skips {
		inBubble(t, func() error {
			var crashed poolImage
			if crashed, ended, err = base.crashIn(point, rng); err == nil {
				err = crashed.judgeLosses(rng, &restarts)
			}
			return nil
		})
		if err != nil {
			return fmt.Errorf("fault in operation %d: %w", point, err)
		}
		if ended {
			t.Logf("%d crash points, %d restarts", point, restarts)
		}
	}
	return nil
}

// format makes the image of a site with empty pool disks.
func (i *poolImage) format() error {
	power := simdisk.NewPower(nil)
	for n := range i.disks {
		i.disks[n] = simdisk.New(power)
	}
	for _, name := range poolNodes {
		if err := os.Mkdir(filepath.Join(i.data, name), 0o700); err != nil {
			return err
		}
	}
	return i.run(func(s *poolSite) (err error) {
		s.Silent.Store(false)
		if err := s.await("the disks", s.settled); err != nil {
			return err
		}
		for n, node := range s.nodes {
			s.ids[n] = slot.DiskID(node.Reports()[0].Id)
		}
		synctest.Wait()
		*i, err = s.clone(nil)
		return err
	})
}

// crashIn runs the story with a fault in the given operation, until the power fails. ended says that the story has fewer.
func (i poolImage) crashIn(point int, rng *rand.Rand) (crashed poolImage, ended bool, err error) {
	if i, err = i.clone(rng); err != nil {
		return i, false, err
	}
	power, arm := i.prepareFault(rng)
	err = i.run(func(s *poolSite) error {
		s.Silent.Store(false)
		if err := s.await("the start", s.settled); err != nil {
			return err
		}
		arm(point)
		err := i.script(s).story()
		_, isHit := power.Hit()
		if ended = !isHit; ended && err != nil {
			return err
		}
		power.Cut()
		s.disks[diskReplica].Cut()
		synctest.Wait() // a checkpoint that has failed still removes its files on the host
		crashed, err = s.clone(nil)
		return err
	})
	return crashed, ended, err
}

// prepareFault returns the supply of the disks whose operations count, and the function that chooses the faulty one.
func (i poolImage) prepareFault(rng *rand.Rand) (_ *simdisk.Power, arm func(point int)) {
	site := i.disks[diskReplica].Power
	if !i.diskErrors {
		return site, site.FailIn
	}
	drives := simdisk.NewPower(rng)
	drives.Fault = func(simdisk.Kind, error) { time.AfterFunc(twoReports, site.Cut) }
	for _, d := range i.disks[:diskReplica] {
		d.Power = drives
	}
	return drives, func(point int) { drives.ErrorsIn(point, 1) }
}

// judgeLosses restarts the site after each kind of loss that leaves different disks.
func (i poolImage) judgeLosses(rng *rand.Rand, restarts *int) error {
	seen := map[uint64]bool{}
	for loss := range simdisk.Torn + 1 {
		left, err := i.clone(rng)
		if err != nil {
			return err
		}
		var sum uint64
		for _, d := range left.disks {
			d.Lose(loss)
			sum += d.Sum()
		}
		if !seen[sum] {
			seen[sum] = true
			*restarts++
			if err := left.run(func(s *poolSite) error { return i.script(s).judge() }); err != nil {
				return fmt.Errorf("%v: %w", loss, err)
			}
		}
	}
	return nil
}

// plant is a defect that a test puts into each node.
type plant int

const (
	noDefect plant = iota
	skipSyncs
	rewriteSlots
	readHoles
)

// plantedFile lies below a storage service.
type plantedFile struct {
	disk.File
	node *plantedNode
}

func (f plantedFile) Sync() error {
	time.Sleep(f.node.syncTakes)
	if f.node.defect == skipSyncs {
		return nil
	}
	return f.File.Sync()
}

// ReadAt hides a slot's old bytes from the check that a slot is written once.
func (f plantedFile) ReadAt(p []byte, off int64) error {
	if f.node.defect == rewriteSlots && f.node.writing.Load() {
		clear(p)
		return nil
	}
	return f.File.ReadAt(p, off)
}

// plantedNode lies above a storage service.
type plantedNode struct {
	poolrpc.Disks
	defect    plant
	syncTakes time.Duration
	writing   atomic.Bool
}

func (n *plantedNode) wrap(name string, f disk.File) disk.File {
	if strings.HasSuffix(name, ".copy") || strings.HasSuffix(name, ".shard") {
		return plantedFile{f, n}
	}
	return f
}

func (n *plantedNode) Write(ctx context.Context, id slot.DiskID, s *poolrpc.Slot) error {
	n.writing.Store(true)
	defer n.writing.Store(false)
	return n.Disks.Write(ctx, id, s)
}

func (n *plantedNode) Read(ctx context.Context, id slot.DiskID, s *poolrpc.Slot, background bool) error {
	err := n.Disks.Read(ctx, id, s, background)
	if err == nil || n.defect != readHoles {
		return err
	}
	s.Info = poolContents[s.Slot].Info // the buffer has whatever the file had
	return nil
}
