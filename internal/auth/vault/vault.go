// Package vault is a member's data directory or a pool disk whose data the kernel encrypts.
//
//	encrypted/        the data, under an fscrypt policy with a random key
//	encrypted/key     that key, because the kernel does not give a key back
//	wraps/NAME        the key, encrypted with age: for the recovery key, for the passphrase, and for each other member
//	node.json         or label.json: a Sentinel, which an older dfs refuses as too new
//
// # Contract
//
// A directory is a vault once it has the entry "encrypted". Create gives it that name last, after the wrap for the
// recovery key is durable. So nothing is stored under a key that the recovery key cannot get. Nothing here removes or
// replaces that entry. If it is gone, as after e2fsck, the wraps are its only keys: State and Create then fail, and
// nothing may delete the wraps or advise that.
//
// Each change of a file is atomic and durable. The bytes that it replaces are then overwritten. That is a best effort: a
// crash may come first, and an SSD may keep the old bytes.
//
// # A wrap never goes back
//
// The owner may have discarded an earlier recovery key or passphrase, or a thief may have it. So only Advance changes
// their wraps, and its callers name only what a sitting leader has confirmed. Even that may be old: after dfs node
// recover, the survivor may have missed a change that a pool disk has seen. Advance therefore decides by the first
// rule that applies:
//
//  1. A wrap that is missing or damaged opens nothing, and is replaced. One of a newer dfs stays. A read error may
//     pass, so such a wrap counts as one without a date.
//  2. If both recipients have a date, the later one wins. Passphrases have no date. Release 0.5 sets none, and drops
//     those that it finds.
//  3. A recipient that the wrap has had before is refused.
//  4. After a recovery, the recipient must have a date, later than the last write of the wrap.
//  5. Otherwise one log has ordered both recipients, and the leader's is the later one.
//
// A refusal loses nothing, because the wrap's own key still opens the vault. Each running node reports the DateOf its
// wraps. The leader dates a new recovery key after all of those, and after the key before, whatever the clocks say. So
// the next new key ends a refusal.
package vault

import (
	"cmp"
	stderrors "errors"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"

	"dfs/internal/base/errors"
	"dfs/internal/base/escape"
	"dfs/internal/base/hostfile"
	"dfs/internal/base/hostfile/durable"
	"dfs/internal/base/hostfile/fscrypt"
	"dfs/internal/base/hostfile/jsonfile"
)

const (
	innerName = "encrypted"
	draftName = innerName + ".new"
	wrapsName = "wraps"
	keyName   = "key"
	// admittedName is an empty file with which the operator accepts a directory that dfs does not encrypt.
	admittedName = "not-encrypted-by-dfs"
)

// State says how a directory is protected. The values are sent and shown.
type State string

// The states.
const (
	Plain    State = "plain"    // also a directory that is empty or absent
	Admitted State = "admitted" // plain, with the operator's consent
	Locked   State = "locked"
	Unlocked State = "unlocked"
)

// IsEncrypted reports whether the directory is a vault.
func (s State) IsEncrypted() bool { return s == Locked || s == Unlocked }

// ErrLocked is part of the error of a call that needs the key.
var ErrLocked = stderrors.New("is locked")

// Dir is a directory that is a vault, or may become one. Its changes need one writer at a time.
type Dir struct {
	Path string
	Files
}

// At returns the Dir at path.
func At(path string) Dir { return Dir{Path: path} }

// IsOwn reports whether an entry of a directory that is no vault belongs to this package. A directory with only such
// entries counts as empty.
func IsOwn(name string) bool {
	return slices.Contains([]string{draftName, wrapsName, admittedName}, name)
}

// Inner returns the path of a vault's encrypted directory.
func (d Dir) Inner() string { return filepath.Join(d.Path, innerName) }

// ID returns the identifier of a vault's key. It needs no key.
func (d Dir) ID() (fscrypt.KeyID, error) {
	id, err := fscrypt.PolicyOf(d.Inner())
	if stderrors.Is(err, unix.ENODATA) || isUnsupported(err) {
		err = d.noPolicyError()
	}
	return id, err
}

// noPolicyError advises a change only if the key's file shows that the names are in the clear.
func (d Dir) noPolicyError() error {
	inner := escape.ShellWord(d.Inner())
	if !hostfile.Exists(filepath.Join(d.Inner(), keyName)) {
		return errors.New(errors.KindInvalid, "the kernel finds no encryption on %s: either it lacks "+
			"CONFIG_FS_ENCRYPTION, or this is an incomplete file-by-file copy; change nothing here, and try another kernel, "+
			"or copy the whole device", inner)
	}
	return errors.New(errors.KindInvalid, "%s is not encrypted, so it is probably a file-by-file copy, and shows the "+
		"original's data and key; keep the original, and copy its whole device instead, or to use this copy without "+
		"encryption, run: mv --backup=numbered %[1]s/* %[2]s && rmdir %[1]s", inner, escape.ShellWord(d.Path))
}

// State inspects the directory. It fails for a copy that has lost its encryption, and with ErrInnerMissing.
func (d Dir) State() (State, error) {
	if _, err := os.Lstat(d.Inner()); os.IsNotExist(err) || stderrors.Is(err, unix.ENOTDIR) {
		if _, err := os.Stat(filepath.Join(d.Path, admittedName)); err == nil {
			return Admitted, nil
		}
		if d.hasLostInner() {
			return "", d.InnerMissingError()
		}
		return Plain, nil
	}
	id, err := d.ID()
	if err != nil {
		return "", err
	}
	switch hasKey, err := fscrypt.HasKey(d.Path, id); {
	case err != nil:
		return "", err
	case hasKey:
		return Unlocked, nil
	}
	return Locked, nil
}

