package pki

import (
	"bytes"
	"crypto/ed25519"
	"crypto/x509"
	"net/url"
	"os"
	"path/filepath"
	"reflect"
	"testing"
	"testing/synctest"
	"time"

	"dfs/internal/base/errors"
	"dfs/tests/support/expect"
)

var check = expect.NoError

var wantError = expect.Error

var desk = Identity{Name: "desk", Role: RoleMount}

// clientURI is part of the format: issued certificates have it.
const clientURI = "dfs://c1/v1/client?gid=100&groups=4%2C27&name=Ann%27s+%26+B%C3%B6&read-only=true&" +
	"subtree=%2Fhome%2Fa%3Fb%FF&uid=4294967294"

func TestIdentitySurvivesACertificate(t *testing.T) {
	ca := expect.Value(newCA("c1"))
	id := Identity{
		Cluster: "c1", Name: "Ann's & Bö", Role: RoleClient,
		UID: 1<<32 - 2, GID: 100, Groups: []uint32{4, 27}, Subtree: "/home/a?b\xff", ReadOnly: true,
	}
	voucher := bytes.Repeat([]byte{0xfb, 0xff}, VoucherBytesMax/2)
	cert := expect.Value(ca.Issue(id, expect.Value(NewKey()).Public(), IssueOptions{Voucher: voucher}))
	if got := cert.URIs[0].String(); got != clientURI {
		t.Errorf("the URI is %s", got)
	}
	peer := expect.Value(Verify([]*x509.Certificate{cert}, []*x509.Certificate{ca.Certificate()}))
	if !reflect.DeepEqual(peer.Identity, id) || !bytes.Equal(VoucherOf(cert), voucher) {
		t.Errorf("got %#v with a voucher of %d bytes", peer.Identity, len(VoucherOf(cert)))
	}
}

func TestUnknownLimitsAreRefused(t *testing.T) {
	for _, uri := range []string{
		"dfs://c1/v2/client?name=a", "dfs://c1/v1/client?name=a&quota=1", "dfs://c1/v1/client?name=a&uid=-1",
		"dfs://c1/v1/client?name=a&uid=4294967296", "dfs://c1/v1/client?name=a&uid=1&uid=2",
	} {
		_, err := parseIdentity(expect.Value(url.Parse(uri)))
		wantError(t, err, errors.KindTooNew, "upgrade")
	}
}

func FuzzParseIdentity(f *testing.F) {
	f.Add(clientURI)
	f.Add("dfs://c1/v1/node?name=n1&node=n1")
	f.Fuzz(func(t *testing.T, text string) {
		u, err := url.Parse(text)
		if err != nil {
			return
		}
		if id, err := parseIdentity(u); err == nil && (id.Validate() != nil || id.uri().String() != u.String()) {
			t.Errorf("%q gives %#v", text, id)
		}
	})
}

func TestIssueRefusesBadInput(t *testing.T) {
	ca, key := expect.Value(NewCA()), expect.Value(NewKey()).Public()
	for want, id := range map[string]Identity{
		"unknown role":         {Name: "a", Role: "root"},
		"printable":            {Name: "a\x1b[2J", Role: RoleAdmin},
		"needs a node id":      {Name: "a", Role: RoleNode},
		"only the role node":   {Name: "a", Role: RoleAdmin, Node: "n1"},
		"only the role client": {Name: "a", Role: RoleMount, ReadOnly: true},
		"clean absolute path":  {Name: "a", Role: RoleClient, Subtree: "/a/../b"},
		"too many":             {Name: "a", Role: RoleClient, Groups: make([]uint32, GroupsMax+1)},
	} {
		_, err := ca.Issue(id, key, IssueOptions{})
		wantError(t, err, errors.KindInvalid, want)
	}
	_, err := ca.Issue(desk, make(ed25519.PublicKey, ed25519.PublicKeySize), IssueOptions{})
	wantError(t, err, errors.KindInvalid, "P-256")
}

