package target

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func FuzzAddressText(f *testing.F) {
	for _, text := range []string{"/backup", "sftp://me@[::1]:2222/~/a%20b", "s3://bucket/a/b", "me@host:path"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		a, err := Parse(text)
		if err != nil {
			return
		}
		if again, err := Parse(a.String()); again != a {
			t.Errorf("%#v comes back as %#v: %v", a, again, err)
		}
		if a.Remote() && slices.Contains(strings.Split(a.Path, "/"), "..") {
			t.Errorf("the path %q leads upwards", a.Path)
		}
	})
}

// FuzzCredentialFiles reads one text as the files of AWS, as known_hosts and as an SSH key. It opens no target.
func FuzzCredentialFiles(f *testing.F) {
	const hostKey = " ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA\n"
	f.Add([]byte("[default]\naws_access_key_id = a\naws_secret_access_key = b\nservices = home\n" +
		"[services home]\ns3 =\n  endpoint_url = http://127.0.0.1:1\n"))
	f.Add([]byte("v*,![vault]:23" + hostKey + "|1|AAAA|AAAA" + hostKey + "@revoked other" + hostKey))
	home := f.TempDir()
	file := filepath.Join(home, "file")
	variables := map[string]string{"HOME": home, "AWS_CONFIG_FILE": file, "AWS_SHARED_CREDENTIALS_FILE": file,
		"DFS_SSH_KNOWN_HOSTS": file, "DFS_SSH_KEY": file}
	getenv := func(name string) string { return variables[name] }
	f.Fuzz(func(t *testing.T, text []byte) {
		if err := os.WriteFile(file, text, 0o600); err != nil {
			t.Fatal(err)
		}
		if c, err := FindCredentials(Address{Scheme: S3, Host: "bucket"}, getenv); err == nil && c.SecretKey == "" {
			t.Error("credentials without a secret are accepted")
		}
		_, _ = FindCredentials(Address{Scheme: SFTP, User: "me", Host: "vault:22"}, getenv)
	})
}
