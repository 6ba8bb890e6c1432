package tidy

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

var (
	link        = regexp.MustCompile(`\]\(([^)#:]*)(?:#([^)]*))?\)`) // inside the tree: a URL has a colon
	heading     = regexp.MustCompile(`(?m)^#{1,6} +(.*?) *$`)
	headingLink = regexp.MustCompile(`\]\([^)]*\)`)
	punctuation = regexp.MustCompile(`[^\pL\pN _-]`)
	fencedCode  = regexp.MustCompile("(?ms)^ *```.*?^ *```")
)

// anchors returns the anchors that GitHub gives to the headings of a page. A repeated heading gets a number.
func anchors(text string) map[string]bool {
	set := map[string]bool{}
	for _, m := range heading.FindAllStringSubmatch(fencedCode.ReplaceAllString(text, ""), -1) {
		words := punctuation.ReplaceAllString(headingLink.ReplaceAllString(m[1], ""), "")
		base := strings.ReplaceAll(strings.ToLower(words), " ", "-")
		anchor := base
		for n := 1; set[anchor]; n++ {
			anchor = fmt.Sprintf("%s-%d", base, n)
		}
		set[anchor] = true
	}
	return set
}

// deadLinks lists the links of the page at path that lead to no file or to no heading.
func deadLinks(path, text string) (dead []string) {
	for _, m := range link.FindAllStringSubmatch(fencedCode.ReplaceAllString(text, ""), -1) {
		file, anchor := m[1], m[2]
		target := path
		if file != "" {
			target = filepath.Join(filepath.Dir(path), file)
		}
		if _, err := os.Stat(target); err != nil {
			dead = append(dead, file)
		} else if anchor != "" && filepath.Ext(target) == ".md" {
			if page, err := os.ReadFile(target); err != nil || !anchors(string(page))[anchor] {
				dead = append(dead, file+"#"+anchor)
			}
		}
	}
	return dead
}

func TestLinks(t *testing.T) {
	for path, text := range documents(t, "*.md", "docs/*/*.md", "docs/*/*/*.md", "spec/*.md") {
		for _, target := range deadLinks(path, text) {
			t.Errorf("%s links to %s, which is not there", path, target)
		}
	}
}

func TestDeadLinks(t *testing.T) {
	const text = "# Use `dfs status`, then [wait](a.md)\n## Twice\n## Twice\n```\n# comment [x](code.md)\n```\n" +
		"[1](#use-dfs-status-then-wait) [2](a.md#twice-1) [3](https://example.com/#x) " +
		"[4](#comment) [5](a.md#twice-2) [6](b.md#twice)\n"
	path := filepath.Join(t.TempDir(), "a.md")
	if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	if got, want := strings.Join(deadLinks(path, text), " "), "#comment a.md#twice-2 b.md"; got != want {
		t.Errorf("dead links: %q, want %q", got, want)
	}
}