func TestVerify(t *testing.T) {
	first := expect.Value(NewCA())
	second := expect.Value(first.Successor())
	third := expect.Value(second.Successor())
	leaf := func(ca *CA) *x509.Certificate { return expect.Value(ca.NewCredentials(desk)).Material().Certificate }
	toSecond, toThird := expect.Value(first.CrossSign(second.cert)), expect.Value(second.CrossSign(third.cert))

	// A holder signs with its own key, as if it were a CA.
	holder := expect.Value(first.NewCredentials(desk)).Material()
	template := *leaf(first)
	template.URIs = []*url.URL{Identity{Cluster: first.Cluster(), Name: "x", Role: RoleAdmin}.uri()}
	selfMade := expect.Value(sign(&template, expect.Value(NewKey()).Public(), holder.Certificate, holder.Key))

	type chain = []*x509.Certificate
	for name, tc := range map[string]struct {
		chain chain
		trust *CA
		want  string
	}{
		"direct":                {chain{leaf(first)}, first, ""},
		"two rotations later":   {chain{leaf(third), toThird, toSecond}, first, ""},
		"a link is missing":     {chain{leaf(third), toThird, third.cert}, first, "not signed by a trusted CA"},
		"of a retired CA":       {chain{leaf(first), toSecond, first.cert}, second, "not signed by a trusted CA"},
		"signed by a holder":    {chain{selfMade, holder.Certificate}, first, "not signed by a trusted CA"},
		"of another cluster":    {chain{leaf(expect.Value(NewCA()))}, first, "another cluster"},
		"the CA as an identity": {chain{first.cert}, first, "no dfs identity"},
	} {
		t.Run(name, func(t *testing.T) {
			if _, err := Verify(tc.chain, chain{tc.trust.cert}); tc.want == "" {
				check(t, err)
			} else {
				wantError(t, err, errors.KindForeign, tc.want)
			}
		})
	}
}

func TestCheckDates(t *testing.T) {
	now := time.Now()
	peer := Peer{Identity: desk, Certificate: expect.Value(expect.Value(NewCA()).NewCredentials(desk)).Material().Certificate}
	check(t, peer.CheckDates(now.Add(time.Hour-Backdating)))
	wantError(t, peer.CheckDates(time.Unix(0, 0)), errors.KindPermission, "the clock says 1970-01-01")
	wantError(t, peer.CheckDates(now.Add(Lifetime+time.Hour)), errors.KindPermission, "expired")
}

func TestFiles(t *testing.T) {
	dir, ca := t.TempDir(), expect.Value(NewCA())
	_, err := LoadCredentials(dir)
	wantError(t, err, errors.KindNotExist, CredentialsFile)
	check(t, ca.Save(dir))
	check(t, expect.Value(ca.NewCredentials(desk)).Save(dir))
	if loaded := expect.Value(LoadCA(dir)); !bytes.Equal(expect.Value(loaded.Secret("a")), expect.Value(ca.Secret("a"))) ||
		bytes.Equal(expect.Value(loaded.Secret("b")), expect.Value(ca.Secret("a"))) {
		t.Error("a secret must depend on the key and the label, and on nothing else")
	}
	for name, load := range map[string]func() error{
		CAFile:          func() error { _, err := LoadCA(dir); return err },
		CredentialsFile: func() error { _, err := LoadCredentials(dir); return err },
	} {
		file := filepath.Join(dir, name)
		data := expect.Value(os.ReadFile(file))
		check(t, os.Chmod(file, 0o640))
		wantError(t, load(), errors.KindPermission, "chmod 600 "+file)
		check(t, WriteSecret(file, append([]byte("\ufeff"), bytes.ReplaceAll(data, []byte("\n"), []byte("\r\n"))...)))
		check(t, load())
		check(t, WriteSecret(file, data[:len(data)-40]))
		wantError(t, load(), errors.KindInvalid, "cut short")
	}
	if left := expect.Value(os.ReadDir(dir)); len(left) != 2 {
		t.Errorf("the directory holds %v", left)
	}
}

func TestCredentialsFollowTheirFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir, ca := t.TempDir(), expect.Value(NewCA())
		writer := expect.Value(ca.NewCredentials(desk))
		check(t, writer.Save(dir))
		reader := expect.Value(LoadCredentials(dir))

		next, m := expect.Value(ca.Successor()), writer.Material()
		m.Certificate = expect.Value(next.Issue(desk, m.Key.Public(), IssueOptions{}))
		wantError(t, writer.Replace(m), errors.KindForeign, "trusted CA")
		m.Chain, m.CAs = []*x509.Certificate{expect.Value(ca.CrossSign(next.cert))}, []*x509.Certificate{next.cert}
		check(t, writer.Replace(m))
		time.Sleep(reloadEvery)
		if got := reader.Material(); !got.Certificate.Equal(m.Certificate) || len(got.Chain) != 1 || len(got.CAs) != 1 {
			t.Errorf("after a renewal the reader has %+v", got)
		}

		check(t, WriteSecret(filepath.Join(dir, CredentialsFile), []byte("damaged")))
		time.Sleep(reloadEvery)
		if !reader.Material().Certificate.Equal(m.Certificate) {
			t.Error("a damaged file has replaced good credentials")
		}
	})
}
