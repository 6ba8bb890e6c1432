package partition

import (
	"slices"
	"testing"

	"dfs/internal/auth/vault"
	"dfs/tests/harness"
	"dfs/tests/soak"
	"dfs/tests/support/tier"
)

func startEncrypted(t *testing.T, seed uint64) *world {
	t.Helper()
	return startWith(t, seed, harness.Options{Encrypt: true, Args: serverArgs}, ownDisks)
}

// TestEncryptedPowerLoss cuts the power of encrypted stores and pool disks. They come back locked, so the members must
// unlock each other, and then get the keys of their pool disks.
func TestEncryptedPowerLoss(t *testing.T) {
	tier.Long(t)
	seed := tier.Seed(t)
	w := startEncrypted(t, seed)
	w.poolDisks = map[*harness.Node][]*disk{}
	for _, n := range w.c.Nodes {
		place := w.c.NewDisk(0)
		d := w.newDisk(place.Dir)
		d.node, w.poolDisks[n] = n, []*disk{d}
		n.AddDisk(place)
	}
	w.c.Run("pool", "enable", "--copies", "2")
	w.usePool()
	faults, rounds := losses(), plan{most: 1, repeat: 1, durations: durations()[:1]}
	if soak.Time() > 0 {
		faults = append(faults, fault{"power losses of one node", orderNodes, false, powerOne})
		rounds = plan{most: 2, repeat: 4, durations: durations()}
	}
	w.goOn(seed, 2, 1, faults, rounds)
	w.finish()
}

// TestEncryptedDisks mixes the faults of TestNemesis's disks with cuts and kills, on encrypted stores.
func TestEncryptedDisks(t *testing.T) {
	tier.Long(t)
	if soak.Time() == 0 {
		t.Skip(tier.OtherRunTag + "make soak")
	}
	seed := tier.Seed(t)
	w := startEncrypted(t, seed)
	faults := slices.Concat(disks(), disks(), cuts(), kills())
	w.goOn(seed, 1, 1, faults, plan{most: 2, repeat: 4, durations: durations()})
	w.finish()
}

// expectLocked checks that a disk of an encrypted world has lost its key with its power.
func (w *world) expectLocked(d *disk) {
	w.t.Helper()
	if !w.encrypted {
		return
	}
	if state, err := vault.At(d.dir).State(); state != vault.Locked {
		w.t.Fatalf("after a loss of power, %s is %s; error: %v", d.dir, state, err)
	}
}
