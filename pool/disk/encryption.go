package disk

import (
	"cmp"
	"context"
	stderrors "errors"
	"maps"
	"path/filepath"
	"slices"

	"dfs/internal/auth/vault"
	"dfs/internal/base/errors"
	"dfs/internal/base/escape"
	"dfs/internal/base/hostfile/durable"
	"dfs/internal/base/hostfile/fscrypt"
	"dfs/internal/base/hostfile/jsonfile"
	"dfs/internal/base/hostfile/subdir"
	"dfs/pool/slot"
)

// sentinelVersion is that of the label.json outside a vault. Releases without encryption refuse it as too new.
const sentinelVersion = formatVersion + 1

// Protection says how a disk is encrypted.
type Protection struct {
	State    vault.State
	KeyID    fscrypt.KeyID // the leader gives the key to a node that knows this, so it must not be shown
	Recovery string        // the public key that the wrap is for; "" if the wrap is damaged
	// RecoveryDate is the vault.Dir.DateOf that wrap.
	RecoveryDate int64
}

// Protection returns the disk's protection, from memory.
func (d *Disk) Protection() Protection {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.protection
}

// IsLocked reports whether the disk was locked when it was opened. Such a Disk shows no copies, and takes no writes.
// Its label has the ID 0 if the sentinel is damaged.
func (d *Disk) IsLocked() bool { return d.Protection().State == vault.Locked }

// innerDir is the encrypted directory of a vault. It keeps the outer directory locked too.
type innerDir struct {
	Dir
	outer Dir
}

func (d innerDir) Close() error { return cmp.Or(d.Dir.Close(), d.outer.Close()) }

// findData reads the label, and enters a vault. It takes the entries at the disk's path, and returns the entries of the
// directory that has the copies.
func (d *Disk) findData(names map[string]uint64) (map[string]uint64, error) {
	v := vault.At(d.path)
	err := d.readLabel(names)
	if _, hasInner := names[filepath.Base(v.Inner())]; !hasInner || d.label.ID != 0 {
		return names, d.inspectPlain(names, err)
	}
	if err := d.enterVault(); err != nil {
		return nil, err
	}
	if d.IsLocked() {
		content, _ := d.readFile(labelName) // the real label is readable after the unlock
		d.label = decodeSentinel(content)
		d.status.Failure = errors.New(errors.KindAccess, "the pool disk %s %w", escape.ShellWord(d.path), vault.ErrLocked)
		return nil, nil
	}
	if names, err = d.dir.List(); err != nil {
		return nil, err
	}
	return names, d.readLabel(names)
}

// inspectPlain is findData for a directory that is no vault, or no longer one. It takes the error of readLabel.
func (d *Disk) inspectPlain(names map[string]uint64, labelErr error) error {
	v := vault.At(d.path)
	if slices.ContainsFunc(slices.Collect(maps.Keys(names)), vault.IsOwn) {
		switch state, err := v.State(); { // a foreign entry does not make a plain disk unusable
		case stderrors.Is(err, vault.ErrInnerMissing):
			return err
		case state == vault.Admitted:
			d.protection.State = state
		}
	}
	if errors.Is(labelErr, errors.KindTooNew) {
		if content, _ := d.readFile(labelName); decodeSentinel(content).ID != 0 {
			return v.InnerMissingError()
		}
	}
	return labelErr
}

// enterVault makes the encrypted directory the disk's Dir, unless the vault is locked. No other call may be under way.
func (d *Disk) enterVault() error {
	v := vault.At(d.path)
	state, err := v.State()
	if err != nil {
		return err
	}
	id, err := v.ID()
	if err != nil {
		return err
	}
	if state == vault.Unlocked {
		inner, err := d.machine.Open(v.Inner())
		if err != nil {
			return err
		}
		d.dir = innerDir{Dir: meteredDir{inner, d.meter}, outer: d.dir}
	}
	protection := Protection{State: state, KeyID: id, Recovery: v.RecipientOf(vault.RecoveryWrap),
		RecoveryDate: v.DateOf(vault.RecoveryWrap)}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.protection = protection
	return nil
}

// sentinel repeats the label, so that a node can tell its disks apart before it has their keys.
func sentinel(label Label) vault.Sentinel {
	return vault.Sentinel{File: labelName, Magic: labelMagic, Version: sentinelVersion, Label: label}
}

