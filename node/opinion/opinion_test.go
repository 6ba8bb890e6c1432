package opinion

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"dfs/internal/net/cluster"
	"dfs/internal/vocab/membership"
)

func TestPoll(t *testing.T) {
	for name, test := range map[string]struct {
		opinions      []Opinion // of the members a, b and c
		nonVoters     int       // at the end
		allows, waits bool
		outvoted      string
	}{
		"no member is known":   {},
		"a lone member":        {opinions: []Opinion{Agrees}, allows: true},
		"a lone voter":         {opinions: []Opinion{Agrees, Silent}, nonVoters: 1, allows: true},
		"one member is down":   {opinions: []Opinion{Agrees, Silent, Agrees}, allows: true},
		"two members are down": {opinions: []Opinion{Agrees, Silent, Silent}, waits: true},
		"a bad follower":       {opinions: []Opinion{Agrees, Contradicts, Agrees}, allows: true},
		"a bad leader":         {opinions: []Opinion{Contradicts, Agrees, Contradicts}, outvoted: "b"},
		"no third member":      {opinions: []Opinion{Agrees, Contradicts}},
		"needed again":         {opinions: []Opinion{Agrees, Overtaken, Overtaken}},
	} {
		synctest.Test(t, func(t *testing.T) {
			members := make([]cluster.Member, len(test.opinions))
			for i := range members {
				members[i] = cluster.Member{Node: membership.NodeID("abc"[i : i+1]), Voter: i < len(members)-test.nonVoters}
			}
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			tally := Poll(ctx, members, func(ctx context.Context, m cluster.Member) Opinion {
				opinion := test.opinions[m.Node[0]-'a']
				if opinion == Silent {
					<-ctx.Done()
				}
				return opinion
			})
			outvoted, _ := tally.Outvoted()
			if waited := ctx.Err() != nil; tally.Allows() != test.allows || outvoted != test.outvoted || waited != test.waits {
				t.Errorf("%s: allowed: %v, outvoted: %q, waited: %v", name, tally.Allows(), outvoted, waited)
			}
		})
	}
}
