package accounts

import (
	"bytes"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"dfs/blockstore"
	"dfs/internal/auth/account"
	"dfs/internal/auth/publiclink"
	"dfs/internal/base/errors"
	"dfs/internal/wire/accountpb"
	"dfs/tests/support/expect"
	"dfs/tests/support/golden"
	"dfs/tests/support/jsonfuzz"
)

func sampleAccount() account.Account {
	return account.Account{Name: "Anna", UID: 70001, GID: 100, Secret: []byte("secret"), Request: "request",
		Password: &account.Password{Passes: 2, MemoryKiB: 19456, Salt: []byte("salt"), Hash: []byte("hash")},
		Keys:     []account.Key{{Fingerprint: account.Fingerprint([]byte(publicKey)), Comment: "anna@laptop"}}}
}

func TestGoldenEntries(t *testing.T) {
	l := newCatalogLeader(t)
	l.must(accountKind.Put(t.Context(), l, "anna", sampleAccount(), 0))
	l.must(highestKind.Put(t.Context(), l, "", 70001, 0))
	made := time.Unix(1700000000, 0).UTC()
	l.must(linkKind.Put(t.Context(), l, "id", publiclink.Link{Maker: "anna", UID: 70001, Path: []byte("/anna/b\xff"),
		Name: []byte("a"), IsFolder: true, Made: made, Expires: made.Add(time.Hour), Password: sampleAccount().Password,
		EndedBy: "ben", Ino: 7, Marks: []byte("marks"), Credential: publiclink.CredentialOf(sampleAccount()),
		History: "cluster/0", Generation: "second"}, 0))
	l.must(linkSettingsKind.Put(t.Context(), l, "", linkSettings{IsOff: true, Generation: "second", EndedBy: "why"}, 0))
	for key, file := range map[string]string{
		"accounts/link/id": "public-link-v1.hex", "accounts/link-settings": "public-links-v1.hex",
		"accounts/user/anna": "account-v1.hex", "accounts/highest-uid": "highest-uid-v1.hex",
	} {
		stored, _ := l.state.CatalogGet(key)
		golden.Check(t, file, stored.Value)
	}
	if e := accountKind.Get(l, "anna"); !reflect.DeepEqual(e.Value, sampleAccount()) {
		t.Errorf("read back: %+v", e)
	}
}

func TestTheLargestAccountsLeaveRoomInTheCatalog(t *testing.T) {
	a := account.Account{Name: strings.Repeat("a", 32), UID: 1 << 31, GID: 1 << 31, Secret: make([]byte, 32),
		Request: strings.Repeat("r", 64), Password: account.HashPassword(password)}
	for i := range account.KeysMax {
		a.Keys = append(a.Keys, account.Key{Fingerprint: account.Fingerprint(fmt.Append(nil, i)),
			Comment: strings.Repeat("c", account.CommentBytesMax)})
	}
	if size := len(expect.Value(accountKind.Encode(a))); size*account.AccountsMax > blockstore.CatalogBytesMax/3 {
		t.Errorf("an account takes %d bytes", size)
	}
	for i := range a.Keys {
		a.Keys[i].Comment = strings.Repeat("<", account.CommentBytesMax) // JSON spends six bytes on each
	}
	if size := len(expect.Value(accountKind.Encode(a))); size > blockstore.CatalogValueBytesMax {
		t.Errorf("an account with escapes takes %d bytes", size)
	}
}

func FuzzAccount(f *testing.F) {
	jsonfuzz.Run(f, func(t *testing.T, document []byte) {
		a, err := accountKind.Decode(document)
		if id := a.Identity(); err == nil && (id.UID == 0 || id.GID == 0 || strings.Contains(a.Name, "/")) {
			t.Errorf("accepted: %+v", a)
		}
	}, expect.Value(accountKind.Encode(sampleAccount())))
}

func TestAnUnreadableAccountAndItsRemedy(t *testing.T) {
	newer, root := accountKind, sampleAccount()
	newer.Format++
	root.UID = 0
	for kind, stored := range map[errors.Kind][]byte{
		errors.KindCorrupt: []byte("{"),
		errors.KindTooNew:  expect.Value(newer.Encode(sampleAccount())),
		errors.KindInvalid: expect.Value(accountKind.Encode(root)),
	} {
		l := newLeader(t)
		l.wantUID(&request{Name: "anna"}, 70001)
		l.wantUID(&request{Name: "ben"}, 70002)
		anna, ben := expect.Value(l.logInWithKey("anna")), expect.Value(l.logInWithKey("ben"))
		l.overwrite("accounts/user/anna", stored)

		if list := l.list(); len(list) != 2 || !strings.Contains(list[0].GetError(), "dfs user rm") || list[1].GetUid() == 0 {
			t.Errorf("the list is %v", list)
		}
		if _, err := l.logInWithKey("anna"); err == nil || !l.hasEnded(anna) || l.hasEnded(ben) {
			t.Errorf("%v: anna can log in (%v), or ben cannot", kind, err)
		}
		_, err := l.service.Change(l.admin(), &accountpb.ChangeRequest{Name: "anna", Password: []byte(password)})
		l.wantError(err, kind, "accounts/user/anna")
		for _, in := range []*request{{Name: "anna", Adopt: true}, {Name: "cleo", Uid: new(uint32(70001))}} {
			_, err = l.add(in)
			l.wantError(err, kind, accountKind.Remedy)
		}
		if now := accountKind.Get(l, "anna"); !bytes.Equal(now.Stored, stored) {
			t.Errorf("%v: the entry has become %s", kind, now.Stored)
		}

		l.must(l.remove("anna"))
		l.wantUID(&request{Name: "anna", Adopt: true}, 70001)
	}
}

func TestAnUnreadableHighestUIDAndItsRemedy(t *testing.T) {
	l := newLeader(t)
	l.wantUID(&request{Name: "anna"}, 70001)
	l.must(l.remove("anna"))
	l.overwrite(highestKind.Prefix, []byte("{"))
	for _, noRemedy := range []*request{{Name: "low", Uid: new(uint32(1000))}, {Name: "anna", Adopt: true}} {
		expect.Value(l.add(noRemedy))
		_, err := l.add(&request{Name: "ben"})
		l.wantError(err, errors.KindCorrupt, highestKind.Remedy)
	}
	l.wantUID(&request{Name: "cleo", Uid: new(uint32(80000))}, 80000)
	l.wantUID(&request{Name: "dora"}, 80001)
}
