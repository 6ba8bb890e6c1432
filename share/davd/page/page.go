// Package page is the file manager that a share with accounts gives to browsers. The visitor of a public link gets
// the same page, read-only, with the link as its prefix.
//
// Users' files have the page's origin, so its policy must not allow scripts or styles from there. The page is therefore
// one document, whose inline script and style are allowed by their hashes. The script is the modules joined in the order
// of the list below, without their import lines. So an import takes one line, and a top-level name must be unique.
//
// The document holds no user's data. It reads its folder from the URL, and server.js sends its requests.
package page

import (
	"crypto/sha256"
	"embed"
	"encoding/base64"
	"html"
	"io"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"sync"
)

//go:embed index.html page.css *.js
var files embed.FS

// modules has each module after those that it imports.
var modules = []string{"names.js", "text.js", "server.js", "trash.js", "dialog.js", "viewer.js", "selection.js",
	"thumbnails.js", "order.js", "rows.js", "search.js", "screens.js", "visitor.js", "folder.js", "versions.js",
	"links.js", "changes.js", "deletion.js", "actions.js", "tools.js", "uplink.js", "dates.js", "sender.js", "upload.js",
	"usage.js", "drop.js", "login.js", "main.js"}

// document is the page, cut where the prefix belongs.
type document struct {
	head, tail string
	policy     string
}

var assembled = sync.OnceValue(func() document {
	var joined strings.Builder
	for _, name := range modules {
		joined.WriteString(read(name))
	}
	script := regexp.MustCompile(`(?m)^import .*\n`).ReplaceAllString(joined.String(), "")
	style := read("page.css")
	var d document
	d.head, d.tail, _ = strings.Cut(strings.NewReplacer("{{style}}", style, "{{script}}", script).Replace(read("index.html")),
		"{{prefix}}")
	d.policy = "default-src 'none'; script-src " + hashSource(script) + "; style-src " + hashSource(style) +
		"; img-src 'self'; media-src 'self'; connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'" +
		"; require-trusted-types-for 'script'"
	return d
})

func read(name string) string {
	content, err := files.ReadFile(name)
	if err != nil {
		panic(err) // the files are embedded
	}
	return string(content)
}

func hashSource(text string) string {
	sum := sha256.Sum256([]byte(text))
	return "'sha256-" + base64.StdEncoding.EncodeToString(sum[:]) + "'"
}

// Serve replies with the page. prefix is the path of the share's URL: unescaped, and without a slash at its end.
func Serve(w http.ResponseWriter, status int, prefix string) {
	d := assembled()
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.Header().Set("Content-Security-Policy", d.policy)
	w.WriteHeader(status)
	escaped := html.EscapeString((&url.URL{Path: prefix}).EscapedPath())
	_, _ = io.WriteString(w, d.head+escaped+d.tail) // fails only if the browser has gone
}
