package sftpd

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"golang.org/x/crypto/ssh"

	"dfs/internal/auth/account"
	"dfs/share"
)

// enforcedOptions forbid only what a share never offers.
var enforcedOptions = []string{"restrict", "no-agent-forwarding", "no-port-forwarding", "no-pty", "no-user-rc",
	"no-x11-forwarding", `command="internal-sftp"`}

// ReadKeys returns the fingerprints of the keys in an authorized_keys file.
func ReadKeys(path string) (fingerprints []string, err error) {
	err = share.ReadLogins(path, func(line string) error {
		key, err := ParseKey(line)
		if err == nil {
			fingerprints = append(fingerprints, key.Fingerprint)
		}
		return err
	})
	return fingerprints, err
}

// ParseKey reads a line of an authorized_keys file. It shortens a long comment.
func ParseKey(line string) (account.Key, error) {
	key, comment, options, _, err := ssh.ParseAuthorizedKey([]byte(line))
	if err != nil {
		return account.Key{}, explainNoKey(line)
	}
	if _, ok := key.(*ssh.Certificate); ok {
		return account.Key{}, errors.New("dfs does not check SSH certificates; use the plain public key")
	}
	for _, option := range options {
		if !slices.Contains(enforcedOptions, strings.ToLower(option)) {
			name, _, _ := strings.Cut(option, "=")
			return account.Key{}, fmt.Errorf("dfs cannot enforce the option %q; remove the option or the key", name)
		}
	}
	comment = strings.ToValidUTF8(comment[:min(len(comment), account.CommentBytesMax)], "")
	return account.Key{Fingerprint: ssh.FingerprintSHA256(key), Comment: comment}, nil
}

func explainNoKey(line string) error {
	switch {
	case strings.Contains(line, "PRIVATE KEY"), strings.HasPrefix(line, "PuTTY-User-Key-File"):
		return errors.New("this is a private key; use the public one, whose name ends in .pub")
	case strings.Contains(line, "BEGIN SSH2 PUBLIC KEY"):
		return errors.New("this key is in PuTTY's format; convert it with: ssh-keygen -i -f FILE")
	}
	return errors.New("not a public key; write each key on one line, as in: ssh-ed25519 AAAA... comment")
}
