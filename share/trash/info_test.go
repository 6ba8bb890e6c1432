package trash

import (
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"dfs/internal/auth/account"
)

func TestInfoHasTheFormatOfTheSpecification(t *testing.T) {
	deleted := time.Date(2030, 1, 2, 3, 4, 5, 0, time.Local)
	for origin, line := range map[string]string{
		"/anna/a b/ü%": "Path=a%20b/%C3%BC%25", "/shared/x/y": "Path=" + account.Root + "/shared/x/y",
	} {
		want := info{origin: origin, deleted: deleted, expires: deleted.Add(Life).UTC()}
		text := string(want.encode("/anna"))
		if !strings.HasPrefix(text, "[Trash Info]\n"+line+"\nDeletionDate=2030-01-02T03:04:05\n") {
			t.Errorf("the info file is %q", text)
		}
		if got := decodeInfo(text, "/anna"); got != want {
			t.Errorf("%q means %v", text, got)
		}
	}
}

func TestAnOriginLiesBelowATopFolder(t *testing.T) {
	for value, want := range map[string]string{
		"../../ben/a": "/anna/ben/a", "/mnt/usb/a": "/anna/a", "/home/ben": "/anna/ben", "/home/../etc/a": "/anna/a",
		"": "", "..": "", "/": "", "%zz": "", "a%00": "",
	} {
		if got := decodeOrigin(value, "/anna"); got != want {
			t.Errorf("%q leads to %q, want %q", value, got, want)
		}
	}
}

func TestNumberedNamesFit(t *testing.T) {
	long := numbered(strings.Repeat("ü", 125)+".jpeg", 12, false)
	if len(long) > nameBytesMax || !utf8.ValidString(long) || !strings.HasSuffix(long, "ü (restored 12).jpeg") {
		t.Errorf("a long name becomes %q", long)
	}
	if dot, folder := numbered(".profile", 1, false), numbered("v1.2", 1, true); dot+folder != ".profile (restored)v1.2 (restored)" {
		t.Errorf("the names are %q and %q", dot, folder)
	}
}
