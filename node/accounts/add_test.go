package accounts

import (
	"bytes"
	"fmt"
	"strings"
	"syscall"
	"testing"

	"dfs/fs"
	"dfs/fs/layout"
	"dfs/internal/auth/account"
	"dfs/internal/base/errors"
	"dfs/internal/wire/accountpb"
	"dfs/tests/support/expect"
)

type request = accountpb.AddRequest

const sharedFolder = "shared 0:70000 2770"

func TestAddMakesTheFolders(t *testing.T) {
	l := newLeader(t)
	inherited := account.WidenACL(account.SharedACL(), syscall.S_IFDIR)
	l.must(l.files.SetXattr(t.Context(), superuser, fs.RootIno, layout.XattrACLDefault, inherited, 0))
	reply := expect.Value(l.add(&request{Name: "Anna", QuotaBlocks: 100}))
	l.wantUID(&request{Name: "ben", Uid: new(uint32(1000))}, 1000)
	l.wantHomes("Anna 70001:70001 700, ben 1000:1000 700, " + sharedFolder)
	if len(reply.GetWarnings()) > 0 || len(l.quotas) != 1 || l.quotas["/home/Anna"] != 100 {
		t.Errorf("the warnings are %q, and the quotas %v", reply.GetWarnings(), l.quotas)
	}
	for path, want := range map[string][]byte{"/home": nil, "/home/Anna": nil, "/home/shared": account.SharedACL()} {
		if acl, _ := l.files.GetXattr(t.Context(), superuser, l.lookup(path), layout.XattrACLDefault); !bytes.Equal(acl, want) {
			t.Errorf("%s has the default ACL %x", path, acl)
		}
	}
}

func TestARefusedAddChangesNothing(t *testing.T) {
	l := newLeader(t)
	l.wantUID(&request{Name: "anna"}, account.FirstUID)
	l.mkdir("/home", "Old", folder{uid: 1000, gid: 100, mode: 0o700})
	l.mkdir("/home", "roots", folder{mode: 0o700})
	l.mkdir("/home", "annas", folder{uid: account.FirstUID, mode: 0o700})
	expect.Value(l.files.Symlink(t.Context(), superuser, l.lookup("/home"), "link", "anna"))
	var keys []*accountpb.Key
	for i := range account.KeysMax + 1 {
		keys = append(keys, keyOf(fmt.Sprint(i), ""))
	}
	l.step = func(name string, _ func() error) error { return fmt.Errorf("the step %s has run", name) }
	for _, c := range []struct {
		in   *request
		kind errors.Kind
		text string
	}{
		{&request{Name: "ANNA"}, errors.KindExist, "anna exists already"},
		{&request{Name: "anna", Adopt: true}, errors.KindExist, "anna exists already"},
		{&request{Name: ".."}, errors.KindInvalid, "not valid"},
		{&request{Name: "Shared", Adopt: true}, errors.KindInvalid, "reserved"},
		{&request{Name: "ben", Uid: new(uint32(0))}, errors.KindInvalid, "uid 0"},
		{&request{Name: "ben", Uid: new(uint32(account.FirstUID))}, errors.KindExist, "belongs to the account anna"},
		{&request{Name: "ben", QuotaBlocks: -1}, errors.KindInvalid, "a quota"},
		{&request{Name: "ben", Id: strings.Repeat("x", 65)}, errors.KindInvalid, "too long"},
		{&request{Name: "ben", Password: []byte{}}, errors.KindInvalid, "a password or a key"},
		{&request{Name: "ben", Password: []byte("short")}, errors.KindInvalid, "at least 8"},
		{&request{Name: "ben", Keys: keys}, errors.KindInvalid, "at most 16 keys"},
		{&request{Name: "ben", Keys: []*accountpb.Key{{Fingerprint: "MD5:00"}}}, errors.KindInvalid, "SHA256"},
		{&request{Name: "ben", Adopt: true}, errors.KindNotExist, "no /home/ben to adopt"},
		{&request{Name: "Old"}, errors.KindExist, "add --adopt"},
		{&request{Name: "Old", Uid: new(uint32(1000))}, errors.KindExist, "add --adopt"},
		{&request{Name: "old", Adopt: true}, errors.KindExist, "only in case"},
		{&request{Name: "Old", Adopt: true, Uid: new(uint32(1001))}, errors.KindInvalid, "belongs to uid 1000"},
		{&request{Name: "roots", Adopt: true}, errors.KindInvalid, "belongs to uid 0"},
		{&request{Name: "annas", Adopt: true}, errors.KindExist, "belongs to the account anna"},
		{&request{Name: "link", Adopt: true}, errors.KindNotDir, "not a directory"},
	} {
		_, err := l.add(c.in)
		l.wantError(err, c.kind, c.text)
	}
}

