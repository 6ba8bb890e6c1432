package storage

import (
	"context"

	"dfs/internal/base/errors"
	"dfs/internal/wire/poolpb"
	"dfs/pool/disk"
	"dfs/pool/poolrpc"
	"dfs/pool/slot"
	"dfs/pool/table"
)

// scrubParity compares a verified parity shard with its data, and replaces wrong slots. A slot whose data is unreadable
// now is left to the next pass.
func (k *keeper) scrubParity(ctx context.Context, part slot.Part, onlyUncompared bool, sum *poolpb.DiskScrub) error {
	c, listed := k.lookup(part)
	service := k.drive.service
	locations := service.locations()
	isUp := func(other table.Copy) bool { return !other.Pending && !locations[other.Disk].Down }
	if !listed || c.Pending || !c.segment.Decodes(isUp) {
		return nil
	}
	list := k.disk.Held
	if onlyUncompared {
		list = k.disk.Uncompared
	}
	slots, err := list(ctx, part)
	if errors.Is(err, errors.KindNotExist) { // scrubCopy has counted the slots of an absent copy
		return nil
	}
	if slots = slots.Intersect(c.segment.Held()); err != nil || slots == "" {
		return err
	}
	// A pull of the shard itself would copy the parity from this disk or from a twin.
	right, compared := poolrpc.NewSlot(), 0
	right.Shard = part.Shard
	_, err = service.opt.Cluster.Pull(ctx, k.sources(c), part.Segment.Whole(), slots, func(whole *poolrpc.Slot) error {
		service.traffic.pulling.wait(ctx, whole.Mask.Count()*slot.BlockSize)
		if err := service.coder.Cut(&whole.Image, &right.Image); err != nil {
			return err
		}
		result, err := k.disk.CompareParity(ctx, right.Head, right.Buffer)
		if result != disk.ParitySkipped {
			compared++
		}
		if result == disk.ParityReplaced {
			return k.syncReplaced(ctx, part, whole.Slot, sum)
		}
		return err
	})
	if err != nil {
		k.recheck(part, "") // finds a slot whose replacement has failed
	} else if compared < slots.Count() {
		k.log.Info("the scrub could not compare some parity with its data", "segment", part, "slots", slots.Count()-compared)
	}
	return err
}

func (k *keeper) syncReplaced(ctx context.Context, part slot.Part, n int, sum *poolpb.DiskScrub) error {
	k.log.Warn("replacing parity that does not fit its data; check the memory of the nodes", "segment", part, "slot", n)
	defer k.recheck(part, "") // a check may have found the slot missing meanwhile
	sum.DamagedSlots++
	if err := ignoreFreed(k.disk.Sync(ctx, part, slot.SetOf(n))); err != nil {
		return err
	}
	sum.RepairedSlots++
	k.drive.repairedSlots.Add(1)
	return nil
}
