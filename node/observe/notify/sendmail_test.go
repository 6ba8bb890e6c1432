package notify

import (
	"fmt"
	"io"
	"mime"
	"net/mail"
	"os"
	"strings"
	"testing"

	"dfs/tests/support/expect"
)

func TestMailRoot(t *testing.T) {
	dir, m := t.TempDir(), oddMessage()
	t.Setenv("PATH", dir)
	expect.NoError(t, MailRoot(t.Context(), m)) // a box without mail

	install := func(script string) {
		expect.NoError(t, os.WriteFile(dir+"/sendmail", []byte("#!/bin/sh\n"+script), 0o755))
	}
	install(`[ "$*" = "-i root" ] && /bin/cat >"$PATH/mail"`)
	expect.NoError(t, MailRoot(t.Context(), m))
	got := expect.Value(mail.ReadMessage(strings.NewReader(expect.ReadFile(t, dir+"/mail"))))
	subject := expect.Value(new(mime.WordDecoder).DecodeHeader(got.Header.Get("Subject")))
	if subject != m.Title || got.Header.Get("Bcc") != "" || string(expect.Value(io.ReadAll(got.Body))) != m.Text {
		t.Errorf("root gets %v", got.Header)
	}

	install("echo no spool; exit 1")
	expect.Match(t, "no spool", fmt.Sprint(MailRoot(t.Context(), m)))
}
