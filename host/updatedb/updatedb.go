// Package updatedb keeps the index of locate(1) out of dfs, because that index has every file's name in the clear.
// It changes nothing itself.
package updatedb

import (
	"os"
	"regexp"
	"slices"
	"strings"

	"dfs/internal/base/hostfile/mountinfo"
)

// SystemFile has the settings of plocate and of mlocate.
const SystemFile = "/etc/updatedb.conf"

var pruneLine = regexp.MustCompile(`(?m)^[ \t]*PRUNEFS[ \t]*=[ \t]*"([^"]*)"`)

// Remedy returns the command that adds the types of dfs to PRUNEFS in file. It is nil if they are there, or if the file
// is absent.
func Remedy(file string) []string {
	text, err := os.ReadFile(file)
	if err != nil {
		return nil
	}
	var pruned []string
	line := pruneLine.FindSubmatch(text)
	if line != nil {
		pruned = strings.Fields(strings.ToLower(string(line[1])))
	}
	isPruned := func(fsType string) bool { return slices.Contains(pruned, fsType) }
	missing := strings.Join(slices.DeleteFunc([]string{mountinfo.TypePlain, mountinfo.TypeBlock}, isPruned), " ")
	switch {
	case missing == "":
		return nil
	case line == nil:
		return []string{"sh", "-c", `printf '\nPRUNEFS="%s"\n' "$0" >>"$1"`, missing, file}
	}
	return []string{"sed", "-i", "--follow-symlinks", `/^\s*PRUNEFS\s*=/s/"/"` + missing + ` /`, file}
}