// Data returns the directory that has the data: Inner for a vault, and else Path. It fails for a locked vault.
func (d Dir) Data() (string, error) {
	switch state, err := d.State(); {
	case err != nil:
		return "", err
	case state == Locked:
		return "", errors.New(errors.KindAccess, "%s %w; to open it, run: dfs unlock %[1]s",
			escape.ShellWord(d.Path), ErrLocked)
	case state == Unlocked:
		return d.Inner(), nil
	}
	return d.Path, nil
}

// Admit records that the operator accepts the directory without encryption.
func (d Dir) Admit() error { return durable.WriteShared(filepath.Join(d.Path, admittedName), nil) }

// Sentinel takes the place of the file by which dfs recognises such a directory. Its Version is above that of the real
// file, which lies in Inner.
type Sentinel struct {
	File, Magic string
	Version     int
	Label       any // nil, or what must be readable while the vault is locked
}

type sentinelBody struct {
	Data  string `json:"data"`
	Label any    `json:"label,omitempty"`
}

// KeepSentinel writes the sentinel, unless it is intact.
func (d Dir) KeepSentinel(s Sentinel) error {
	content, err := jsonfile.Encode(s.Magic, s.Version, sentinelBody{Data: innerName, Label: s.Label})
	if err != nil {
		return err
	}
	path := filepath.Join(d.Path, s.File)
	if old, err := hostfile.ReadSmall(path); err == nil && slices.Equal(old, content) {
		return nil
	}
	return d.Replace(path, content)
}

// Create makes an unlocked vault of a directory that holds no data. The caller must keep other processes out. fill may
// write the first files into the draft of Inner, or store the key elsewhere. After an error or a crash, the directory
// is no vault, and Create may be repeated.
func (d Dir) Create(recoveryRecipient string, fill func(draft string, key fscrypt.Key) error) error {
	if _, err := os.Lstat(d.Inner()); !os.IsNotExist(err) {
		return cmp.Or(err, errors.New(errors.KindExist, "%s is encrypted already", escape.ShellWord(d.Path)))
	}
	if err := CheckSupport(d.Path); err != nil {
		return err
	}
	draft, key := filepath.Join(d.Path, draftName), fscrypt.NewKey()
	if err := d.removeDraft(draft); err != nil {
		return err
	}
	err := d.makeDraft(draft, key)
	if err == nil {
		err = d.writeWrap(RecoveryWrap, key, wrap{Public: recoveryRecipient})
	}
	if err == nil {
		err = fill(draft, key)
	}
	if err != nil {
		_ = fscrypt.RemoveKey(d.Path, key.ID()) // repeated attempts must not use up the user's quota of keys
		return err
	}
	return d.rename(draft, d.Inner())
}

// removeDraft removes what an interrupted Create has left, and nothing else. Wraps without a draft may be the only keys
// of an Inner that was moved away.
func (d Dir) removeDraft(draft string) error {
	wraps := filepath.Join(d.Path, wrapsName)
	if _, err := fscrypt.PolicyOf(draft); err == nil {
		if err := cmp.Or(os.RemoveAll(wraps), durable.SyncDir(d.Path)); err != nil {
			return err
		}
		return os.RemoveAll(draft)
	}
	_ = unix.Rmdir(draft) // a draft without a policy is empty
	if d.hasLostInner() {
		return d.InnerMissingError()
	}
	for _, path := range []string{draft, wraps} {
		if hostfile.Exists(path) {
			return errors.New(errors.KindNotEmpty, "%s is not empty: it has %s, which may belong to an encrypted directory "+
				"that e2fsck has put into lost+found; choose another directory, or move that entry aside and keep it",
				escape.ShellWord(d.Path), filepath.Base(path))
		}
	}
	return nil
}

func (d Dir) makeDraft(draft string, key fscrypt.Key) error {
	if err := os.Mkdir(draft, 0o700); err != nil {
		return err
	}
	if err := fscrypt.AddKey(d.Path, key); err != nil {
		return err
	}
	err := fscrypt.SetPolicy(draft, key.ID())
	if err == nil {
		err = d.Replace(filepath.Join(draft, keyName), key[:])
	}
	if stderrors.Is(err, unix.ENOPKG) {
		return errors.New(errors.KindNotSupported, "the kernel lacks a cipher (%w); run: modprobe -a xts cts", err)
	}
	return err
}

// Unlock gives the kernel the vault's key. Another key is KindForeign.
func (d Dir) Unlock(key fscrypt.Key) error {
	if err := d.checkKey(key); err != nil {
		return err
	}
	if err := fscrypt.AddKey(d.Path, key); err != nil {
		return err
	}
	if _, err := d.Key(); err != nil {
		_ = d.Replace(filepath.Join(d.Inner(), keyName), key[:]) // Key goes on reporting a file that stays damaged
	}
	return nil
}

// Key returns the key of an unlocked vault.
func (d Dir) Key() (key fscrypt.Key, _ error) {
	stored, err := hostfile.ReadSmall(filepath.Join(d.Inner(), keyName))
	copy(key[:], stored)
	if err == nil {
		err = d.checkKey(key)
	}
	if err != nil {
		return fscrypt.Key{}, errors.New(errors.KindCorrupt, "the key file of %s is unreadable (%w); to replace it, "+
			"run: dfs unlock %[1]s", escape.ShellWord(d.Path), err)
	}
	return key, nil
}

func (d Dir) checkKey(key fscrypt.Key) error {
	id, err := d.ID()
	if err == nil && id != key.ID() {
		err = errors.New(errors.KindForeign, "this is not the key of %s", escape.ShellWord(d.Path))
	}
	return err
}
