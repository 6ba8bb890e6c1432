package repo

import (
	"os"
	"slices"
	"strings"

	"dfs/backup/repo/format"
	"dfs/backup/target"
	"dfs/internal/base/errors"
)

// CheckAlone refuses a local repository whose directory holds other files too. Like Init, it accepts hidden files.
func CheckAlone(dir string) error {
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		name := e.Name()
		if !isOwnName(name) && name != "lost+found" && !strings.HasPrefix(name, ".") &&
			!strings.HasSuffix(name, target.TemporarySuffix) {
			return errors.New(errors.KindNotEmpty, "%q is no part of the repository; move it out of %q", name, dir)
		}
	}
	return err
}

// isOwnName reports whether a repository uses a name at its top, other than for a temporary object or the manifest.
func isOwnName(name string) bool {
	own := []string{fillerName}
	for _, n := range Config().Copies() {
		own = append(own, n.String())
	}
	for kind := format.KindPack; kind <= format.KindLock; kind++ {
		own = append(own, kind.Dir())
	}
	return slices.Contains(own, name)
}
