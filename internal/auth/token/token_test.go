package token

import (
	"reflect"
	"strings"
	"testing"
	"time"

	"dfs/internal/auth/pki"
	"dfs/internal/base/errors"
	"dfs/tests/support/golden"
)

func sample() Token {
	return Token{
		Secret: Secret{1, 2, 3}, CA: pki.Fingerprint{4, 5, 6}, Expires: time.Unix(1_800_000_000, 0), Role: pki.RoleMount,
		Addrs: []string{"10.0.0.1:7470", "[fd00::2]:7470", "box3:7471"},
	}
}

func TestGolden(t *testing.T) { golden.Check(t, "token-v1.hex", []byte(sample().Encode())) }

func TestPastedTokensParse(t *testing.T) {
	line := sample().Encode()
	for name, text := range map[string]string{
		"as printed":      line,
		"spaces":          "  " + line[:9] + " \t" + line[9:] + " ",
		"line breaks":     line[:80] + "\r\n" + line[80:] + "\n",
		"quotes":          `"` + line + `"`,
		"upper case":      strings.ToUpper(line),
		"invisible marks": "\ufeff" + line[:40] + "\u200b\u00ad\u00a0" + line[40:],
	} {
		if got, err := Parse(text); err != nil || !reflect.DeepEqual(got, sample()) {
			t.Errorf("%s: got %+v, %v", name, got, err)
		}
	}
}

func TestBadTokensAreNamed(t *testing.T) {
	line := sample().Encode()
	with := func(change func(*Token)) string {
		token := sample()
		change(&token)
		return token.Encode()
	}
	for _, tc := range []struct {
		text, want string
		kind       errors.Kind
	}{
		{"", "not a token", errors.KindInvalid},
		{"10.0.0.1:7470", "not a token", errors.KindInvalid},
		{line[5:], "not a token", errors.KindInvalid},
		{"dfs2" + line[4:], "newer version", errors.KindTooNew},
		{line + " now", "3 characters too many", errors.KindInvalid},
		{line[:20] + "0" + line[21:], "character 21", errors.KindInvalid},
		{with(func(t *Token) { t.Role = "king" }), "role", errors.KindTooNew},
		{with(func(t *Token) { t.Addrs = nil }), "bad address", errors.KindInvalid},
	} {
		if _, err := Parse(tc.text); !errors.Is(err, tc.kind) || !strings.Contains(err.Error(), tc.want) {
			t.Errorf("%q: got %v, want %q", tc.text, err, tc.want)
		}
	}
	for n := len("dfs1"); n < len(line); n++ {
		if _, err := Parse(line[:n]); err == nil || !strings.Contains(err.Error(), "cut short") {
			t.Errorf("%d characters: %v", n, err)
		}
	}
}

func TestNoTypoYieldsAnotherToken(t *testing.T) {
	line := sample().Encode()
	for i := range line {
		for _, c := range alphabet {
			if got, err := Parse(line[:i] + string(c) + line[i+1:]); err == nil && !reflect.DeepEqual(got, sample()) {
				t.Fatalf("%c at %d: got %+v", c, i, got)
			}
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add(sample().Encode(), "node a:1 b:2")
	f.Add("dfs1aaaa", "")
	f.Fuzz(func(t *testing.T, text, words string) {
		checksummed := sample() // reaches what lies behind the checksum
		role, addrs, _ := strings.Cut(words, " ")
		checksummed.Role, checksummed.Addrs = pki.Role(role), []string{addrs}
		for _, text := range []string{text, checksummed.Encode()} {
			token, err := Parse(text)
			if err != nil {
				continue
			}
			if again, err := Parse(token.Encode()); err != nil || !reflect.DeepEqual(again, token) {
				t.Errorf("%+v became %+v, %v", token, again, err)
			}
		}
	})
}
