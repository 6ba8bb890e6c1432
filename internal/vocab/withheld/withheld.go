// Package withheld defines the placeholder in a snapshot's listing that stands for all entries that the reader may not
// see. It is a regular file whose lookup gives EACCES, so that no copy of a part of a folder succeeds.
package withheld

import "strings"

const (
	// Name has no dot in front, so that the shell's * matches it. It gets a Filler for as long as a real entry has it.
	Name = "withheld files of other users"
	// Filler lengthens Name.
	Filler = "_"
	// Ino is reserved, so no file has it.
	Ino = 15
)

// IsName reports whether the placeholder can have this name.
func IsName(name string) bool { return strings.TrimRight(name, Filler) == Name }
