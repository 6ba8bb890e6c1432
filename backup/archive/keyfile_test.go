package archive

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"filippo.io/age"
)

func sampleKey(t *testing.T) (file, private, public string) {
	b, public, err := GenerateKey()
	if err != nil {
		t.Fatal(err)
	}
	return string(b), strings.Split(string(b), "\n")[1], public
}

func readKeyFile(t *testing.T, text string) (Identities, error) {
	path := filepath.Join(t.TempDir(), "key")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return ReadIdentities([]string{path})
}

func TestKeyFilesAsEditorsSaveThem(t *testing.T) {
	file, key, _ := sampleKey(t)
	wide := strings.Join(strings.Split(file, ""), "\x00")
	for name, text := range map[string]string{
		"CRLF":            strings.ReplaceAll(file, "\n", "\r\n"),
		"CR":              strings.ReplaceAll(file, "\n", "\r"),
		"spaces":          " " + strings.ReplaceAll(file, "\n", " \n\t\u00a0"),
		"one line":        strings.ReplaceAll(file, "\n", " "),
		"byte order mark": "\ufeff" + file,
		"UTF-16LE":        "\xff\xfe" + wide + "\x00",
		"UTF-16BE":        "\xfe\xff\x00" + wide,
		"lower case":      strings.ToLower(file),
		"notes":           "Schl\xfcssel: “" + key + "”\nkeep it safe",
		"wrapped":         key[:72] + "\n" + key[72:],
		"from paper":      "AGE SECRET KEY l " + strings.NewReplacer("0", "O", "L", "1", "8", "B").Replace(key[16:40]) + "-" + key[40:],
		"labelled":        "age secret key 1, in the drawer: " + key,
		"retired key":     "# " + key[:50] + "\n" + file,
	} {
		if keys, err := readKeyFile(t, text); err != nil || len(keys) != 1 || fmt.Sprint(keys[0]) != key {
			t.Errorf("%s: %d keys, %v", name, len(keys), err)
		}
	}
	hybrid, err := age.GenerateHybridIdentity()
	if err != nil {
		t.Fatal(err)
	}
	if keys, err := readKeyFile(t, file+hybrid.String()+"\n"+file); err != nil || len(keys) != 3 {
		t.Errorf("got %d of 3 keys: %v", len(keys), err)
	}
}

func TestLookalikesInAKeyFile(t *testing.T) {
	for _, confused := range [][2]string{{"0", "O"}, {"0", "o"}, {"L", "1"}, {"L", "I"}, {"8", "B"}} {
		var key string
		for !strings.Contains(key, confused[0]) {
			_, key, _ = sampleKey(t)
		}
		if keys, err := readKeyFile(t, strings.ReplaceAll(key, confused[0], confused[1])); err != nil || fmt.Sprint(keys[0]) != key {
			t.Errorf("%s for %s: %v", confused[1], confused[0], err)
		}
	}
}

func TestKeyErrorsNameTheCauseAndHideTheKey(t *testing.T) {
	file, key, public := sampleKey(t)
	check := func(err error, want string) {
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), key[20:40]) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	for text, want := range map[string]string{
		"\n": "is empty", public: "only a public key", key[:70]: "cut short", key[5:]: "not an age key file",
		key[:50] + key[51:] + "QQ": "mistyped", "age-encryption.org/v1\n": "itself encrypted", "AGE-PLUGIN-X-1": "plugin",
	} {
		_, err := readKeyFile(t, text)
		check(err, want)
	}
	for _, path := range []string{key, file} {
		_, err := ReadIdentities([]string{path})
		check(err, "not the key")
	}
}

func TestPastedRecipientsKeepTheirDigest(t *testing.T) {
	_, _, public := sampleKey(t)
	for text, stored := range map[string]string{
		"\ufeff" + public + " ": public, "“" + strings.ToUpper(public) + "”": public,
		public + "\r": public + "\r", // as in released backups
	} {
		sum := sha256.Sum256([]byte(stored))
		if r, err := ParseRecipients([]string{text}); err != nil || r.Digest() != Digest(sum[:]) {
			t.Errorf("%q: digest %x, %v", text, r.Digest(), err)
		}
	}
}
