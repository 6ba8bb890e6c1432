package main

import (
	"fmt"
	"strings"
	"unicode/utf8"

	"dfs/admin"
	"dfs/admin/protection"
	"dfs/cmd/dfs/cli/wizard/dialog"
	"dfs/internal/vocab/leaveout"
)

const (
	protectionColumns = 80
	protectionIndent  = 18 // the longest title, and a gap
)

// printProtection says what the files are protected against. It prints nothing without a leader.
func (o *operator) printProtection(s *admin.Status) {
	if len(s.Protection) > 0 {
		o.printf("PROTECTED AGAINST\n")
	}
	for _, l := range s.Protection {
		o.printProtectionLine(l)
		if l.LeftOut != nil {
			indent := strings.Repeat(" ", protectionIndent)
			o.printLines(dialog.Fill(protectionColumns, indent, indent, "not protected: "+l.LeftOut.String()+"\n("+leaveout.Rule+")") + "\n")
		}
	}
}

// printProtectionLine moves a command that does not fit beside the fact to a line of its own.
func (o *operator) printProtectionLine(l protection.Line) {
	text := fmt.Sprintf("%-*s%s: %s", protectionIndent, l.Title, l.State, l.Fact)
	step := "run " + l.Command
	if l.State == protection.Yes {
		step = "undo: " + l.Command
	}
	switch {
	case l.Command == "":
		o.printf("%s\n", text)
	case l.Fact == "":
		o.printf("%s%s\n", text, step)
	case utf8.RuneCountInString(text+"; "+step) <= protectionColumns:
		o.printf("%s; %s\n", text, step)
	default:
		o.printf("%s;\n%s%s\n", text, strings.Repeat(" ", protectionIndent), step)
	}
}
