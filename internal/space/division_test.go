package space

import (
	"math/rand/v2"
	"testing"
)

const mib, gib, tib = 1 << 20, 1 << 30, 1 << 40

// sharedDisk returns the figures of a disk that holds only a store and a pool disk.
func sharedDisk(size, stored, pool int64) FileSystem {
	return FileSystem{Blocks: stored, Stored: stored, LogMax: defaultLogMax, Pooled: true,
		Size: size, Free: size - stored - pool, Pool: pool, PoolDisks: 1}
}

// Store and pool take what they are promised, in any order, while the leader follows late.
func TestNoByteIsPromisedTwice(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for range 2000 {
		size := int64(100*mib) << r.IntN(18)
		bound := r.Int64N(2) * r.Int64N(2*size)
		var stored, pool, admitted int64
		for range 100 {
			f := sharedDisk(size, stored, pool)
			f.Bound, f.Admitted = bound, admitted
			d := f.Divide()
			if left := size - pool - d.PoolFree - max(d.Capacity, admitted); left < 4*d.FreeMin || d.Short {
				t.Fatalf("%+v gives %+v, which leaves %d bytes", f, d, left)
			}
			switch r.IntN(5) {
			case 0:
				admitted = max(d.Capacity, stored)
			case 1:
				stored = admitted
			case 2:
				pool += d.PoolFree >> r.IntN(3)
			case 3:
				stored /= 2
			case 4:
				pool /= 2
			}
		}
	}
}

func TestALargeDiskGoesWhereItIsNeeded(t *testing.T) {
	const size = 8 * tib
	if d := sharedDisk(size, 0, 0).Divide(); d.PoolFree < size/100*89 || d.Capacity < size/100*8 {
		t.Errorf("an empty disk: %+v", d)
	}
	var stored, pool int64
	for range 30 {
		stored = sharedDisk(size, stored, 0).Divide().Capacity
	}
	if stored < size/100*89 {
		t.Errorf("the store grows to %d GiB only", stored/gib)
	}
	stored = stored / 100 * 95
	for range 100 {
		moved := min(stored, sharedDisk(size, stored, pool).Divide().PoolFree)
		stored -= moved
		pool += moved
	}
	if stored > 0 {
		t.Errorf("%d GiB cannot move to the pool", stored/gib)
	}
}

func TestTheStoreDoesNotGrowIntoAllocatedZeros(t *testing.T) {
	f := sharedDisk(100*gib, 8*gib, 0)
	f.PoolZeros = sharedDisk(100*gib, 0, 0).Divide().PoolFree
	if d := f.Divide(); d.PoolFree < f.PoolZeros {
		t.Errorf("%d bytes are left of %d", d.PoolFree, f.PoolZeros)
	}
}

func TestADiskThatOthersHaveFilled(t *testing.T) {
	f := sharedDisk(tib, 10*gib, 100*gib)
	f.Free = 0
	if d := f.Divide(); !d.Short || d.PoolFree > 0 || d.Capacity >= f.Stored || d.Step > mib || d.Other != 914*gib {
		t.Errorf("%+v", d)
	}
}
