package wizard

import (
	"cmp"
	"context"
	"os"
	"path/filepath"
	"strings"

	"filippo.io/age"
	"golang.org/x/sys/unix"

	"dfs/backup/archive"
	"dfs/cmd/dfs/cli/wizard/dialog"
	"dfs/host/setup"
	"dfs/internal/auth/vault"
	"dfs/internal/base/errors"
	"dfs/internal/base/escape"
	"dfs/internal/base/hostfile"
	"dfs/internal/base/parse"
)

// This file has encryption at rest, and the way in which a new key reaches its owner.

type keyKind struct{ name, purpose, flag, file string }

var (
	recoveryKey = keyKind{"recovery key", "It opens the store and the pool disks.", "--recovery-key-file", "recovery.key"}
	backupKey   = keyKind{"backup key", "Without it, nobody can read the backups.", "--backup-key-file", "backup.key"}
)

func (k keyKind) chore(path string) string {
	return escape.Sprintf("Move %s away from this box. It is the %s. %s", escape.ShellWord(path), k.name, k.purpose)
}

// keyRequest asks for a new key in a file. Without a path, the key is shown.
type keyRequest struct {
	kind keyKind
	path string
}

// keyCommands returns the commands that make a key, and the word for its public half. A key file that exists is used.
func (w *wizard) keyCommands(kind keyKind, path string) (making []command, recipient string) {
	if recipient, err := recipientIn(path); err == nil {
		w.keyChores = append(w.keyChores, kind.chore(path))
		return nil, recipient
	}
	return []command{{key: &keyRequest{kind, path}}}, recipientWord
}

func recipientIn(keyFile string) (string, error) {
	keys, err := archive.ReadIdentities([]string{keyFile})
	if err != nil {
		return "", err
	}
	if key, isPlain := keys[0].(*age.X25519Identity); isPlain && len(keys) == 1 {
		return key.Recipient().String(), nil
	}
	return "", refusal("%s is not one key as from dfs backup keygen", escape.ShellWord(keyFile))
}

func (w *wizard) makeKey(ctx context.Context, r keyRequest) (recipient string, _ error) {
	key, recipient, err := vault.NewRecoveryKey()
	if err != nil {
		return "", err
	}
	return recipient, w.handOverKey(ctx, r.kind, key, r.path)
}

// checkKeyFile makes sure that a new key will reach its owner. path may be empty.
func (w *wizard) checkKeyFile(kind keyKind, path string) error {
	name := escape.ShellWord(path)
	switch {
	case path == "" && w.Yes:
		return refusal("--yes needs a file for the new %s: add %s FILE", kind.name, kind.flag)
	case path == "":
		return nil
	case hostfile.Exists(path):
		if _, err := recipientIn(path); err != nil {
			return refusal("%s exists, and may be the only copy of something else: give %s a new name (%w)", name, kind.flag, err)
		}
	case unix.Access(filepath.Dir(path), unix.W_OK) != nil:
		return refusal("%s %s: that directory is missing, or cannot be written", kind.flag, name)
	}
	for _, own := range append(w.poolDirs(), w.storeDir(), cmp.Or(w.mountDir(), defaultMount)) {
		if isInside(path, own) {
			return refusal("%s %s is inside dfs, and would be lost with it: give another place", kind.flag, name)
		}
	}
	return nil
}

// handOverKey returns once the key is in its file, or the owner has confirmed a copy.
func (w *wizard) handOverKey(ctx context.Context, kind keyKind, key, path string) error {
	if path != "" {
		if err := archive.WriteKeyFile(path, []byte(key+"\n")); err != nil {
			return err
		}
		w.keyChores = append(w.keyChores, kind.chore(path))
		w.dialog.Item(indent, kind.chore(path)) // now too, because the run may not reach its end
		return nil
	}
	w.dialog.Say("This is the " + kind.name + ". " + kind.purpose + " It is shown only now:\n\n  " + key + "\n\n" +
		"If an interrupted setup has shown another, use this one. Keep it away from this box, on paper or in a password manager.")
	err := w.dialog.Ask(ctx, "Type yes when you have done that:", "", func(answer string) error {
		if isYes, _ := dialog.YesOrNo(answer); !isYes { // any other answer is a no
			return refusal("setup waits for your yes; Ctrl-C ends it, and the key is then not used")
		}
		return nil
	})
	w.dialog.Line("")
	return err
}

