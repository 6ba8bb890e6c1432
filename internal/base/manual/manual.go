// Package manual tells messages where a page of the manual is on this machine.
package manual

import (
	"fmt"
	"os"
	"path/filepath"
)

// Place is a guide, or one of its sections. A test checks each Place in the source against the guides.
type Place struct {
	Guide   string // the file's name in docs/guides
	Section string // a heading, or "" for the whole guide
}

// String names the place with the path of the guide that was installed with this program.
func (p Place) String() string {
	program, _ := os.Executable() // after an error, no guide is found
	return p.beside(program)
}

func (p Place) beside(program string) string {
	file := find(program, filepath.Join("docs", "guides", p.Guide))
	if p.Section == "" {
		return file
	}
	return fmt.Sprintf("%q in %s", p.Section, file)
}

// find returns the page's path for the program PREFIX/bin/dfs. It tries PREFIX/share/doc/dfs, where an installation has
// the manual, and then PREFIX itself, which may be a source tree. For a binary that was copied alone, it names the source.
func find(program, page string) string {
	prefix := filepath.Dir(filepath.Dir(program))
	for _, top := range []string{filepath.Join(prefix, "share", "doc", "dfs"), prefix} {
		path := filepath.Join(top, page)
		if _, err := os.Stat(path); err == nil && filepath.IsAbs(path) {
			return path
		}
	}
	return page + " of dfs's source"
}