func TestAnOldNodeStopsAddBeforeItsFirstChange(t *testing.T) {
	l := newLeader(t)
	l.step = func(name string, _ func() error) error { return errors.New(errors.KindBusy, "no %s", name) }
	_, err := l.add(&request{Name: "anna"})
	l.wantError(err, errors.KindBusy, "no activate")
}

func TestAdoptionKeepsOwnersAndPermissions(t *testing.T) {
	l := newLeader(t)
	l.mkdir("/", "home", folder{gid: 100, mode: 0o777})
	l.mkdir("/home", "shared", folder{mode: 0o755})
	for name, c := range map[string]struct{ uid, gid, wantGID uint32 }{
		"anna": {uid: 1000, gid: 100, wantGID: 100},
		"ben":  {uid: 1001, gid: 0, wantGID: 1001},
		"cleo": {uid: 1002, gid: account.SharedGID, wantGID: 1002},
	} {
		l.mkdir("/home", name, folder{uid: c.uid, gid: c.gid, mode: 0o750})
		reply := expect.Value(l.add(&request{Name: name, Adopt: true}))
		if a := reply.GetAccount(); a.GetUid() != c.uid || a.GetGid() != c.wantGID {
			t.Errorf("%s has become %v", name, a)
		}
		for _, want := range []string{"may change /home", "has the mode 750", "/home/shared is not"} {
			if !strings.Contains(strings.Join(reply.GetWarnings(), "\n"), want) {
				t.Errorf("the warnings lack %q: %q", want, reply.GetWarnings())
			}
		}
	}
	l.wantHomes("anna 1000:100 750, ben 1001:0 750, cleo 1002:70000 750, shared 0:0 755")
	if home := expect.Value(l.files.GetAttr(t.Context(), superuser, l.lookup("/home"))); home.Attr.Mode&0o777 != 0o777 {
		t.Errorf("/home has the mode %o", home.Attr.Mode)
	}
	if len(l.quotas) > 0 {
		t.Errorf("quotas were set: %v", l.quotas)
	}
}

func TestARetryOfAddChangesNothing(t *testing.T) {
	l := newLeader(t)
	l.wantUID(&request{Id: "first", Name: "anna"}, account.FirstUID)
	commands := len(l.log)
	l.service = l.newService()
	l.wantUID(&request{Id: "first", Name: "anna"}, account.FirstUID)
	_, err := l.add(&request{Id: "second", Name: "anna"})
	l.wantError(err, errors.KindExist, "exists already")
	if len(l.log) != commands {
		t.Errorf("%d more commands", len(l.log)-commands)
	}
}

func TestAddIsInterruptedAtEachStep(t *testing.T) {
	for _, c := range []struct {
		name        string
		takesEffect bool
		uid         *uint32
	}{{name: "before"}, {name: "after", takesEffect: true}, {name: "after, with a uid", takesEffect: true, uid: new(uint32(1000))}} {
		t.Run(c.name, func(t *testing.T) {
			steps := 0
			for interruptAdd(t, steps, c.takesEffect, c.uid) {
				steps++
			}
			if steps < 15 {
				t.Errorf("Add has only %d steps", steps)
			}
		})
	}
}

// interruptAdd fails the step with that number, and tries again. It returns false if there is no such step.
func interruptAdd(t *testing.T, step int, takesEffect bool, uid *uint32) bool {
	l := newLeader(t)
	in := &request{Id: "same", Name: "anna", Uid: uid, QuotaBlocks: 100}
	failed, left := "", step
	l.step = func(name string, change func() error) error {
		left--
		if left >= 0 {
			return change()
		}
		failed = name
		if takesEffect {
			l.must(change())
		}
		return errors.Of(errors.KindUnavailable)
	}
	if _, err := l.add(in); (err == nil) != (failed == "") {
		t.Fatalf("step %d (%s): %v", step, failed, err)
	}
	l.interruptNothing()
	l.service = l.newService()
	_, err := l.logInWithKey("anna")
	if exists := err == nil; exists != (len(l.list()) == 1) || exists && l.quotas["/home/anna"] == 0 {
		t.Errorf("step %d (%s): the login gives %v, with %v and the quotas %v", step, failed, err, l.list(), l.quotas)
	}
	ben := expect.Value(l.add(&request{Name: "ben"})).GetAccount().GetUid()
	reply, err := l.add(in)
	if err != nil || len(reply.GetWarnings()) > 0 || reply.GetAccount().GetUid() == ben || l.quotas["/home/anna"] != 100 {
		t.Fatalf("step %d (%s): the retry gives %v, %v, and the quotas %v", step, failed, reply, err, l.quotas)
	}
	l.wantHomes(fmt.Sprintf("anna %d:%[1]d 700, ben %d:%[2]d 700, %s", reply.GetAccount().GetUid(), ben, sharedFolder))
	return failed != ""
}

