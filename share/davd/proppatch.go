package davd

import (
	"bytes"
	"fmt"
	"maps"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strconv"
	"time"

	"dfs/posixclient"
)

// unixTime has at most 11 digits of seconds, so that milliseconds are not taken for seconds.
var unixTime = regexp.MustCompile(`^(-?)(\d{1,11})(?:\.(\d+))?$`)

// parseTime reads an HTTP date, or seconds since 1970.
func parseTime(text string) (_ time.Time, ok bool) {
	parts := unixTime.FindStringSubmatch(text)
	if parts == nil {
		t, err := http.ParseTime(text)
		return t, err == nil
	}
	seconds, _ := strconv.ParseInt(parts[1]+parts[2], 10, 64)
	nanos, _ := strconv.ParseInt(parts[1]+(parts[3] + "000000000")[:9], 10, 64)
	return time.Unix(seconds, nanos), true
}

// patch is the state of a file that a PROPPATCH asks for.
type patch struct {
	stored []*node
	mtime  time.Time
	mode   os.FileMode
}

// apply takes one instruction, and returns its status.
func (p *patch) apply(property *node, remove bool) int {
	if isStorable(property.name) {
		p.stored = slices.DeleteFunc(p.stored, func(old *node) bool { return old.name == property.name })
		if !remove {
			p.stored = append(p.stored, property)
		}
		return http.StatusOK
	}
	if remove {
		return http.StatusForbidden
	}
	valid := false
	switch value := property.value(); property.name {
	case windowsModified, davName("getlastmodified"), davName("lastmodified"):
		p.mtime, valid = parseTime(value)
	case executable:
		valid = p.mode.IsRegular() && (value == "T" || value == "F")
		if value == "T" {
			p.mode |= 0o100
		} else {
			p.mode &^= 0o111
		}
	default:
		return http.StatusForbidden
	}
	if !valid {
		return http.StatusConflict
	}
	return http.StatusOK
}

// applyAll returns the names of the properties by their status. If one instruction is refused, all fail.
func (p *patch) applyAll(update *node) map[int][]*node {
	results := map[int][]*node{}
	for _, instruction := range update.elements() {
		remove := instruction.name == davName("remove")
		if !remove && instruction.name != davName("set") {
			continue
		}
		for _, property := range instruction.child("prop").elements() {
			status := p.apply(property, remove)
			results[status] = append(results[status], &node{name: property.name})
		}
	}
	if accepted := results[http.StatusOK]; accepted != nil && len(results) > 1 {
		results[http.StatusFailedDependency] = accepted
		delete(results, http.StatusOK)
	}
	return results
}

func (q *request) proppatch() error {
	update, err := parseXML(q.body, "propertyupdate")
	if err != nil {
		return err
	}
	if err := q.begin(change{path: q.path}); err != nil {
		return err
	}
	stat, err := q.Files.Stat(q.path)
	if err != nil {
		return err
	}
	old, err := readProperties(q.Files, q.path)
	if err != nil {
		return err
	}
	p := patch{mtime: stat.ModTime(), mode: stat.Mode()}
	if p.stored, err = decodeProperties(old); err != nil {
		return refusal{http.StatusConflict, fmt.Sprintf("the file's extended attribute %s: %v", propertiesAttr, err)}
	}
	results := p.applyAll(update)
	if len(results) == 0 {
		return refusal{http.StatusBadRequest, "the PROPPATCH names no property"}
	}
	if results[http.StatusOK] != nil {
		if err := q.store(p, stat, old); err != nil {
			return err
		}
	}
	parts := []*node{davText("href", q.href(q.path, stat.IsDir()))}
	for _, status := range slices.Sorted(maps.Keys(results)) {
		parts = append(parts, propstat(status, results[status]))
	}
	return sendXML(q.out, http.StatusMultiStatus, dav("multistatus", dav("response", parts...)))
}

// store changes the file, which has the attributes stat and the encoded properties old.
func (q *request) store(p patch, stat os.FileInfo, old []byte) (err error) {
	var value []byte
	if len(p.stored) > 0 {
		if value, err = encodeProperties(p.stored); err != nil {
			return err
		}
	}
	if bytes.Equal(value, old) {
		return q.storeAttrs(p, stat)
	}
	if err := q.withRoom(q.path, func() error { return writeProperties(q.Files, q.path, value) }); err != nil {
		return err
	}
	if err := q.storeAttrs(p, stat); err != nil { // only the owner may
		_ = writeProperties(q.Files, q.path, old)
		return err
	}
	return nil
}

func (q *request) storeAttrs(p patch, stat os.FileInfo) error {
	if p.mode != stat.Mode() {
		if err := q.Files.Chmod(q.path, p.mode); err != nil {
			return err
		}
	}
	if p.mtime.Equal(stat.ModTime()) {
		return nil
	}
	times, _ := posixclient.StatOf(stat)
	return q.Files.Chtimes(q.path, times.Atime, p.mtime)
}
