package leaveout

import (
	"encoding/json"
	"path"
	"slices"
	"strings"
	"unicode/utf8"

	"dfs/internal/base/errors"
)

// The limits of a list. A job stores its list twice if all paths are missing, and must still fit into the catalog.
const (
	PathsMax     = 64
	ListBytesMax = 4096 // of all paths together, as JSON writes them: & takes 6 bytes
)

// Clean returns paths as a job stores them: from the root, sorted, and without a path that another one covers.
// For example, "films/", "/films/old" and "/cameras" become "/cameras" and "/films". An error is of KindInvalid.
func Clean(paths []string) ([]string, error) {
	var rooted, clean []string
	for _, p := range paths {
		if err := checkPath(p); err != nil {
			return nil, err
		}
		rooted = append(rooted, path.Clean("/"+p))
	}
	slices.Sort(rooted) // a folder comes before all that lies below it
	listBytes := 0
	for _, p := range rooted {
		if Covers(clean, p) {
			continue
		}
		clean = append(clean, p)
		quoted, _ := json.Marshal(p) // a string has no errors
		listBytes += len(quoted) - len(`""`)
		if len(clean) > PathsMax || listBytes > ListBytesMax {
			return nil, errors.New(errors.KindInvalid, "--leave-out takes at most %d folders, whose paths have at most "+
				"%d bytes together; name a folder above them", PathsMax, ListBytesMax)
		}
	}
	return clean, nil
}

func checkPath(p string) error {
	switch {
	case p == "":
		return errors.New(errors.KindInvalid, "the path after --leave-out is empty")
	case path.Clean("/"+p) == "/":
		return errors.New(errors.KindInvalid, "--leave-out cannot take the root of the file system; name folders below it")
	case !utf8.ValidString(p) || strings.ContainsRune(p, 0): // JSON would store another name
		return errors.New(errors.KindInvalid, "--leave-out cannot take %q, which is not UTF-8 text; rename the folder, "+
			"or name one above it", p)
	}
	return nil
}

// Covers reports whether the clean path p is one of the clean paths in list, or lies below one.
func Covers(list []string, p string) bool {
	return slices.ContainsFunc(list, func(folder string) bool { return strings.HasPrefix(p+"/", folder+"/") })
}
