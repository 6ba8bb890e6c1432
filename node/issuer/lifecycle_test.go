package issuer_test

import (
	"context"
	"crypto/x509"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"dfs/admin"
	"dfs/internal/auth/pki"
	"dfs/internal/auth/roster"
	"dfs/internal/base/errors"
	"dfs/internal/client/accountrpc"
	"dfs/internal/client/config"
	"dfs/internal/client/enrol"
	"dfs/internal/net/transport"
	"dfs/node"
	"dfs/tests/support/expect"
)

// While c is off, every node that it knows is replaced.
func TestNodeCatchesUpFromLaterMembers(t *testing.T) {
	s := startSite(t, "a", "b", "c")
	operator := s.admin("a")
	expect.Value(operator.Certificates(t.Context()))
	s.stop("c")
	for _, pair := range [][2]string{{"a", "d"}, {"b", "e"}} {
		s.join(pair[1], newToken(t, operator, pki.RoleNode))
		noError(t, s.admin(pair[0]).RemoveNode(t.Context(), pair[0], false))
		s.stop(pair[0])
		operator = s.admin(pair[1])
	}
	for _, name := range []string{"a", "admin@a", "b", "admin@b"} {
		if certificate(t, operator, name) != nil {
			t.Errorf("%s stays enrolled", name)
		}
	}
	former := s.nodes["a"].dir
	removed := []*pki.Credentials{
		expect.Value(pki.LoadCredentials(former)), expect.Value(enrol.Open(former)),
		expect.Value(expect.Value(pki.LoadCA(former)).NewCredentials(pki.Identity{Name: "d", Role: pki.RoleNode, Node: "d"})),
	}
	s.start("c")
	eventually(t, "c learns of the removals",
		func() bool { return expect.Value(roster.Load(s.nodes["c"].dir)).Named("b") == nil })

	// Without a leader, c cannot apply its log again, so only its file tells it of the removals.
	s.stop("c", "d", "e")
	s.start("c")
	for _, creds := range removed {
		if !refuses(t, creds, s.addr("c")) {
			t.Errorf("c accepts %s, of a removed node", creds.Identity())
		}
	}
}

// A change of disks keeps the key. A removal does not, and the removed node does not hold up a rotation.
func TestReplacementAndRemoval(t *testing.T) {
	s := startSite(t, "a", "b", "c")
	operator := s.admin("a")
	mount := expect.Value(login(t, newToken(t, operator, pki.RoleMount), "desk"))
	shares := enrolShares(t, s, "c", "c", "c-3", "desk")
	before := certificate(t, operator, "c")
	s.stop("c")
	c := &s.nodes["c"].opt
	c.Data, c.Bootstrap, c.Join = t.TempDir(), nil, s.addrs()
	s.start("c")
	noError(t, operator.ReplaceNode(t.Context(), "c", "c", c.Listen, nil))
	if after := certificate(t, operator, "c"); after == nil || after.Key != before.Key || !after.Member {
		t.Fatalf("c's enrolment became %+v", after)
	}
	noError(t, reach(t, shares["share@c"], s.addr("a")))
	noError(t, operator.RemoveNode(t.Context(), "c", true))
	for name, stays := range map[string]bool{
		"c": false, "share@c": false, "share@c-2": false, "share@c-3": true, "share@desk": true,
	} {
		if enrolled := certificate(t, operator, name) != nil; enrolled != stays {
			t.Fatalf("after the removal of c, %s is enrolled: %t", name, enrolled)
		}
	}
	eventually(t, "c's share is refused", func() bool { return refuses(t, shares["share@c"], s.addr("a")) })

	expect.Value(operator.RotateCA(t.Context()))
	removedFirst := []string{s.addr("c"), s.addr("a")}
	defer (&enrol.Renewer{
		Credentials: mount, Addrs: func() []string { return removedFirst }, Dial: transport.Dialer(mount),
		Every: 50 * time.Millisecond,
	}).Start()()
	eventually(t, "the mount switches", func() bool { return !certificate(t, operator, "mount@desk").OldCA })
}

// enrolShares enrols a share for each host, with tokens that c has created. It returns them by name.
func enrolShares(t *testing.T, s *site, hosts ...string) map[string]*pki.Credentials {
	creds := expect.Value(enrol.Open(s.nodes["c"].dir))
	target := &config.Target{Addrs: s.addrs(), Credentials: creds, Dial: transport.Dialer(creds)}
	accounts := expect.Value(accountrpc.Dial(target))
	defer accounts.Close()
	noError(t, accounts.Activate(t.Context()))
	creator, shares := s.admin("c"), map[string]*pki.Credentials{}
	for _, host := range hosts {
		share := expect.Value(login(t, newToken(t, creator, pki.RoleShare), host))
		shares[share.Identity().Name] = share
	}
	return shares
}

// The only survivor has also lost the key of its admin identity.
func TestRecovery(t *testing.T) {
	s := startSite(t, "a", "b")
	mount := expect.Value(login(t, newToken(t, s.admin("a"), pki.RoleMount), "desk"))
	a := s.nodes["a"]
	lost := []*pki.Credentials{expect.Value(enrol.Open(a.dir)), expect.Value(pki.LoadCredentials(s.nodes["b"].dir))}
	s.stop("a", "b")
	survivor := expect.Value(node.OpenSurvivor(a.opt.Data, a.opt.Logger))
	expect.Value(survivor.Recover())
	noError(t, survivor.Close())
	lost[0] = expect.Value(pki.NewCredentials(lost[0].Material())) // so that it does not follow the file
	noError(t, os.RemoveAll(enrol.AdminDir(a.dir)))
	s.start("a")
	eventually(t, "the lost keys are revoked", func() bool {
		return refuses(t, lost[0], s.addr("a")) && refuses(t, lost[1], s.addr("a"))
	})
	noError(t, reach(t, mount, s.addr("a")))
	s.join("c", newToken(t, s.admin("a"), pki.RoleNode))
}