// decodeSentinel returns the zero Label for a damaged file.
func decodeSentinel(content []byte) Label {
	var body struct {
		Label Label `json:"label"`
	}
	if jsonfile.Decode(content, labelMagic, sentinelVersion, &body) != nil {
		return Label{}
	}
	return body.Label
}

// isVaultLeftover reports whether an entry of a directory without a label counts as nothing, as after an interrupted
// Encrypt. Encrypt deletes such entries, so a directory of the operator's that has the name of the wraps must count.
func (d *Disk) isVaultLeftover(name string, _ uint64) bool {
	isForeign := func(wrap string) bool { return wrap != vault.RecoveryWrap }
	return vault.IsOwn(name) && !slices.ContainsFunc(vault.At(d.path).WrapNames(), isForeign)
}

// atPath runs a call of package vault. That package goes by the path, where another disk may have been mounted.
func (d *Disk) atPath(ctx context.Context, call func(vault.Dir) error) error {
	return d.run(ctx, func() error {
		if _, err := d.dir.Stat("."); err != nil {
			return err
		}
		return call(vault.At(d.path))
	})
}

// CheckEncryptable is vault.CheckSupport.
func (d *Disk) CheckEncryptable(ctx context.Context) error {
	return d.run(ctx, func() error { return vault.CheckSupport(d.path) })
}

// Admit records that the operator accepts a plain disk in an encrypted cluster.
func (d *Disk) Admit(ctx context.Context) error {
	if err := d.atPath(ctx, vault.Dir.Admit); err != nil {
		return explain(d.path, err)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.protection.State = vault.Admitted
	return nil
}

// NewVault is what Encrypt needs.
type NewVault struct {
	Cluster  string
	Recovery string // the public half of the recovery key
	// StoreKey must commit the key to the catalog. The wrap for the recovery key is durable by then.
	StoreKey func(slot.DiskID, fscrypt.Key) error
	Files    vault.Files
}

// Encrypt is Format for an encrypted disk. After an error or a crash, the directory is either still usable as a new
// disk, or a vault that has its label and whose key is stored.
func (d *Disk) Encrypt(ctx context.Context, n NewVault) error {
	label := newLabel(n.Cluster)
	content, err := jsonfile.Encode(labelMagic, formatVersion, label)
	if err != nil {
		return err
	}
	fill := func(draft string, key fscrypt.Key) error {
		if err := durable.WriteFile(draft, labelName, content); err != nil {
			return err
		}
		return n.StoreKey(label.ID, key)
	}
	err = d.atPath(ctx, func(v vault.Dir) error {
		v.Files = n.Files
		if err := v.Create(n.Recovery, fill); err != nil {
			return err
		}
		if err := v.KeepSentinel(sentinel(label)); err != nil {
			return err
		}
		d.setLabel(label)
		return d.enterVault()
	})
	if _, isWorded := stderrors.AsType[*errors.Error](err); isWorded || ctx.Err() != nil {
		return err
	}
	return explain(d.path, err)
}

// KeepVault rewrites the wrap for the recovery key and the sentinel, if they are damaged or out of date. The disk must
// be the caller's. An error does not fail the disk. It has vault.ErrNotNewer if only the recovery key was refused.
func (d *Disk) KeepVault(ctx context.Context, recovery vault.Successor) error {
	return d.atPath(ctx, func(v vault.Dir) error {
		_, err := v.Advance(vault.RecoveryWrap, recovery)
		date := v.DateOf(vault.RecoveryWrap)
		d.mu.Lock()
		d.protection.RecoveryDate = date
		if err == nil {
			d.protection.Recovery = recovery.Public
		}
		d.mu.Unlock()
		return cmp.Or(v.KeepSentinel(sentinel(d.Label())), err)
	})
}

// Key returns the key of an unlocked disk. KindCorrupt means that Unlock must repair the key's file.
func (d *Disk) Key(ctx context.Context) (fscrypt.Key, error) {
	var key fscrypt.Key
	err := d.atPath(ctx, func(v vault.Dir) (err error) {
		key, err = v.Key()
		return err
	})
	if err != nil {
		return fscrypt.Key{}, err
	}
	return key, nil
}

// Unlock gives the kernel the key of the disk at path. It returns soon after ctx ends, even if the disk hangs.
func Unlock(ctx context.Context, path string, key fscrypt.Key) error {
	return newWatchdog(path).run(ctx, func() error { return vault.At(subdir.Pool.Follow(path)).Unlock(key) })
}
