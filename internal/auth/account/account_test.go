package account

import (
	"bytes"
	"encoding/hex"
	"strings"
	"syscall"
	"testing"

	"dfs/internal/auth/pki"
	"dfs/internal/base/errors"
)

func TestNames(t *testing.T) {
	for _, name := range []string{"a", "Anna", "anna.m-2_", "rooted", strings.Repeat("a", 32)} {
		if err := CheckName(name); err != nil {
			t.Errorf("%q: %v", name, err)
		}
	}
	for _, name := range []string{"", ".", "..", ".dfs", "a/b", "a b", " anna", "anna\n", "anna.", "anna-", "-anna", "1000",
		"a:b", "zoë", "\u212aim", "a\x00", "a\x1b[31m", strings.Repeat("a", 33), strings.Repeat("a", 1<<20),
		"root", "Root", "SHARED", "nobody", "global", "homes", "printers"} {
		err := CheckName(name)
		if !errors.Is(err, errors.KindInvalid) || len(err.Error()) > 250 || strings.ContainsAny(err.Error(), "\n\x00\x1b") {
			t.Errorf("%.40q: %.300v", name, err)
		}
	}
	if id := ID(" Anna "); id != "anna" {
		t.Errorf("the id is %q", id)
	}
}

func TestAStoredAccountIsNeverRoot(t *testing.T) {
	for _, a := range []Account{
		{Name: "anna", GID: 1}, {Name: "anna", UID: 1}, {Name: "..", UID: 1, GID: 1},
		{Name: "anna", UID: 65534, GID: 1}, {Name: "anna", UID: 65535, GID: 1},
		{Name: "anna", UID: 1<<32 - 1, GID: 1}, {Name: "anna", UID: SharedGID, GID: 1},
	} {
		if err := a.Validate(); !errors.Is(err, errors.KindInvalid) {
			t.Errorf("%+v: %v", a, err)
		}
	}
	for uid := uint32(FirstUID); uid <= LastUID; uid++ {
		if err := CheckUID(uid); err != nil {
			t.Fatal(err)
		}
	}
}

func TestIdentity(t *testing.T) {
	id := Account{Name: "anna", UID: 1000, GID: 100}.Identity()
	id.Cluster = "one"
	if err := id.Validate(); err != nil || TopsOf(id) == nil || TopsOf(pki.Identity{Name: "client@account:anna"}) != nil {
		t.Errorf("%+v: %v", id, err)
	}
}

func TestPasswordRules(t *testing.T) {
	for password, want := range map[string]string{
		"12345678": "", " spaces ": "", "пароль12": "", strings.Repeat("x", PasswordBytesMax): "",
		"1234567": "at least 8", "äöüäöüä": "at least 8", strings.Repeat("e\u0301", 7): "at least 8",
		strings.Repeat("x", PasswordBytesMax+1): "longer than", "first\nsecond": "line break", "12345678\x00": "control",
	} {
		err := CheckPassword(password)
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%.20q: got %v, want %q", password, err, want)
		}
		if err != nil && strings.Contains(err.Error(), password) {
			t.Errorf("the error quotes the password: %v", err)
		}
	}
}

func TestAPasswordMatchesInEachSpelling(t *testing.T) {
	long := strings.Repeat("x", 72)
	hash := HashPassword(long + " café")
	for end, want := range map[string]bool{
		" café": true, " cafe\u0301": true, " caf\xe9": true, "": false, " café ": false, " Café": false,
	} {
		if hash.Matches(long+end) != want {
			t.Errorf("with the end %q, the match is not %t", end, want)
		}
	}
	if again := HashPassword(long + " café"); bytes.Equal(again.Hash, hash.Hash) {
		t.Error("two hashes have the same salt")
	}
	if (*Password)(nil).Matches("") || new(Password).Matches("") {
		t.Error("a missing hash matches")
	}
}

// The vector is that of Argon2's reference implementation for Argon2id with t=2, m=256 and p=1.
func TestAStoredHashKeepsItsParameters(t *testing.T) {
	hash, err := hex.DecodeString("9dfeb910e80bad0311fee20f9c0e2b12c17987b4cac90c2ef54d5b3021c68bfe")
	stored := Password{Passes: 2, MemoryKiB: 256, Salt: []byte("somesalt"), Hash: hash}
	if err != nil || !stored.Matches("password") {
		t.Errorf("no match: %v", err)
	}
}

func TestKeys(t *testing.T) {
	const ofNothing = "SHA256:47DEQpj8HBSa+/TImW+5JCeuQeRkm5NMpJWZG3hSuFU"
	key := Key{Fingerprint: Fingerprint(nil), Comment: strings.Repeat("c", CommentBytesMax)}
	a := Account{Keys: []Key{key}}
	if err := key.Validate(); err != nil || !a.HasKey(ofNothing) || a.HasKey(key.Comment) {
		t.Errorf("%+v: %v", key, err)
	}
	for _, k := range []Key{{}, {Fingerprint: ofNothing + "\n"}, {Fingerprint: ofNothing, Comment: key.Comment + "c"}} {
		if k.Validate() == nil {
			t.Errorf("accepted: %+v", k)
		}
	}
}

// The nodes of two versions must agree on a ticket. The MAC is that of RFC 4231, test case 2.
func TestTickets(t *testing.T) {
	const share, want = "what do ya want for nothing?", "anna/7/W9zBRr9gdU5qBCQmCJV1x1oAPwidJzmDnexYuWTsOEM"
	a := Account{Name: "Anna", Secret: []byte("Jefe")}
	if ticket := a.Ticket(share, 7); ticket != want || !a.Accepts(want, share, 7) {
		t.Errorf("the ticket is %s", ticket)
	}
	partial, changed := Account{Name: "Anna"}, Account{Name: "Anna", Secret: []byte("new")}
	for why, isAccepted := range map[string]bool{
		"another share": a.Accepts(want, "other", 7), "another version": a.Accepts(want, share, 8),
		"another secret": changed.Accepts(want, share, 7), "no secret": partial.Accepts(partial.Ticket(share, 7), share, 7),
	} {
		if isAccepted {
			t.Errorf("accepted with %s", why)
		}
	}
	for ticket, want := range map[string]uint64{want: 7, "anna": 0, "anna/-1/x": 0, "anna/99999999999999999999/x": 0} {
		if id, version := ParseTicket(ticket); id != "anna" || version != want {
			t.Errorf("%q claims %q and %d", ticket, id, version)
		}
	}
}

func TestWidenACL(t *testing.T) {
	// The owner, the user 1000, the group, the group 100, the mask and the others, and then a torn entry.
	acl := func(groupAndMask byte) []byte {
		const none = 0xff
		return []byte{2, 0, 0, 0, 1, 0, 6, 0, none, none, none, none, 2, 0, 4, 0, 0xe8, 3, 0, 0,
			4, 0, groupAndMask, 0, none, none, none, none, 8, 0, 0, 0, 100, 0, 0, 0,
			0x10, 0, groupAndMask, 0, none, none, none, none, 0x20, 0, 0, 0, none, none, none, none, 4, 0, 0}
	}
	for mode, want := range map[uint32]byte{syscall.S_IFREG | 0o777: 6, syscall.S_IFDIR: 7} {
		given := acl(0)
		if got := WidenACL(given, mode); !bytes.Equal(got, acl(want)) || !bytes.Equal(given, acl(0)) {
			t.Errorf("mode %o: %x from %x", mode, got, given)
		}
	}
	if got := WidenACL(nil, 0); len(got) > 0 {
		t.Errorf("an empty ACL has become %x", got)
	}
}
