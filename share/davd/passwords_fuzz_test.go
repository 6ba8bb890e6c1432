package davd

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"dfs/internal/auth/account"
)

func FuzzPasswordFile(f *testing.F) {
	f.Add([]byte("# a\r\nuser:$2y$05$" + strings.Repeat("a", 53) + " # b\n"))
	path := filepath.Join(f.TempDir(), "passwords")
	f.Fuzz(func(t *testing.T, text []byte) {
		if err := os.WriteFile(path, text, 0o600); err != nil {
			t.Fatal(err)
		}
		hashes, _ := ReadPasswords(path)
		for user := range hashes {
			if user == "" || account.Normal(user) != user {
				t.Errorf("nobody can log in as %q", user)
			}
		}
	})
}