// Between the reservation and the last step of an Add, its node is deposed and elected again.
func TestAddYieldsToTheLeaderOfAnotherTerm(t *testing.T) {
	for name, other := range map[string]*request{
		"the same name": {Name: "anna", Uid: new(uint32(1000))}, "the same uid": {Name: "ben", Uid: new(uint32(1000))},
	} {
		t.Run(name, func(t *testing.T) {
			l := newLeader(t)
			var login *accountpb.Login
			l.step = func(name string, change func() error) error {
				if name == "quota" {
					l.interruptNothing()
					l.service = l.newService()
					l.wantUID(other, 1000)
					login = expect.Value(l.logInWithKey(other.GetName()))
				}
				return change()
			}
			if _, err := l.add(&request{Name: "anna", Uid: new(uint32(1000)), QuotaBlocks: 1}); err == nil {
				t.Error("both have succeeded")
			}
			if list := l.list(); len(list) != 1 || l.hasEnded(login) {
				t.Errorf("the accounts are %v, or the other login has ended", list)
			}
		})
	}
}

func TestAddOnAFullStore(t *testing.T) {
	l := newLeaderWithBlocks(t, 2048)
	l.wantUID(&request{Name: "anna"}, account.FirstUID)
	l.mkdir("/", "filler", folder{mode: 0o700})
	filler, count := l.lookup("/filler"), 0
	for ; ; count++ {
		if _, err := l.files.Mkdir(t.Context(), superuser, filler, fmt.Sprint(count), 0o700); err != nil {
			break
		}
	}
	_, err := l.add(&request{Name: "ben"})
	l.wantError(err, errors.KindNoSpace, "making the folder ben")
	if list := l.list(); len(list) != 1 {
		t.Errorf("the accounts are %v", list)
	}
	l.must(l.remove("anna"))
	for i := range count {
		l.must(l.files.Rmdir(t.Context(), superuser, filler, fmt.Sprint(i)))
	}
	ben := expect.Value(l.add(&request{Name: "ben"})).GetAccount().GetUid()
	l.wantHomes(fmt.Sprintf("anna 70001:70001 700, ben %d:%[1]d 700, %s", ben, sharedFolder))
}

func TestAutomaticUIDsNeverRepeat(t *testing.T) {
	l := newLeader(t)
	forget := func(name string) {
		l.must(l.remove(name))
		l.must(l.files.Rmdir(t.Context(), superuser, l.lookup("/home"), name))
	}
	l.wantUID(&request{Name: "anna"}, 70001)
	forget("anna")
	l.wantUID(&request{Name: "low", Uid: new(uint32(1000))}, 1000)
	l.wantUID(&request{Name: "high", Uid: new(uint32(100_000))}, 100_000)
	l.wantUID(&request{Name: "anna"}, 70002)
	l.mkdir("/home", "restored", folder{uid: 70010, mode: 0o700})
	l.wantUID(&request{Name: "ben"}, 70011)
	l.wantUID(&request{Name: "cleo", Uid: new(uint32(account.LastUID - 1))}, account.LastUID-1)
	forget("cleo")
	l.wantUID(&request{Name: "last"}, account.LastUID)
	_, err := l.add(&request{Name: "dora"})
	l.wantError(err, errors.KindInvalid, "give one with --uid")
	reply := expect.Value(l.add(&request{Name: "dora", Uid: new(uint32(70010))}))
	if warnings := reply.GetWarnings(); len(warnings) != 1 || !strings.Contains(warnings[0], `also owns "/home/restored"`) {
		t.Errorf("the warnings are %q", warnings)
	}
}

func TestAccountsAreLimited(t *testing.T) {
	l := newLeader(t)
	for i := range uint32(account.AccountsMax - 1) {
		l.put(fmt.Sprint("user", i), 1000+i, nil)
	}
	l.wantUID(&request{Id: "last", Name: "anna"}, account.FirstUID)
	l.wantUID(&request{Id: "last", Name: "anna"}, account.FirstUID)
	_, err := l.add(&request{Name: "ben"})
	l.wantError(err, errors.KindInvalid, "at most 256 accounts")
	l.must(l.remove("user0"))
	l.wantUID(&request{Name: "ben"}, account.FirstUID+1)
}
