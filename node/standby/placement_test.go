package standby

import (
	"testing"

	"dfs/internal/auth/vault"
)

func TestForeseeChoosesAsTheNodeDoes(t *testing.T) {
	roomy := Candidate{SizeBytes: 100 * gib, FreeBytes: 90 * gib, Protection: vault.Unlocked}
	with := func(change func(*Candidate)) Candidate {
		c := roomy
		c.FreeBytes = 20 * gib
		change(&c)
		return c
	}
	admitted := with(func(c *Candidate) { c.Protection = vault.Admitted })
	for name, c := range map[string]struct {
		store vault.State
		disks []Candidate
		want  int
	}{
		"the roomiest":                 {vault.Unlocked, []Candidate{with(func(*Candidate) {}), roomy}, 1},
		"an SSD":                       {vault.Unlocked, []Candidate{roomy, with(func(c *Candidate) { c.IsSSD = true })}, 1},
		"no full disk":                 {vault.Unlocked, []Candidate{with(func(c *Candidate) { c.FreeBytes = gib })}, -1},
		"not the store's drive":        {vault.Unlocked, []Candidate{with(func(c *Candidate) { c.SharesStoreDrive = true })}, -1},
		"none less safe than a store":  {vault.Unlocked, []Candidate{admitted}, -1},
		"one as safe as a plain store": {vault.Admitted, []Candidate{admitted}, 0},
	} {
		if got, _ := Foresee(0, c.store, c.disks); got != c.want {
			t.Errorf("%s: got disk %d, want %d", name, got, c.want)
		}
	}
}
