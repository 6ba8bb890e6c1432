package setup

import (
	"strings"
	"testing"

	"dfs/admin"
	"dfs/internal/auth/roster"
)

func TestLockedMemberSuppliesItsNameAndTheMode(t *testing.T) {
	node := mustInit(t, newOptions(t))
	r, err := roster.Load(node.Config.CredentialsDir())
	if err != nil {
		t.Fatal(err)
	}
	for mode, next := range map[string]string{admin.ModePeers: "start another", admin.ModeManual: "run dfs unlock on this machine"} {
		r.Encryption = &roster.Encryption{Recovery: "age1x", Manual: mode == admin.ModeManual}
		if err := r.Save(node.Config.CredentialsDir()); err != nil {
			t.Fatal(err)
		}
		e := &admin.Encryption{Directories: make([]admin.Directory, 2)}
		s := &admin.Status{Verdict: admin.Down, Next: "start another member", Encryption: e,
			Nodes: []admin.Node{{Address: "other:1", State: admin.StateLocked}, {Address: node.Address, State: admin.StateLocked}}}
		AddLocalEncryption(s, node.Config)
		if s.Nodes[0].ID != "" || s.Nodes[1].ID != node.ID || e.Mode != mode || e.Recovery != "age1x" || !strings.HasPrefix(s.Next, next) {
			t.Errorf("%s: %+v, %+v", mode, s, e)
		}
	}
}

func TestLockedMemberAtANewAddress(t *testing.T) {
	node := mustInit(t, newOptions(t))
	old := []string{"10.0.0.1:7470", "10.0.0.2:7470", "10.0.0.3:7470"}
	must(t, node.Config.RememberMembers(old))
	r, err := roster.Load(node.Config.CredentialsDir())
	must(t, err)
	for _, isManual := range []bool{false, true} {
		r.Encryption = &roster.Encryption{Recovery: "age1x", Manual: isManual}
		must(t, r.Save(node.Config.CredentialsDir()))
		s := &admin.Status{Verdict: admin.Down, Cause: "no leader: 1 of 4 nodes answer", Next: "start another member",
			Encryption: &admin.Encryption{Directories: make([]admin.Directory, 4)},
			Nodes:      []admin.Node{{Address: node.Address, State: admin.StateLocked}}}
		for _, addr := range old {
			s.Nodes = append(s.Nodes, admin.Node{Address: addr, State: admin.StateSilent})
		}
		AddLocalEncryption(s, node.Config)
		isRight := strings.Contains(s.Cause, "1 of 3 nodes") && strings.Contains(s.Next, "dfs node move "+node.Address) &&
			strings.HasPrefix(s.Next, "run dfs unlock") == isManual
		if !isRight {
			t.Errorf("manual is %t: %s", isManual, s.Summary())
		}
	}
}
