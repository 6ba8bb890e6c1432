package install

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// manualFiles returns the pages and pictures of the source, by their paths from its top.
func manualFiles(t *testing.T) []string {
	files := []string{"README.md", "CHANGELOG.md"}
	check(t, fs.WalkDir(os.DirFS(checkout), "docs", func(path string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() && filepath.Ext(path) != ".json" {
			files = append(files, path)
		}
		return err
	}))
	return files
}

var relativeLink = regexp.MustCompile(`\]\(([^):#]+)[#)]`)

// checkManual follows the links of the installed guides and reference, and the paths that the installed program prints.
func checkManual(t *testing.T, prefix string) {
	docs := prefix + "/share/doc/dfs/docs"
	for _, part := range []string{"guides", "reference"} {
		pages, err := filepath.Glob(filepath.Join(docs, part, "*.md"))
		check(t, err)
		for _, page := range pages {
			for _, link := range relativeLink.FindAllStringSubmatch(read(t, page), -1) {
				if _, err := os.Stat(filepath.Join(docs, part, link[1])); err != nil {
					t.Errorf("%s links to %s, which is not installed", page, link[1])
				}
			}
		}
	}
	for topic, page := range map[string]string{"help": "/guides/start.md", "help recover": "/guides/recovery.md"} {
		if help := run(t, "/", append([]string{prefix + "/bin/dfs"}, strings.Fields(topic)...)...); !strings.HasSuffix(help, docs+page) {
			t.Errorf("dfs %s does not end with %s:\n%s", topic, docs+page, help)
		}
	}
}
