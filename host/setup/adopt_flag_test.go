package setup

import (
	"strings"
	"testing"

	"dfs/blockstore/cutplan"
	"dfs/internal/base/errors"
)

func TestEachRefusalOfAStandbySaysThatItsFlagKeepsTheStore(t *testing.T) {
	damaged := &standby{loneStore: &loneStore{}, cut: cutplan.Summary{Obstacle: errors.New(errors.KindCorrupt, "rot")}}
	grown := &standby{loneStore: &loneStore{OtherVoters: []string{"b"}}}
	for refusal, want := range map[error]bool{
		errOldStandby(grown, nil, nil):                      true,
		errOldStandby(damaged, nil, nil):                    true,
		errUnreadDisk(grown, "/mnt/disk2", nil):             true,
		grown.checkFits(nil, false):                         true,
		errors.New(errors.KindCorrupt, "the copy is short"): false,
	} {
		caveat := (&Adoption{couldKeepStore: true}).flagCaveat(refusal, t.TempDir())
		if strings.Contains(caveat, "keeps the store") != want {
			t.Errorf("%v\nhas the caveat %q", refusal, caveat)
		}
	}
}
