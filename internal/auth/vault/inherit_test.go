package vault

import (
	stderrors "errors"
	"slices"
	"testing"

	"dfs/tests/support/expect"
	"dfs/tests/support/smalldisk"
)

func TestInheritWrap(t *testing.T) {
	disk, _ := smalldisk.Encryptable(t, "32M")
	const olderWords, newerWords, work = "the older passphrase", "the newer passphrase", 10
	_, olderKey := newKey(t)
	key, newerKey := newKey(t)
	older, newer := expect.Value(newPassphrase(olderWords, work)), expect.Value(newPassphrase(newerWords, work))
	from, to := newDir(t, disk), newDir(t, disk)
	must(t, from.Create(olderKey, writeLetter))
	must(t, to.Create(olderKey, writeLetter))

	must(t, to.InheritWrap(PassphraseWrap, from, Recipient{}))
	if slices.Contains(to.WrapNames(), PassphraseWrap) {
		t.Error("a vault without a passphrase has a wrap for one")
	}
	must(t, to.InheritWrap(PassphraseWrap, from, older))
	lock(t, to)
	opensWith(t, to, olderWords)

	expect.Value(from.Advance(RecoveryWrap, Successor{Public: newerKey, Made: 2}))
	expect.Value(from.Advance(PassphraseWrap, Successor{Recipient: older}))
	expect.Value(from.Advance(PassphraseWrap, Successor{Recipient: newer}))
	for name, stale := range map[string]Recipient{RecoveryWrap: {Public: olderKey, Made: 1}, PassphraseWrap: older} {
		must(t, to.InheritWrap(name, from, stale))
		if _, err := to.Advance(name, Successor{Recipient: stale}); !stderrors.Is(err, ErrNotNewer) {
			t.Errorf("the wrap %s goes back: %v", name, err)
		}
	}
	if date := to.DateOf(RecoveryWrap); date != 2 {
		t.Errorf("the recovery key has the date %d", date)
	}
	for _, typed := range []string{key, newerWords} {
		lock(t, to)
		opensWith(t, to, typed)
	}
}
