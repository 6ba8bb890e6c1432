package unlock

import (
	"bytes"
	"io"
	"testing"

	"dfs/internal/base/hostfile/jsonfile"
	"dfs/tests/support/golden"
)

func TestGoldenFormats(t *testing.T) {
	secrets, err := jsonfile.Encode(secretsMagic, secretsVersion, []secret{{Owner: "0a", Serial: 2, Identity: "identity"}})
	must(t, err)
	golden.Check(t, "secrets-v1.hex", secrets)

	var echo, sent bytes.Buffer
	conn := struct {
		io.Reader
		io.Writer
	}{&echo, io.MultiWriter(&echo, &sent)}
	_, err = trade(conn, greeting{Encrypted: true, Locked: true, Wrapped: "age1", Passphrase: "age2"})
	must(t, err)
	_, err = trade(conn, reply{Recipient: "age3", Secret: "secret"})
	must(t, err)
	golden.Check(t, "meeting-v1.hex", sent.Bytes())
}
