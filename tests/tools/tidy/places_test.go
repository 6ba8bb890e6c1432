package tidy

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

var (
	manualPlace = regexp.MustCompile(`manual\.Place\{Guide: "([^"]+)"(?:, Section: "([^"]+)")?\}`)
	namedGuide  = regexp.MustCompile(`docs/(?:guides|reference|internals)/[\w-]+\.md`)
)

// TestPlacesInTheManual checks the guides and sections that messages name, and the pages that the code mentions.
func TestPlacesInTheManual(t *testing.T) {
	for _, s := range sources(t) {
		if under(s.path, []string{"tests/tools/tidy", "tests/install"}) {
			continue // they make up pages
		}
		places := manualPlace.FindAllStringSubmatch(s.text, -1)
		if len(places) != strings.Count(s.text, "manual.Place{") {
			t.Errorf("%s has a manual.Place that this test cannot read: write its fields as strings, on one line", s.path)
		}
		for _, place := range places {
			guide, section := place[1], place[2]
			page, err := os.ReadFile(filepath.Join(root, "docs", "guides", guide))
			if err != nil || section != "" && !strings.Contains(string(page), "# "+section+"\n") {
				t.Errorf("%s names %q in %s, which is not there", s.path, section, guide)
			}
		}
		for _, page := range namedGuide.FindAllString(s.text, -1) {
			if _, err := os.Stat(filepath.Join(root, page)); err != nil {
				t.Errorf("%s names %s, which is not there", s.path, page)
			}
		}
	}
}
