package mounting

import (
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"
)

// name is what an error calls the mount: its source, or its mount point if the source names no cluster.
func (c Config) name() string {
	if cluster, _, _ := strings.Cut(c.Source, ":/"); cluster == "none" || cluster == "" {
		return c.Dir
	}
	return c.Source
}

// linksMax is how many symbolic links the path of a mount point may lead through, as in Linux.
const linksMax = 40

// ResolvePoint returns the path by which the mount table knows dir: absolute and without symbolic links. It sends no
// request to a file system mounted at dir, which may be dead or stuck. Missing parts of the path stay as they are.
func ResolvePoint(dir string) (string, error) {
	path, err := filepath.Abs(dir)
	if err != nil {
		return "", err
	}
	links := linksMax
	return withoutLinks(path, &links), nil
}

func withoutLinks(path string, links *int) string {
	if path == "/" || len(path) >= unix.PathMax { // the kernel refuses such a path
		return path
	}
	path = filepath.Join(withoutLinks(filepath.Dir(path), links), filepath.Base(path))
	to, err := os.Readlink(path)
	if err != nil || *links == 0 {
		return path
	}
	*links--
	if !filepath.IsAbs(to) {
		to = filepath.Join(filepath.Dir(path), to)
	}
	return withoutLinks(filepath.Clean(to), links)
}