func (w *wizard) chooseEncryption(ctx context.Context) error {
	if err := w.checkPassphraseFile(); err != nil {
		return err
	}
	switch {
	case w.config != nil && isYes(w.Encrypt) && !setup.IsEncrypted(w.config):
		return refusal("this cluster has data in the clear, so encrypting it means replacing each disk " +
			"(see: dfs encryption enable --help)")
	case w.config != nil && !setup.IsEncrypted(w.config):
		return w.takeEncryption(false)
	case w.config != nil:
		return w.checkEncryptable(w.newDisks())
	case w.config == nil && w.Token != nil && isYes(w.Encrypt):
		return refusal("a further box is encrypted if its cluster is: leave out --encrypt")
	case !w.isFirstBox():
		return nil
	case w.Encrypt != nil || !w.asks():
		return w.takeEncryption(isYes(w.Encrypt))
	}
	q := question{text: "Encrypt the disks?", proposal: "no", intro: "Encryption keeps your files from whoever gets a " +
		"disk or the box. A lone box then waits after each boot until you run dfs unlock. Decide now, because doing it " +
		"later means replacing each disk."}
	return w.settle(ctx, "", q, func(answer string) error {
		encrypts, err := dialog.YesOrNo(answer)
		if err != nil {
			return err
		}
		return w.takeEncryption(encrypts)
	})
}

func (w *wizard) takeEncryption(encrypts bool) error {
	w.Encrypt = &encrypts
	if !encrypts {
		if w.RecoveryKeyFile != "" || w.PassphraseFile != "" || w.Node.AllowUnencrypted {
			return refusal("--recovery-key-file, --passphrase-file and %s need --encrypt", vault.AdmitFlag)
		}
		return nil
	}
	return cmp.Or(w.checkEncryptable(append([]string{w.storeDir()}, w.newDisks()...)), w.checkKeyFile(recoveryKey, w.RecoveryKeyFile))
}

// checkEncryptable names every directory that lacks the support, so that the owner mends them in one go.
func (w *wizard) checkEncryptable(dirs []string) error {
	var causes []string
	for _, dir := range dirs {
		for !hostfile.Exists(dir) {
			dir = filepath.Dir(dir)
		}
		err := vault.CheckSupport(dir)
		if isAdmitted := w.Node.AllowUnencrypted && errors.Is(err, errors.KindNotSupported); err != nil && !isAdmitted {
			causes = append(causes, err.Error())
		}
	}
	if len(causes) > 0 {
		return errors.New(errors.KindNotSupported, "%s", strings.Join(causes, "\n"))
	}
	return nil
}

func (w *wizard) checkPassphraseFile() error {
	if w.PassphraseFile == "" {
		return nil
	}
	file, err := os.Open(w.PassphraseFile)
	if err != nil {
		return refusal("--passphrase-file: %w", err)
	}
	defer func() { _ = file.Close() }() // it was only read
	text, err := parse.ReadText(file, vault.TypedBytesMax)
	w.passphrase = string(text)
	if err := cmp.Or(err, vault.CheckPassphrase(w.passphrase)); err != nil {
		return refusal("--passphrase-file: %w", err)
	}
	return nil
}

// planPassphrase spares a lone box the recovery key at each boot.
func (w *wizard) planPassphrase(p *plan) {
	if settings := setup.EncryptionOf(w.config); !w.isEncrypted() || settings != nil && settings.Passphrase != "" {
		return
	}
	set := dfs("encryption", "set", "--passphrase")
	switch {
	case w.PassphraseFile != "":
		set.verbatim, set.input = set.String()+" <"+escape.ShellWord(w.PassphraseFile), w.passphrase
	case w.Yes || !w.isLoneBox():
		return
	default:
		set.talks = true
	}
	p.add(step{title: "Set a passphrase for dfs unlock. Five random words make a good one.", commands: []command{set}})
}
