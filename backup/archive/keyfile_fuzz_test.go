package archive

import (
	"testing"

	"filippo.io/age"
)

func FuzzKeyFile(f *testing.F) {
	key, err := age.GenerateX25519Identity()
	if err != nil {
		f.Fatal(err)
	}
	f.Add("# public key: " + key.Recipient().String() + "\r\n" + key.String())
	f.Add("\xff\xfeA\x00G\x00E\x001\x00")
	f.Fuzz(func(t *testing.T, text string) {
		keys, err := parseKeyFile(text)
		if err == nil && len(keys) == 0 {
			t.Error("a file without a key is accepted")
		}
		if err != nil && HasPrivateKey(err.Error()) {
			t.Errorf("the error quotes a key: %v", err)
		}
	})
}