func TestRotation(t *testing.T) {
	s := startSite(t, "a", "b", "c")
	operator := s.admin("a")
	oldCA := expect.Value(pki.LoadCA(s.nodes["a"].dir))
	unused := newToken(t, operator, pki.RoleMount)
	running := expect.Value(login(t, newToken(t, operator, pki.RoleMount), "running"))
	idle := expect.Value(login(t, newToken(t, operator, pki.RoleMount), "idle"))
	addrs := s.addrs()
	defer (&enrol.Renewer{
		Credentials: running, Addrs: func() []string { return addrs }, Dial: transport.Dialer(running),
		Every: 100 * time.Millisecond,
	}).Start()()

	s.stop("c")
	rotated := make(chan error, 1)
	go func() {
		_, err := operator.RotateCA(t.Context())
		rotated <- err
	}()
	switched := func(name string) bool {
		noError(t, reach(t, idle, s.addr("a")))
		noError(t, reach(t, idle, s.addr("b")))
		return certificate(t, operator, "mount@idle").OldCA && !certificate(t, operator, name).OldCA
	}
	eventually(t, "the running machines switch", func() bool {
		return switched("a") && switched("b") && switched("mount@running")
	})
	s.start("c")
	noError(t, <-rotated)
	eventually(t, "c fetches the CA", func() bool { return switched("c") && switched("admin@c") })

	noError(t, (&enrol.Renewer{Credentials: idle, Addrs: s.addrs, Dial: transport.Dialer(idle)}).Renew(t.Context()))
	impostor := expect.Value(oldCA.NewCredentials(pki.Identity{Name: "a", Role: pki.RoleNode, Node: "a"})).Material()
	for _, creds := range []*pki.Credentials{running, idle, expect.Value(enrol.Open(s.nodes["c"].dir))} {
		noError(t, reach(t, creds, s.addr("c")))
		if _, err := pki.Verify([]*x509.Certificate{impostor.Certificate}, creds.Material().CAs); err == nil {
			t.Errorf("%s still trusts the old CA", creds.Identity())
		}
	}
	_, err := login(t, unused, "late")
	wantError(t, err, errors.KindNotExist, "the CA was rotated")
	s.join("d", newToken(t, operator, pki.RoleNode))
}

// After a power cut, the first node to answer may be the one that was off during a rotation.
func TestClientWaitsForANodeThatMissedARotation(t *testing.T) {
	s := startSite(t, "a", "b", "c")
	operator := s.admin("a")
	s.stop("c")
	var rotation sync.WaitGroup
	waitForC, giveUp := context.WithCancel(t.Context())
	rotation.Go(func() { _, _ = operator.RotateCA(waitForC) })
	eventually(t, "a's admin switches", func() bool {
		return certificate(t, operator, "c").OldCA && !certificate(t, operator, "admin@a").OldCA
	})
	giveUp()
	rotation.Wait()
	s.stop("a", "b")
	s.start("c")

	operator = s.admin("a")
	status := expect.Value(operator.Status(t.Context()))
	isNamed := func(n admin.Node) bool { return n.Details == nil && strings.Contains(n.Error, "a replaced CA") }
	if !slices.ContainsFunc(status.Nodes, isNamed) {
		t.Errorf("the status does not say why c is not trusted: %+v", status.Nodes)
	}
	s.start("a", "b")
	if status, isHealthy, err := operator.WaitHealthy(t.Context(), patience, nil); !isHealthy {
		t.Fatalf("the cluster has not returned: %+v, %v", status, err)
	}
}

func TestClusterComesBackAfterItsCertificatesEnded(t *testing.T) {
	s := newSite(t, "a", "b")
	s.found(nil)
	for id, ago := range map[string]time.Duration{"a": 2 * pki.Lifetime, "b": -2 * pki.Lifetime} { // b's clock was ahead
		dir := s.nodes[id].dir
		age(t, dir, dir, ago)
		age(t, enrol.AdminDir(dir), dir, ago)
	}
	s.start("a", "b")
	for _, id := range []string{"a", "b"} {
		newToken(t, s.admin(id), pki.RoleMount)
	}
}

// A plain cluster gets credentials, and later new ones. The first roster needs several catalog commands.
func TestFoundingAnExistingCluster(t *testing.T) {
	s := newSite(t, "a")
	s.plain = true
	s.start("a")
	_, err := s.admin("a").CreateToken(t.Context(), admin.TokenOptions{Role: "mount"})
	wantError(t, err, errors.KindNotSupported, "does not use TLS")
	s.plain = false
	for _, extra := range []int{roster.EntriesMax - 3, 0} {
		s.stop("a")
		s.found(nil)
		r := expect.Value(roster.Load(s.nodes["a"].dir))
		for n := range extra {
			r.Entries = append(r.Entries,
				roster.Entry{Name: fmt.Sprint("mount@", n), Key: fmt.Sprint(n), Role: pki.RoleMount})
		}
		noError(t, r.Save(s.nodes["a"].dir))
		s.start("a")
		operator := s.admin("a")
		noError(t, reach(t, expect.Value(login(t, newToken(t, operator, pki.RoleMount), "desk")), s.addr("a")))
		if list := expect.Value(operator.Certificates(t.Context())); len(list) != extra+3 {
			t.Fatalf("%d keys are enrolled, want %d", len(list), extra+3)
		}
		if extra > 0 {
			_, err := login(t, newToken(t, operator, pki.RoleMount), "desk")
			wantError(t, err, errors.KindNoSpace, "limit of 1024")
		}
	}
}
