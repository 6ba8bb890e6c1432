package lockserver

import (
	"slices"
	"testing"
	"time"

	"dfs/internal/vocab/away"
	"dfs/tests/support/expect"
)

func TestANeedFencesOnlyTheAbsentSessionsThatItChooses(t *testing.T) {
	simAway(t, 1, func(t *testing.T, c *fakeCluster) {
		spared, returning := c.laptop(away.Predecessor{}), c.laptop(away.Predecessor{})
		oldest, present := c.laptop(away.Predecessor{}), c.laptop(away.Predecessor{})
		writer := func(k *client) uint64 { return uint64(k.Session().Writer) }
		for _, k := range []*client{oldest, spared, returning} {
			k.leaveFor(pastLease)
		}
		var chosenAt time.Time
		choose := func(absent []uint64) []uint64 {
			if want := []uint64{writer(oldest), writer(spared), writer(returning)}; !slices.Equal(absent, want) {
				t.Errorf("the absent writers are %v, want %v", absent, want)
			}
			returning.comeBack()
			chosenAt = time.Now()
			return []uint64{writer(oldest), writer(returning), writer(present)}
		}
		server := c.nodes[0].server
		hasChosen, err := server.FenceAbsent(t.Context(), away.Need{Of: "a test", Choose: choose})
		expect.NoError(t, err)
		left, err := server.Sessions()
		expect.NoError(t, err)
		if took := time.Since(chosenAt); !hasChosen || len(left) != 3 || took > promptly {
			t.Errorf("after %v the sessions are %v", took, left)
		}
		oldest.comeBack()
		spared.comeBack()
		oldest.wantEnded()
		for _, k := range []*client{spared, returning, present} {
			k.wantResumed()
		}
	})
}
