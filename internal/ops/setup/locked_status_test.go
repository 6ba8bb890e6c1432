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
