package wizard

import (
	"strings"
	"testing"

	"dfs/internal/auth/pki"
	"dfs/internal/auth/token"
	"dfs/internal/base/errors"
	"dfs/tests/support/expect"
)

func TestPlanAndCommandHaveOneAddress(t *testing.T) {
	first, further := &wizard{machine: new(machine)}, &wizard{machine: new(machine)}
	first.Node.Listen = "127.0.0.2"
	further.Token = &token.Token{Role: pki.RoleNode, Addrs: []string{"127.0.0.1:7471"}}
	for address, w := range map[string]*wizard{"127.0.0.2:7470": first, "127.0.0.1:7470": further} {
		expect.NoError(t, w.chooseAddress(t.Context()))
		p := new(plan)
		w.planMembership(p)
		expect.Contains(t, p.script(), "  address    "+address, "--advertise '"+address)
	}
	first.Node.Advertise = "0.0.0.0"
	expect.Error(t, first.chooseAddress(t.Context()), errors.KindInvalid, "stands for every interface")
}

func TestPlanSaysThatRootOwnsTheMount(t *testing.T) {
	for owner, isSaid := range map[string]bool{"": true, "ann": false, None: false} {
		w := &wizard{machine: new(machine)}
		w.Owner = owner
		if text := strings.Join(w.mountStep("/mnt/dfs", false).lines(), "\n"); strings.Contains(text, "--owner") != isSaid {
			t.Errorf("with the owner %q, the plan says: %s", owner, text)
		}
	}
}
