package vault

import (
	stderrors "errors"
	"os"
	"testing"
	"time"

	"dfs/internal/base/hostfile/jsonfile"
	"dfs/tests/support/smalldisk"
)

// offer is a call of Advance.
type offer struct {
	key               string // a name for a recovery key; the vault begins with "first"
	made              int64
	forked, isRefused bool
}

func TestAdvance(t *testing.T) {
	disk, _ := smalldisk.Encryptable(t, "32M")
	keys, recipients := map[string]string{}, map[string]string{}
	for _, name := range []string{"first", "second", "third"} {
		keys[name], recipients[name] = newKey(t)
	}
	yesterday, tomorrow := time.Now().AddDate(0, 0, -1).UnixNano(), time.Now().AddDate(0, 0, 1).UnixNano()
	for name, offers := range map[string][]offer{
		"a key that the vault has missed": {{key: "third", made: 3}, {key: "second", made: 2, isRefused: true}},
		"a wrap learns its date":          {{key: "first", made: 2}, {key: "first"}, {key: "second", made: 1, isRefused: true}},
		"dates outlast a recovery":        {{key: "first", made: 1}, {key: "second", made: 2, forked: true}},
		"an older leader sets no date":    {{key: "first", made: 1}, {key: "second"}, {key: "third"}},
		"earlier keys without dates": {{key: "second"}, {key: "third"}, {key: "third", made: 3},
			{key: "first", isRefused: true}, {key: "second", isRefused: true}},
		"a wrap of release 0.5 after a recovery": {{key: "second", forked: true, isRefused: true},
			{key: "second", made: yesterday, forked: true, isRefused: true}, {key: "third", made: tomorrow, forked: true}},
	} {
		t.Run(name, func(t *testing.T) {
			d, current := newDir(t, disk), "first"
			must(t, d.Create(recipients[current], writeLetter))
			for _, o := range offers {
				_, err := d.Advance(RecoveryWrap, Successor{Recipient{Public: recipients[o.key], Made: o.made}, o.forked})
				if !o.isRefused {
					must(t, err)
					current = o.key
				} else if !stderrors.Is(err, ErrNotNewer) {
					t.Fatalf("%+v gives %v", o, err)
				}
				lock(t, d)
				opensWith(t, d, keys[current])
			}
		})
	}
	t.Run("wraps that cannot be judged", func(t *testing.T) {
		d := newDir(t, disk)
		must(t, d.Create(recipients["first"], writeLetter))
		testUnreadableWrap(t, d, Successor{Recipient{Public: recipients["second"]}, true})
	})
}

func testUnreadableWrap(t *testing.T, d Dir, to Successor) {
	path := d.wrapPath(RecoveryWrap)
	newer, err := jsonfile.Encode(wrapMagic, wrapVersion+1, wrap{})
	must(t, err)
	must(t, os.WriteFile(path, newer, 0o600))
	_, err = d.Advance(RecoveryWrap, to)
	says(t, err, "newer dfs")

	must(t, os.Remove(path))
	must(t, os.Symlink(RecoveryWrap, path)) // a read fails with ELOOP
	_, err = d.Advance(RecoveryWrap, to)
	says(t, err, "symbolic links")
	later := Successor{Recipient{Public: to.Public, Made: time.Now().AddDate(0, 0, 1).UnixNano()}, true}
	if _, err := d.Advance(RecoveryWrap, later); err != nil || d.RecipientOf(RecoveryWrap) != to.Public {
		t.Errorf("after a recovery, a new key does not repair the wrap: %v", err)
	}

	must(t, os.Remove(path))
	must(t, os.Symlink(RecoveryWrap, path))
	to.MayHaveForked = false
	if _, err := d.Advance(RecoveryWrap, to); err != nil || d.RecipientOf(RecoveryWrap) != to.Public {
		t.Errorf("without a recovery, the wrap is not repaired: %v", err)
	}
}
