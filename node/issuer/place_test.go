package issuer

import (
	"testing"
	"time"

	"dfs/blockstore"
	"dfs/blockstore/raftstore"
	"dfs/internal/client/enrol/exchange"
)

func TestReplacementKeepsTheMajority(t *testing.T) {
	// One letter for each member: V is a voter and N a non-voter, in lower case if silent. The first is replaced.
	for states, allowed := range map[string]bool{
		"vVV": true, "vvVVV": true, "nV": true, "vV": false, "vvV": false, "vvVN": false, "vvVV": false,
	} {
		var members []raftstore.Member
		for i, state := range states {
			id := string(rune('a' + i))
			m := raftstore.Member{ID: blockstore.NodeID(id), Address: id + ":1", Voter: state == 'v' || state == 'V'}
			if state == 'V' || state == 'N' {
				m.LastContact = time.Now()
			}
			members = append(members, m)
		}
		if err := checkLost(members, &exchange.Request{Name: "a"}); (err == nil) != allowed {
			t.Errorf("%s: got %v, want allowed = %v", states, err, allowed)
		}
	}
}
