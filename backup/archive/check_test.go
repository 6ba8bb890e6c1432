package archive

import (
	"bytes"
	stderrors "errors"
	"io"
	"testing"

	"filippo.io/age"

	"dfs/internal/base/errors"
	"dfs/tests/support/expect"
)

func wantFailedCheck(t *testing.T, what string, err error) {
	t.Helper()
	if !stderrors.Is(err, ErrFailedCheck) {
		t.Fatalf("%s: got %v, want a failed check", what, err)
	}
}

func newRecipients(t *testing.T) Recipients {
	_, text := newKey(t)
	return expect.Value(ParseRecipients([]string{text}))
}

func TestEncodeFindsAFlipAroundCompression(t *testing.T) {
	for _, recipients := range []Recipients{{}, newRecipients(t)} {
		e := expect.Value(NewEncoder(recipients))
		compress := e.compress
		for what, at := range map[string]int{"an address": 5, "a block": 5000} {
			e.compress = func(content, to []byte) []byte {
				content[at] ^= 16
				return compress(content, to)
			}
			_, err := e.Encode(sampleFrames()[0], nil)
			wantFailedCheck(t, what, err)
		}
		e.compress = func(content, to []byte) []byte {
			to = compress(content, to)
			to[len(to)-1] ^= 1
			return to
		}
		_, err := e.Encode(sampleFrames()[0], nil)
		wantFailedCheck(t, "zstd's checksum", err)
	}
}

func TestEncodeFindsAFlipInEachEncryptedByte(t *testing.T) {
	recipients := newRecipients(t)
	e := expect.Value(NewEncoder(recipients))
	for at := range expect.Value(e.Encode(sampleFrames()[0], nil)).payload {
		e.encrypt = func(buffer, plain []byte) ([]byte, Identities, error) {
			sealed, key, err := recipients.encrypt(buffer, plain)
			sealed[at] ^= 1
			return sealed, key, err
		}
		_, err := e.Encode(sampleFrames()[0], nil)
		wantFailedCheck(t, "after encryption", err)
	}
}

func TestEncodeFindsAFlipInARecipient(t *testing.T) {
	recipients := newRecipients(t)
	e := expect.Value(NewEncoder(recipients))
	text := []byte(recipients.texts[0])
	text[20] ^= 1
	recipients.texts[0] = string(text)
	_, err := e.Encode(sampleFrames()[0], nil)
	wantFailedCheck(t, "the recipient", err)
}

func TestWriterFindsAFlipInAWaitingFrame(t *testing.T) {
	f := expect.Value(expect.Value(NewEncoder(Recipients{})).Encode(sampleFrames()[0], nil))
	f.payload[10] ^= 1
	var out bytes.Buffer
	wantFailedCheck(t, "the frame", expect.Value(NewWriter(&out, sampleHeader)).Append(f))
	if _, err := expect.Value(NewReader(&out)).Next(); err == nil || stderrors.Is(err, io.EOF) {
		t.Error("a reader would accept the frame")
	}
}

func TestPostQuantumRecipientsKeepTheirLabel(t *testing.T) {
	first, second := expect.Value(age.GenerateHybridIdentity()), expect.Value(age.GenerateHybridIdentity())
	both := expect.Value(ParseRecipients([]string{first.Recipient().String(), second.Recipient().String()}))
	_, err := decode(encode(t, both, sampleFrames()), expect.Value(NewDecoder(Identities{first})))
	must(t, err)
	_, classic := newKey(t)
	_, err = ParseRecipients([]string{first.Recipient().String(), classic})
	expect.Error(t, err, errors.KindInvalid, "cannot be combined")
}
