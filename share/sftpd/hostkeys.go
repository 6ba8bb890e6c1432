package sftpd

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/crypto/ssh"

	"dfs/internal/base/advice"
	"dfs/internal/base/escape"
	"dfs/internal/base/hostfile/durable"
	"dfs/internal/base/parse"
)

// hostKeyFile is a file whose name is Options.HostKey with a suffix.
type hostKeyFile struct {
	suffix   string
	generate func() (crypto.Signer, error)
}

const (
	ecdsaSuffix = "_ecdsa"
	rsaSuffix   = "_rsa"
)

// hostKeyFiles has the key types of OpenSSH. The main file is last, so a start that was interrupted is repeated.
var hostKeyFiles = []hostKeyFile{
	{rsaSuffix, func() (crypto.Signer, error) { return rsa.GenerateKey(rand.Reader, 3072) }},
	{ecdsaSuffix, func() (crypto.Signer, error) { return ecdsa.GenerateKey(elliptic.P256(), rand.Reader) }},
	{"", func() (crypto.Signer, error) {
		_, key, err := ed25519.GenerateKey(nil)
		return key, err
	}},
}

// addHostKeys reads the server's keys. It makes missing ones only at the first start: clients such as rclone choose
// the type without looking at the key that they know, and would take an added key for a changed one.
func (s *Server) addHostKeys() error {
	firstStart := isMissing(s.opt.HostKey)
	var types []string
	for _, file := range hostKeyFiles {
		path := s.opt.HostKey + file.suffix
		if isMissing(path) && !firstStart {
			continue
		}
		key, err := file.load(path, s.opt.Legacy)
		if err != nil && s.opt.Accounts != nil { // dfs serve accounts has no --host-key
			return fmt.Errorf("the host key %s: %w; repair the file; or to give up that key, so that its clients warn, run: %s",
				path, err, advice.MoveAside(path))
		} else if err != nil {
			return fmt.Errorf("the host key %s: %w; name another file with --host-key", path, err)
		}
		s.opt.Log.Info("host key", "file", path, "fingerprint", ssh.FingerprintSHA256(key.PublicKey()))
		s.config.AddHostKey(key)
		types = append(types, key.PublicKey().Type())
	}
	if s.opt.Legacy && !slices.Contains(types, ssh.KeyAlgoRSA) {
		s.opt.Log.Warn("old devices need an RSA host key; make it as the share's user, and restart",
			"command", "ssh-keygen -t rsa -N '' -f "+escape.ShellWord(s.opt.HostKey+rsaSuffix))
	}
	if slices.Equal(types, []string{ssh.KeyAlgoED25519}) {
		s.opt.Log.Info("clients without Ed25519 need another host key; make it as the share's user, and restart",
			"command", "ssh-keygen -t ecdsa -N '' -f "+escape.ShellWord(s.opt.HostKey+ecdsaSuffix))
	}
	return nil
}

func isMissing(path string) bool {
	_, err := os.Stat(path)
	return errors.Is(err, os.ErrNotExist)
}

// load makes the key if it is missing.
func (f hostKeyFile) load(path string, withSHA1 bool) (ssh.Signer, error) {
	data, err := parse.ReadPEM(path)
	if errors.Is(err, os.ErrNotExist) {
		data, err = f.create(path)
	}
	if err != nil {
		return nil, err
	}
	key, err := ssh.ParsePrivateKey(data)
	if signer, ok := key.(ssh.AlgorithmSigner); ok && f.suffix == rsaSuffix && !withSHA1 { // JSch would prefer SHA-1
		return ssh.NewSignerWithAlgorithms(signer, []string{ssh.KeyAlgoRSASHA512, ssh.KeyAlgoRSASHA256})
	}
	return key, err
}

func (f hostKeyFile) create(path string) ([]byte, error) {
	key, err := f.generate()
	if err != nil {
		return nil, err
	}
	block, err := ssh.MarshalPrivateKey(key, "")
	if err != nil {
		return nil, err
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return nil, err
	}
	data := pem.EncodeToMemory(block)
	return data, durable.Replace(path, data, 0o600)
}
