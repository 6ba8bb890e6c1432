package wizard

import (
	"testing"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"

	"dfs/internal/base/errors"
	"dfs/internal/testing/expect"
)

func TestPassphraseFileInAnyEncoding(t *testing.T) {
	const words = "fünf random words make one\r\n"
	w := new(wizard)
	w.PassphraseFile = t.TempDir() + "/phrase"
	for _, e := range []encoding.Encoding{unicode.UTF8, unicode.UTF8BOM,
		unicode.UTF16(unicode.LittleEndian, unicode.UseBOM), unicode.UTF16(unicode.BigEndian, unicode.UseBOM)} {
		expect.WriteFile(t, w.PassphraseFile, expect.Value(e.NewEncoder().String(words)))
		if err := w.checkPassphraseFile(); err != nil || w.passphrase != words {
			t.Errorf("%v: got %q, %v", e, w.passphrase, err)
		}
	}
	expect.WriteFile(t, w.PassphraseFile, "\ufeffeleven long") // the mark is no character
	expect.Error(t, w.checkPassphraseFile(), errors.KindInvalid, "--passphrase-file: a passphrase needs at least 12")
}
