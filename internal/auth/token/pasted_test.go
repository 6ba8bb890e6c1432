package token

import (
	"reflect"
	"strings"
	"testing"
)

func TestTokensFromMailChatAndWindows(t *testing.T) {
	line := sample().Encode()
	wide := strings.Join(strings.Split(line+"\r\n", ""), "\x00")
	for name, text := range map[string]string{
		"UTF-16LE":        "\xff\xfe" + wide + "\x00",
		"UTF-16BE":        "\xfe\xff\x00" + wide,
		"UTF-16, no mark": wide,
		"curly quotes":    "“" + line + "”",
		"Windows-1252":    "\x93" + line + "\x94",
		"angle brackets":  "<" + line + ">",
		"full stop":       line + ".",
		"quoted mail":     "> " + line[:70] + "\n> " + line[70:],
		"continued line":  line[:70] + "\\\n" + line[70:],
		"hyphenated":      line[:70] + "-\n" + line[70:],
		"bold":            "**" + line + "**",
		"label":           "Token: " + line,
		"command":         "$ sudo dfs join " + line,
		"bracketed paste": "\x1b[200~" + line + "\x1b[201~",
	} {
		if got, err := Parse(text); err != nil || !reflect.DeepEqual(got, sample()) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestWordsAroundATokenAreNotIgnored(t *testing.T) {
	line := sample().Encode()
	for text, want := range map[string]string{
		"dfs join --data /srv " + line: "other text precedes",
		line + " /srv":                 "other text follows",
		line + "\n" + line:             "other text follows",
	} {
		_, err := Parse(text)
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), line[4:20]) {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
	}
}
