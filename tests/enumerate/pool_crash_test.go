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

	"dfs/internal/pool/disk"
	"dfs/internal/pool/poolrpc"
	"dfs/internal/pool/slot"
	"dfs/internal/testing/simdisk"
)

// TestPoolCrashes cuts the power of a whole site within each operation of the story, on whichever disk.
func TestPoolCrashes(t *testing.T) {
	t.Parallel()
	if err := poolCrashes(t, noDefect); err != nil {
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
			err := poolCrashes(t, c.plant)
			if t.Log(err); !errors.Is(err, c.want) {
				t.Errorf("want: %v", c.want)
			}
		})
	}
}

// poolCrashes returns the first violation.
func poolCrashes(t *testing.T, p plant) (err error) {
	rng, _ := draw(t)
	base, restarts := poolImage{data: t.TempDir(), plant: p}, 0
	inBubble(t, base.format)
	for point, ended := 1, false; !ended && !t.Failed(); point++ {
		inBubble(t, func() error {
			var crashed poolImage
			if crashed, ended, err = base.crashIn(point, rng); err == nil {
				err = crashed.judgeLosses(rng, &restarts)
			}
			return nil
		})
		if err != nil {
			return fmt.Errorf("crash in operation %d: %w", point, err)
		}
		if ended {
			t.Logf("%d crash points, %d restarts", point, restarts)
		}
	}
	return nil
}

// format makes the image of a site with three empty pool disks.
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

// crashIn runs the story until the power fails within the given operation. ended says that the story has fewer.
func (i poolImage) crashIn(point int, rng *rand.Rand) (crashed poolImage, ended bool, err error) {
	if i, err = i.clone(rng); err != nil {
		return i, false, err
	}
	err = i.run(func(s *poolSite) error {
		s.Silent.Store(false)
		if err := s.await("the start", s.settled); err != nil {
			return err
		}
		power := s.disks[diskReplica].Power
		power.FailIn(point)
		err := s.story()
		if ended = !power.Off(); ended && err != nil {
			return err
		}
		power.Cut()
		synctest.Wait() // a checkpoint that has failed still removes its files on the host
		crashed, err = s.clone(nil)
		return err
	})
	return crashed, ended, err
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
			if err := left.run((*poolSite).judge); err != nil {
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
	defect  plant
	writing atomic.Bool
}

func (n *plantedNode) wrap(name string, f disk.File) disk.File {
	if strings.HasSuffix(name, ".copy") {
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
