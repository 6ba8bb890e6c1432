package setup

import (
	"cmp"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"dfs/blockstore/raftstore"
	"dfs/internal/auth/roster"
	"dfs/internal/auth/vault"
	"dfs/internal/base/errors"
	"dfs/internal/base/escape"
	"dfs/internal/base/hostfile/durable"
	"dfs/internal/base/hostfile/fscrypt"
	"dfs/internal/base/hostfile/lockfile"
	"dfs/internal/client/config"
)

// The commands only check that a data directory can be encrypted. The node encrypts it at its first start, so a new disk
// that the service takes by itself is encrypted too.

// diskLabelFile is in each directory that is a pool disk already.
const diskLabelFile = "label.json"

// storeSentinel has a version above that of any identity file.
var storeSentinel = vault.Sentinel{File: identityFile, Magic: "dfs-node", Version: 3}

// isVault reports whether a data directory is encrypted, whether it is locked or not.
func isVault(data string) bool { return exists(vault.At(data).Inner()) }

// isLeftOfVault reports whether an interrupted EncryptNewStore may have left an entry.
func isLeftOfVault(name string) bool {
	return vault.IsOwn(name) || strings.HasPrefix(name, "."+identityFile+".")
}

// EncryptionOf returns the settings that a node's configuration has last seen, or nil. c may be nil.
func EncryptionOf(c *config.Config) *roster.Encryption {
	if c == nil {
		return nil
	}
	r, err := roster.Load(c.CredentialsDir())
	if err != nil { // a client has no roster, and a node does not start without one
		return nil
	}
	return r.Encryption
}

// IsEncrypted reports whether a configuration is that of a node in an encrypted cluster.
func IsEncrypted(c *config.Config) bool { return EncryptionOf(c) != nil }

// checkEncryption returns the new directories that dfs cannot encrypt. Unless those are allowed, it says why.
func (p plan) checkEncryption(allowUnencrypted bool) (unsupported []string, _ error) {
	otherDisk := "mount it at /srv/dfs, and add --data /srv/dfs"
	if p.isConfigured {
		otherDisk = "mount it at " + escape.ShellWord(p.data)
	}
	dirs := slices.DeleteFunc(slices.Clone(p.disks), func(dir string) bool { return exists(filepath.Join(dir, diskLabelFile)) })
	if !p.storage { // a storage node's data directory has only the list of its disks
		dirs = append([]string{p.data}, dirs...)
	}
	for _, dir := range dirs {
		switch err := vault.CheckSupport(dir); {
		case errors.Is(err, errors.KindNotSupported) && (allowUnencrypted || isAdmitted(dir)):
			unsupported = append(unsupported, dir)
		case errors.Is(err, errors.KindNotSupported) && dir == p.data:
			return nil, errors.New(errors.KindNotSupported, "%w; or put the store on another disk, whose ext4 has the "+
				"feature encrypt: %s", err, otherDisk)
		case err != nil:
			return nil, err
		}
	}
	return unsupported, nil
}

func isAdmitted(dir string) bool {
	state, _ := vault.At(dir).State() // "" after an error
	return state == vault.Admitted
}

func admit(dirs []string) error {
	for _, dir := range dirs {
		if err := vault.At(dir).Admit(); err != nil {
			return err
		}
	}
	return nil
}

func admitIfEncrypted(credentialsDir string, dirs []string) error {
	r, err := roster.Load(credentialsDir)
	if err != nil || r.Encryption == nil {
		return err
	}
	return admit(dirs)
}

// checkEncryption prepares the data directory of a member that keeps its configuration. The operator may admit a plain
// store that has data too, such as one on LUKS.
func (n *Node) checkEncryption(allowUnencrypted bool) error {
	switch {
	case !IsEncrypted(n.Config) || n.Config.IsStorage() || isVault(n.Data):
		return nil
	case hasRun(n.Data) && allowUnencrypted:
		return vault.At(n.Data).Admit()
	case hasRun(n.Data):
		return nil
	}
	if err := makeDataDir(n.Data); err != nil {
		return err
	}
	unsupported, err := plan{data: n.Data, isConfigured: true}.checkEncryption(allowUnencrypted)
	return cmp.Or(err, admit(unsupported))
}

// foundEncrypted gives the staged roster a new recovery key.
func (s *staging) foundEncrypted(unsupported []string, opt NodeOptions) error {
	recipient, err := recoveryRecipient(opt)
	if err != nil {
		return err
	}
	r, err := roster.Load(s.keysDir())
	if err != nil {
		return err
	}
	r.Encryption = new(roster.Encryption)
	r.Encryption.SetRecovery(recipient, time.Now())
	return cmp.Or(r.Save(s.keysDir()), admit(unsupported))
}

func recoveryRecipient(opt NodeOptions) (string, error) {
	if opt.Recipient != "" {
		_, err := vault.ParseRecipient(opt.Recipient)
		return opt.Recipient, err
	}
	key, recipient, err := vault.NewRecoveryKey()
	if err != nil {
		return "", err
	}
	return recipient, opt.ShowRecoveryKey(key)
}

// EncryptNewStore runs before each start of a member. In an encrypted cluster, it makes a vault of a data directory that
// has no data, and refuses a plain store that the cluster does not know.
func EncryptNewStore(store vault.Dir, settings *roster.Encryption) error {
	switch state, err := store.State(); {
	case err != nil:
		return err
	case state.IsEncrypted():
		return cmp.Or(store.KeepSentinel(storeSentinel), store.Remove(filepath.Join(store.Path, founderMark)))
	case settings == nil, state == vault.Admitted:
		return nil
	case checkUnused(store.Path, true) != nil:
		return checkKnownPlain(store.Path, settings)
	}
	if err := os.MkdirAll(store.Path, 0o700); err != nil {
		return err
	}
	lock, err := lockfile.LockDir(store.Path)
	if err != nil {
		return err
	}
	defer func() { _ = lock.Close() }() // it was never written
	if err := vault.CheckSupport(store.Path); err != nil {
		return errors.New(errors.KindOf(err), "the cluster is encrypted, but %w; then run: dfs join --replace", err)
	}
	return createStore(store, settings)
}

// createStore moves the founder's mark inside, so that it goes when the data goes.
func createStore(store vault.Dir, settings *roster.Encryption) error {
	mark := filepath.Join(store.Path, founderMark)
	if hasBeenFounded := len(settings.Plain) > 0; hasBeenFounded {
		if err := store.Remove(mark); err != nil {
			return err
		}
	}
	if err := store.KeepSentinel(storeSentinel); err != nil {
		return err
	}
	if err := store.Create(settings.Recovery, func(draft string, _ fscrypt.Key) error {
		if !exists(mark) {
			return nil
		}
		return durable.WriteFile(draft, founderMark, nil)
	}); err != nil {
		return err
	}
	return store.Remove(mark)
}

func checkKnownPlain(data string, settings *roster.Encryption) error {
	_, incarnation, err := raftstore.Identity(data)
	if err != nil {
		return cmp.Or(checkUnused(data, true), err)
	}
	if slices.Contains(settings.Plain, incarnation) {
		return nil
	}
	return errors.New(errors.KindInvalid, "the cluster is encrypted, and the store in %s is not: if dfs status shows that "+
		"another node leads, mount an empty disk there, and run dfs join --replace; the old disk still shows its data; "+
		"to keep the store as it is, run: dfs join --replace %s", escape.ShellWord(data), vault.AdmitFlag)
}
