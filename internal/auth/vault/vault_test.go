package vault

import (
	"bytes"
	stderrors "errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"dfs/internal/base/hostfile/fscrypt"
	"dfs/tests/support/expect"
	"dfs/tests/support/smalldisk"
)

var must = expect.NoError

func says(t *testing.T, err error, want string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("got the error %v, want one with %q", err, want)
	}
}

func newKey(t testing.TB) (key, recipient string) {
	key, recipient, err := NewRecoveryKey()
	must(t, err)
	return key, recipient
}

func newDir(t *testing.T, disk string) Dir {
	path, err := os.MkdirTemp(disk, "")
	must(t, err)
	return At(path)
}

func writeLetter(draft string, _ fscrypt.Key) error {
	return os.WriteFile(filepath.Join(draft, "letter"), []byte("dear"), 0o600)
}

func lock(t *testing.T, d Dir) {
	t.Helper()
	id, err := d.ID()
	must(t, err)
	must(t, fscrypt.RemoveKey(d.Path, id))
	if _, err := d.Data(); !stderrors.Is(err, ErrLocked) {
		t.Fatalf("without its key, the vault gives %v", err)
	}
}

// opensWith unlocks a locked vault, and reads its letter.
func opensWith(t *testing.T, d Dir, typed string) {
	t.Helper()
	key, err := d.KeyFor(typed)
	must(t, err)
	must(t, d.Unlock(key))
	data, err := d.Data()
	must(t, err)
	if letter, err := os.ReadFile(filepath.Join(data, "letter")); string(letter) != "dear" {
		t.Fatalf("the letter is %q, %v", letter, err)
	}
}

func TestVault(t *testing.T) {
	disk, image := smalldisk.Encryptable(t, "32M")
	recovery, recipient := newKey(t)
	create := func(t *testing.T) Dir {
		d := newDir(t, disk)
		must(t, d.Create(recipient, writeLetter))
		return d
	}
	t.Run("wrong keys", func(t *testing.T) {
		d := create(t)
		lock(t, d)
		other, _ := newKey(t)
		_, err := d.KeyFor(other)
		says(t, err, "another cluster's")
		_, err = d.KeyFor("correct horse battery")
		says(t, err, "has no passphrase")
		says(t, d.Unlock(fscrypt.NewKey()), "not the key of")
		says(t, d.Create(recipient, writeLetter), "encrypted already")
		opensWith(t, d, recovery)
	})
	t.Run("passphrase", func(t *testing.T) {
		d := create(t)
		to, err := newPassphrase("caf\u00e9 au lait, please", 2)
		must(t, err)
		_, err = d.KeepWrap(PassphraseWrap, to)
		must(t, err)
		lock(t, d)
		for _, wrong := range []string{"cafe au lait, please", ""} {
			_, err = d.KeyFor(wrong)
			says(t, err, "passphrase is wrong")
		}
		opensWith(t, d, " cafe\u0301  au lait, please\r\n")
	})
	t.Run("damage", func(t *testing.T) { testDamage(t, create(t), recovery, recipient) })
	t.Run("cut", func(t *testing.T) { testCutCreation(t, disk, recovery, recipient) })
	t.Run("replaced wrap", func(t *testing.T) {
		d := create(t)
		_, next := newKey(t)
		_, err := d.KeepWrap(RecoveryWrap, Recipient{Public: next})
		must(t, err)
		key, err := d.Key()
		must(t, err)
		raw, err := os.ReadFile(image)
		must(t, err)
		if wraps := bytes.Count(raw, []byte(key.ID().String())); wraps != 1 || bytes.Contains(raw, key[:]) {
			t.Errorf("the image has the key, or %d wraps of it", wraps)
		}
	})
	t.Run("wraps of a vault that was moved away", func(t *testing.T) {
		d := create(t)
		must(t, os.Rename(d.Inner(), d.Path+".kept"))
		says(t, d.Create(recipient, writeLetter), "keep wraps")
		must(t, os.Rename(d.Path+".kept", d.Inner()))
		lock(t, d)
		opensWith(t, d, recovery)
	})
	t.Run("copy", func(t *testing.T) {
		copied := At(t.TempDir())
		smalldisk.Run(t, "cp", "-aT", create(t).Path, copied.Path)
		_, err := copied.State()
		says(t, err, "file-by-file copy")
	})
}

func testDamage(t *testing.T, d Dir, recovery, recipient string) {
	must(t, os.Truncate(d.wrapPath(RecoveryWrap), 100))
	_, err := d.KeyFor(recovery)
	says(t, err, "another way to unlock it")
	if changed, err := d.KeepWrap(RecoveryWrap, Recipient{Public: recipient}); !changed || err != nil {
		t.Fatalf("a damaged wrap was not replaced: %v", err)
	}
	must(t, os.Truncate(filepath.Join(d.Inner(), keyName), 10))
	_, err = d.Key()
	says(t, err, "dfs unlock")
	lock(t, d)
	opensWith(t, d, recovery)
	_, err = d.Key()
	must(t, err)
}

func testCutCreation(t *testing.T, disk, recovery, recipient string) {
	for steps := 0; ; steps++ {
		d, left := newDir(t, disk), steps
		cut := d
		cut.BeforeChange = func() error {
			left--
			if left < 0 {
				return stderrors.New("cut")
			}
			return nil
		}
		if cut.Create(recipient, writeLetter) == nil {
			if steps < 3 {
				t.Errorf("the creation has only %d steps", steps)
			}
			return
		}
		if state, err := d.State(); state != Plain {
			t.Fatalf("after %d steps, the directory is %q, %v", steps, state, err)
		}
		must(t, d.Create(recipient, writeLetter))
		lock(t, d)
		opensWith(t, d, recovery)
	}
}

func TestUnsupportedFileSystems(t *testing.T) {
	says(t, CheckSupport(smalldisk.New(t, "1m")), "not on ext4; use ext4, or LUKS")
	disk, _ := smalldisk.Ext4(t, "16M", "^encrypt")
	says(t, CheckSupport(disk), "tune2fs -O encrypt /dev/loop")
}

func TestKeyIsNotPrinted(t *testing.T) {
	if text := fmt.Sprintf("%v %+v", fscrypt.NewKey(), struct{ Key fscrypt.Key }{}); strings.ContainsAny(text, "0123456789") {
		t.Error(text)
	}
}
