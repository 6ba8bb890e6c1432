package share

import (
	"errors"
	"os"
	"strings"
	"testing"
)

func TestLoginFilesAsPeopleSaveThem(t *testing.T) {
	const plain = "# comment\n\nfirst key\nbad\n"
	windows := strings.ReplaceAll(plain, "\n", "\r\n")
	wide := strings.Join(strings.Split(windows, ""), "\x00")
	path := t.TempDir() + "/logins"
	for _, text := range []string{plain, "\ufeff" + windows, "\xff\xfe" + wide + "\x00", "\xfe\xff\x00" + wide,
		strings.ReplaceAll(plain, "\n", "\r"), "\n\n\tfirst\u00a0key \nbad"} {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		err := ReadLogins(path, func(line string) error {
			if line == "first key" {
				return nil
			}
			return errors.New(line)
		})
		if err == nil || err.Error() != path+", line 4: bad" {
			t.Errorf("%q: %v", text, err)
		}
	}
}
