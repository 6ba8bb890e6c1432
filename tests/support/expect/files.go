package expect

import (
	"archive/zip"
	"io"
	"os"
	"slices"
	"strings"
	"testing"
)

// ReadFile returns the content of a file that must be readable.
func ReadFile(t testing.TB, path string) string {
	t.Helper()
	data, err := os.ReadFile(path)
	NoError(t, err)
	return string(data)
}

// WriteFile writes a file with the mode 0644, which must succeed.
func WriteFile(t testing.TB, path, content string) {
	t.Helper()
	NoError(t, os.WriteFile(path, []byte(content), 0o644))
}

// Content fails the test unless a file has this content.
func Content(t testing.TB, path, want string) {
	t.Helper()
	if got, err := os.ReadFile(path); err != nil || string(got) != want {
		t.Errorf("%q has %d bytes, %.40q, instead of %d, %.40q: %v", path, len(got), got, len(want), want, err)
	}
}

// Names fails the test unless a directory has exactly these entries, which must be sorted.
func Names(t testing.TB, dir string, want ...string) {
	t.Helper()
	entries, err := os.ReadDir(dir)
	var got []string
	for _, e := range entries {
		got = append(got, e.Name())
	}
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("%s lists %q, %v; want %q", dir, got, err, want)
	}
}

// Contains fails the test unless text contains each of the parts.
func Contains(t testing.TB, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("%q is missing in:\n%.4000s", part, text)
		}
	}
}

// Unzip returns the content of each entry of a zip file, by name. No name may appear twice.
func Unzip(t testing.TB, archive string) map[string]string {
	t.Helper()
	r, err := zip.NewReader(strings.NewReader(archive), int64(len(archive)))
	NoError(t, err)
	files := map[string]string{}
	for _, f := range r.File {
		content, err := f.Open()
		NoError(t, err)
		data, err := io.ReadAll(content)
		NoError(t, err)
		if _, exists := files[f.Name]; exists {
			t.Errorf("the zip has the name %q twice", f.Name)
		}
		files[f.Name] = string(data)
	}
	return files
}
