// Package leaveout has the terms for the folders whose large files a backup leaves out.
package leaveout

import (
	stderrors "errors"
	"fmt"

	"dfs/internal/base/parse"
)

// FileBytesMin is the size from which a file is left out.
const FileBytesMin = 64 << 10

// Rule says what is left out of a folder.
const Rule = "only large files are left out; names and files below 64 KiB are backed up"

// Err is in the error for reading a file that a backup has left out.
var Err = stderrors.New("the backup has left this file out, because of --leave-out")

// Totals counts the files that a backup leaves out.
type Totals struct {
	Files uint64 `json:"files"`
	Bytes uint64 `json:"bytes"`
}

// String returns a text such as "3 files (1.2 GiB)".
func (t Totals) String() string {
	noun := "files"
	if t.Files == 1 {
		noun = "file"
	}
	return fmt.Sprintf("%d %s (%s)", t.Files, noun, parse.SizeText(t.Bytes))
}

// Result says what a run has made of its list of folders.
type Result struct {
	Totals
	// Missing has the listed paths that were no folder in the snapshot. Nothing was left out for them.
	Missing []string `json:"missing,omitempty"`
}
