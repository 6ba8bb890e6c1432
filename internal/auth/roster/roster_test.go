package roster

import (
	"bytes"
	"crypto/x509"
	"encoding/asn1"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"testing"
	"time"

	"dfs/internal/auth/pki"
	"dfs/internal/base/errors"
	"dfs/tests/support/expect"
	"dfs/tests/support/golden"
)

var epoch = time.Unix(1_800_000_000, 0).UTC()

func sample() *Roster {
	client := Grant{Role: pki.RoleClient, UID: 1, GID: 2, Groups: []uint32{3}, Subtree: "/a", ReadOnly: true}
	return &Roster{
		Cluster: "c1", Sequence: 7, Trust: Trust{CAs: [][]byte{{1}, {2}}, Cross: [][]byte{{3}}},
		Entries: []Entry{
			{Name: "a", Key: "01", Role: pki.RoleNode, Node: "a", Enrolled: epoch, Expires: epoch, Issuer: "02",
				Member: true, Replaced: "03"},
			{Name: "client@b", Key: "04", Grant: client, Token: "05", Enrolled: epoch, Expires: epoch, Issuer: "02"},
		},
		Tokens: []Token{{Hash: "05", Grant: client, Creator: "admin@a", Expires: epoch, Uses: 2, Used: 1}},
	}
}

func TestGolden(t *testing.T) {
	rows := expect.Value(sample().Rows())
	var all []byte
	for _, key := range slices.Sorted(maps.Keys(rows)) {
		all = fmt.Appendf(all, "%s %s\n", key, rows[key])
	}
	golden.Check(t, "rows-v1.hex", all)
	if got := expect.Value(FromRows(rows)); !reflect.DeepEqual(got, sample()) {
		t.Errorf("the rows became %+v", got)
	}
	dir := t.TempDir()
	if err := sample().Save(dir); err != nil {
		t.Fatal(err)
	}
	golden.Check(t, "roster-v1.hex", expect.Value(os.ReadFile(filepath.Join(dir, File))))
	golden.Check(t, "statement-v1.hex", statement(sample().Entries[1].Identity("c1", "client@b"), pki.Fingerprint{1}, 7))
	golden.Check(t, "voucher-v1.hex", expect.Value(asn1.Marshal(voucher{version, []link{{7, "a", []byte{1}, []byte{2}}}})))
}

// history is a cluster's rosters, one for each change.
type history struct {
	ca       *pki.CA
	versions []*Roster
}

func (h *history) change(edit func(*Roster)) {
	r := &Roster{Cluster: h.ca.Cluster()}
	if len(h.versions) > 0 {
		r = h.latest().Clone()
	}
	edit(r)
	r.Sequence++
	h.versions = append(h.versions, r)
}

func (h *history) latest() *Roster { return h.versions[len(h.versions)-1] }

// certify makes a key and a certificate that signer vouches for, unless signer is nil.
func (h *history) certify(signer *pki.Material, role pki.Role, name string, sequence uint64) *pki.Material {
	key, id := expect.Value(pki.NewKey()), Grant{Role: role}.Identity(h.ca.Cluster(), name)
	var opt pki.IssueOptions
	if signer != nil {
		opt.Voucher = expect.Value(Vouch(*signer, id, expect.Value(pki.KeyFingerprint(key.Public())), sequence))
	}
	return &pki.Material{Key: key, Certificate: expect.Value(h.ca.Issue(id, key.Public(), opt))}
}

func (h *history) enrol(leader *pki.Material, role pki.Role, name string) *pki.Material {
	m := h.certify(leader, role, name, uint64(len(h.versions)+1))
	h.change(func(r *Roster) {
		r.Entries = append(r.Entries, Entry{Name: name, Key: pki.FingerprintOf(m.Certificate).String(), Role: role})
	})
	return m
}

func peerOf(cert *x509.Certificate) pki.Peer {
	return pki.Peer{Identity: expect.Value(pki.IdentityOf(cert)), Certificate: cert}
}

func accepts(r *Roster, m *pki.Material) bool {
	_, err := r.Accept(peerOf(m.Certificate))
	return err == nil
}

// Each node enrols the next and is then removed.
func TestOldRostersAcceptLaterKeysButNoRemovedOnes(t *testing.T) {
	h := &history{ca: expect.Value(pki.NewCA())}
	leader := h.enrol(nil, pki.RoleNode, "n0")
	for n := 1; n < linksMax; n++ {
		removed := leader
		leader = h.enrol(removed, pki.RoleNode, fmt.Sprintf("n%062d", n))
		h.change(func(r *Roster) { r.Remove(peerOf(removed.Certificate).Name) })
		if accepts(h.latest(), removed) {
			t.Fatalf("generation %d: the removed node is accepted", n)
		}
		if accepts(h.latest(), h.certify(removed, pki.RoleNode, "new", 1000)) {
			t.Fatalf("generation %d: a removed node can vouch", n)
		}
	}
	mount := h.enrol(leader, pki.RoleMount, "mount@desk")
	for _, r := range h.versions {
		if !accepts(r, leader) || !accepts(r, mount) {
			t.Errorf("roster %d refuses a key that was enrolled later", r.Sequence)
		}
	}
	h.change(func(r *Roster) { r.Remove("mount@desk") })
	if accepts(h.latest(), mount) {
		t.Error("a revoked key is accepted")
	}
}

