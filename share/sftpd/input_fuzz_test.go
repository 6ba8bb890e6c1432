package sftpd

import (
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/crypto/ssh"

	"dfs/share"
)

func FuzzRequestHead(f *testing.F) {
	for _, kind := range []byte{typeInit, typeRead, typeMkdir, typeExtended} {
		f.Add(packet(kind, 1, ssh.Marshal(struct {
			Operand     string
			Flags, Mode uint32
		}{Operand: "fsync@openssh.com", Flags: 4, Mode: 0o755})))
	}
	f.Fuzz(func(t *testing.T, head []byte) {
		s := &session{previous: typeRead}
		gate, _ := share.NewGate(t.Context(), nil, s)
		if reply, _ := s.Request(gate, head); reply != nil && s.Length(reply) != len(reply) {
			t.Errorf("the reply %x has a wrong length", reply)
		}
		dirMode(s.dirAttrs)
	})
}

func FuzzAuthorizedKeys(f *testing.F) {
	f.Add([]byte("# a\r\nrestrict ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA b\n"))
	path := filepath.Join(f.TempDir(), "keys")
	f.Fuzz(func(t *testing.T, text []byte) {
		must(t, os.WriteFile(path, text, 0o600))
		if keys, err := ReadKeys(path); err == nil && len(keys) == 0 {
			t.Error("a file without a key is accepted")
		}
	})
}
