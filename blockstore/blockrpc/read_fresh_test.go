package blockrpc

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestFarReadOfANewIndexGoesToTheLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var h readHistory
		want := func(what string, index uint64, first string) {
			if got := h.routeFromAfar(route{first: "follower"}, "leader", index).first; got != first {
				t.Errorf("%s: the read goes to the %s", what, got)
			}
		}
		want("a new index", 7, "leader")
		want("an older index", 6, "follower")
		time.Sleep(lagMemory)
		want("later", 7, "follower")
		h.noteSilence("leader")
		want("a silent leader", 8, "follower")
	})
}

func TestFarReadsThatAreNotSpreadStayWithTheLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var h readHistory
		for _, when := range []string{"at first", "later"} {
			if got := h.routeFromAfar(route{}, "leader", 7).first; got != "leader" {
				t.Errorf("%s: the read goes to %q", when, got)
			}
			time.Sleep(lagMemory)
		}
		h.noteSilence("leader")
		if got := h.routeFromAfar(route{}, "leader", 7).first; got != "" {
			t.Errorf("with a silent leader, the read goes to %q", got)
		}
	})
}
