// Package bugreport writes the archive of dfs debug.
//
// Two rules keep secrets out. The archive has only the parts that are added by name, and credentials are never among
// them. Every part also passes through redact, for secrets that somebody has pasted into a log or a setting.
package bugreport

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"path"
	"regexp"
	"time"
)

// partBytesMax bounds each part.
const partBytesMax = 8 << 20

// Archive is a gzipped tar file that is being written. An error of the writer is kept until Close.
type Archive struct {
	dir     string
	zipped  *gzip.Writer
	tar     *tar.Writer
	err     error
	missing []string
}

// New starts an archive whose parts are in the directory dir.
func New(w io.Writer, dir string) *Archive {
	zipped := gzip.NewWriter(w)
	return &Archive{dir: dir, zipped: zipped, tar: tar.NewWriter(zipped)}
}

// Add adds a part, or notes that it is missing if cause is not nil.
func (a *Archive) Add(name string, content []byte, cause error) {
	if cause != nil {
		a.missing = append(a.missing, string(redact(fmt.Appendf(nil, "%s: %v", name, cause))))
		return
	}
	if content = redact(content); len(content) > partBytesMax {
		content = content[:partBytesMax]
		a.missing = append(a.missing, fmt.Sprintf("%s: cut at %d MiB", name, partBytesMax>>20))
	}
	if a.err == nil {
		a.err = a.tar.WriteHeader(&tar.Header{Name: path.Join(a.dir, string(redact([]byte(name)))), Mode: 0o600,
			Size: int64(len(content)), ModTime: time.Now().Truncate(time.Second)})
	}
	if a.err == nil {
		_, a.err = a.tar.Write(content)
	}
}

// AddJSON is Add for a value.
func (a *Archive) AddJSON(name string, value any, cause error) {
	text, err := json.MarshalIndent(value, "", "  ")
	a.Add(name, append(text, '\n'), errors.Join(cause, err))
}

// Missing has a line for each part that is missing or cut, with the reason.
func (a *Archive) Missing() []string { return a.missing }

// Close adds missing.txt and ends the archive.
func (a *Archive) Close() error {
	var list []byte
	for _, line := range a.missing {
		list = append(append(list, line...), '\n')
	}
	a.Add("missing.txt", list, nil)
	if a.err != nil {
		return a.err
	}
	return errors.Join(a.tar.Close(), a.zipped.Close())
}

// secrets are the forms of secrets. A pattern runs only on text that has its hint, in any case, since patterns are slow.
var secrets = []struct {
	hint    string
	pattern *regexp.Regexp
}{
	{"private key", regexp.MustCompile(`(?s)-----BEGIN [A-Z ]*PRIVATE KEY-----.*?(?:-----END [A-Z ]*PRIVATE KEY-----|$)`)},
	{"private key", regexp.MustCompile(`(?s)^.*-----END [A-Z ]*PRIVATE KEY-----`)}, // the tail of a log begins inside a key
	{"dfs1", regexp.MustCompile(`(?i)dfs1[a-z2-7]{16,}`)},
	// A whole recovery key in any form that dfs unlock takes, such as in groups or over two lines.
	{"secret", regexp.MustCompile(`(?i)AGE[\s-]*SECRET[\s-]*KEY[\s-]*[1IL](?:(?:[\s-]|\\n)*[A-Z0-9]){58,}?\b`)},
	{"age-secret-key-", regexp.MustCompile(`(?i)AGE-SECRET-KEY-[A-Z0-9-]+`)},
	// A reverse proxy in front of a share may log these headers.
	{"__secure-dfs=", regexp.MustCompile(`__Secure-dfs=[\w-]+`)},
	{"basic ", regexp.MustCompile(`(?i)authorization\W{1,8}basic [a-z0-9+/=]+`)},
	{"http://", regexp.MustCompile(`http://[^/\s]+/[A-Z2-7]{26,}`)}, // the address that dfs console prints
}

func redact(text []byte) []byte {
	lower := bytes.ToLower(text)
	for _, s := range secrets {
		if bytes.Contains(lower, []byte(s.hint)) {
			text = s.pattern.ReplaceAllLiteral(text, []byte("[redacted]"))
		}
	}
	return text
}
