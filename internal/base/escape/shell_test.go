package escape

import (
	"os/exec"
	"strings"
	"testing"
)

func TestShellWordIsPrintableAndSurvivesAShell(t *testing.T) {
	for _, name := range []string{"", "/a", "it's $HOME", "a\nb\n", "\t'\\n!x", "\x1b7\xffa", "größe\u202e"} {
		word := ShellWord(name)
		if Text(word) != word || strings.ContainsAny(word, "\n\t") {
			t.Errorf("%q is not one printable line", word)
		}
		out, err := exec.Command("bash", "-c", "printf '%s|' "+word+" end").Output()
		if err != nil || string(out) != name+"|end|" {
			t.Errorf("the shell reads %q as %q, %v", word, out, err)
		}
	}
}
