package target

import (
	"bytes"
	"crypto/ed25519"
	"encoding/pem"
	"errors"
	"os"
	"testing"

	"golang.org/x/crypto/ssh"
)

// A job stores its credentials, and a node of an earlier release may read them.
func TestCredentialsLoseTheirByteOrderMarks(t *testing.T) {
	private := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	block, blockErr := ssh.MarshalPrivateKey(private, "")
	public, publicErr := ssh.NewPublicKey(private.Public())
	if err := errors.Join(blockErr, publicErr); err != nil {
		t.Fatal(err)
	}
	home, plain := t.TempDir(), pem.EncodeToMemory(block)
	if err := errors.Join(os.WriteFile(home+"/pem", append([]byte("\ufeff"), plain...), 0o600),
		os.WriteFile(home+"/hosts", append([]byte("\ufeffbox "), ssh.MarshalAuthorizedKey(public)...), 0o600)); err != nil {
		t.Fatal(err)
	}
	env := map[string]string{"HOME": home, "DFS_SSH_KEY": home + "/pem", "DFS_SSH_KNOWN_HOSTS": home + "/hosts",
		"AWS_CA_BUNDLE": home + "/pem", "AWS_ACCESS_KEY_ID": "a", "AWS_SECRET_ACCESS_KEY": "b", "AWS_ENDPOINT_URL": "https://127.0.0.1:1"}
	getenv := func(name string) string { return env[name] }
	if c, err := FindCredentials(Address{Scheme: SFTP, Host: "box:22"}, getenv); err != nil || !bytes.Equal(c.SSHKeys[0], plain) {
		t.Errorf("the SSH keys are %q: %v", c.SSHKeys, err)
	}
	if c, err := FindCredentials(Address{Scheme: S3}, getenv); err != nil || !bytes.Equal(c.CABundle, plain) {
		t.Errorf("the bundle is %q: %v", c.CABundle, err)
	}
	env["AWS_CA_BUNDLE"] = os.DevNull
	if _, err := FindCredentials(Address{Scheme: S3}, getenv); err == nil {
		t.Error("an empty bundle is accepted")
	}
}