func TestSignatureOfTheCAIsNotEnough(t *testing.T) {
	h := &history{ca: expect.Value(pki.NewCA())}
	node := h.enrol(nil, pki.RoleNode, "a")
	mount := h.enrol(node, pki.RoleMount, "mount@desk")
	r := h.latest()
	asAdmin := expect.Value(h.ca.Issue(pki.Identity{Name: "boss", Role: pki.RoleAdmin}, mount.Key.Public(),
		pki.IssueOptions{Voucher: pki.VoucherOf(mount.Certificate)}))
	if id := expect.Value(r.Accept(peerOf(asAdmin))); id.Role != pki.RoleMount || id.Name != "mount@desk" {
		t.Errorf("a key that is enrolled as a mount acts as %s", id)
	}
	for name, refused := range map[string]bool{
		"no voucher":               !accepts(r, h.certify(nil, pki.RoleAdmin, "x", 0)),
		"a mount's voucher":        !accepts(r, h.certify(mount, pki.RoleAdmin, "x", 1000)),
		"another role than signed": !accepts(h.versions[0], &pki.Material{Certificate: asAdmin}),
	} {
		if !refused {
			t.Errorf("%s: accepted", name)
		}
	}
}

func TestTokensAreBoundedAndPruned(t *testing.T) {
	r, mount := &Roster{Cluster: "c1"}, Grant{Role: pki.RoleMount}
	for range TokensMax {
		expect.Value(r.AddToken(mount, 1, time.Hour, "admin@a", epoch))
	}
	if _, err := r.AddToken(mount, 1, time.Hour, "admin@a", epoch); !errors.Is(err, errors.KindNoSpace) {
		t.Errorf("one token too many: %v", err)
	}
	r.Tokens[5].Used = 1
	last := expect.Value(r.AddToken(mount, 1, 2*time.Hour, "admin@a", epoch))
	if len(r.Tokens) != TokensMax {
		t.Errorf("%d tokens after a used one made room", len(r.Tokens))
	}
	r.PruneTokens(epoch.Add(TokenRetention + 90*time.Minute))
	if len(r.Tokens) != 1 || r.Token(last.Secret.Hash()) == nil {
		t.Errorf("%d tokens are left", len(r.Tokens))
	}
}

func TestTrustKeepsTheLastCAs(t *testing.T) {
	cas := []*pki.CA{expect.Value(pki.NewCA())}
	trust := Trust{CAs: [][]byte{cas[0].Certificate().Raw}}
	for n := range CAsMax + 1 {
		cas = append(cas, expect.Value(cas[n].Successor()))
		trust = expect.Value(trust.Rotated(cas[n], cas[n+1].Certificate()))
	}
	key, current := expect.Value(pki.NewKey()), cas[len(cas)-1]
	cert := expect.Value(current.Issue(pki.Identity{Name: "desk", Role: pki.RoleMount}, key.Public(), pki.IssueOptions{}))
	m := expect.Value(trust.Material(key, cert))
	if len(m.CAs) != 1 || !bytes.Equal(m.CAs[0].Raw, current.Certificate().Raw) {
		t.Errorf("a client trusts %d CAs", len(m.CAs))
	}
	for n, ca := range cas {
		_, err := pki.Verify(append([]*x509.Certificate{cert}, m.Chain...), []*x509.Certificate{ca.Certificate()})
		if kept := n >= len(cas)-CAsMax; kept != (err == nil) {
			t.Errorf("under CA %d: %v", n, err)
		}
	}
}

func FuzzVoucher(f *testing.F) {
	h := &history{ca: expect.Value(pki.NewCA())}
	mount := h.enrol(h.enrol(h.enrol(nil, pki.RoleNode, "a"), pki.RoleNode, "b"), pki.RoleMount, "mount@desk")
	f.Add(pki.VoucherOf(mount.Certificate))
	stranger := expect.Value(pki.NewKey())
	f.Fuzz(func(t *testing.T, voucher []byte) {
		cert, err := h.ca.Issue(peerOf(mount.Certificate).Identity, stranger.Public(), pki.IssueOptions{Voucher: voucher})
		if err == nil && accepts(h.versions[0], &pki.Material{Certificate: cert}) {
			t.Error("a key that nobody vouched for is accepted")
		}
	})
}
