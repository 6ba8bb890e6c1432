package davd

import (
	"bytes"
	"encoding/xml"
	"fmt"
	"net/http"
	"os"
	"path"
	"slices"

	"golang.org/x/sync/errgroup"

	"dfs/posixclient"
)

const (
	// fetchesMax is the number of entries whose stored properties or quotas a listing fetches at once.
	fetchesMax = 16
	sendBytes  = 32 << 10
)

// query is what a PROPFIND asks for.
type query struct {
	all       bool // the standard and the stored properties
	namesOnly bool
	named     []xml.Name
}

func parseQuery(body []byte) (query, error) {
	if len(body) == 0 {
		return query{all: true}, nil
	}
	root, err := parseXML(body, "propfind")
	if err != nil {
		return query{}, err
	}
	wanted := query{namesOnly: root.child("propname") != nil}
	wanted.all = wanted.namesOnly || root.child("allprop") != nil
	if hasList := root.child("prop") != nil; hasList == wanted.all {
		return query{}, refusal{http.StatusBadRequest, "a PROPFIND needs one of prop, allprop and propname"}
	}
	for _, p := range slices.Concat(root.child("prop").elements(), root.child("include").elements()) {
		if !slices.Contains(wanted.named, p.name) {
			wanted.named = append(wanted.named, p.name)
		}
	}
	return wanted, nil
}

// report is the reply to a PROPFIND. It is sent while the directory is read.
type report struct {
	query
	q       *request
	files   *posixclient.Client
	pending bytes.Buffer

	wantsStored, wantsQuota bool
}

// resource is a file or directory of a report.
type resource struct {
	path          string
	stat          os.FileInfo
	stored, quota []*node
}

func (q *request) propfind() error {
	wanted, err := parseQuery(q.body)
	if err != nil {
		return err
	}
	stat, err := q.Files.Stat(q.path)
	if err != nil {
		return err
	}
	r := &report{query: wanted, q: q, files: q.Files,
		wantsStored: wanted.all || slices.ContainsFunc(wanted.named, isStorable),
		wantsQuota:  slices.Contains(wanted.named, quotaAvailable) || slices.Contains(wanted.named, quotaUsed)}
	r.pending.WriteString("<D:multistatus" + davDeclaration + ">")
	if err := r.add([]*resource{{path: q.path, stat: stat}}); err != nil {
		return err
	}
	if stat.IsDir() && q.http.Header.Get("Depth") != "0" {
		if err := r.addEntries(); err != nil {
			return err
		}
	}
	r.pending.WriteString("</D:multistatus>")
	return r.send()
}

func (r *report) addEntries() (err error) {
	if r.q.http.Header.Get("Depth") != "1" {
		return refusal{http.StatusForbidden, "a PROPFIND of a directory needs the header Depth, with 0 or 1"}
	}
	if r.files, err = r.files.WithDir(r.q.path); err != nil {
		return err
	}
	return r.q.user.ReadPages(r.files, r.q.path, pageEntries, func(page []os.FileInfo) error {
		if len(page) == pageEntries { // two calls for each entry would make a large listing many times slower
			r.wantsStored = slices.ContainsFunc(r.named, isStorable)
		}
		page, err := r.q.visible(page)
		if err != nil {
			return err
		}
		resources := make([]*resource, len(page))
		for i, stat := range page {
			resources[i] = &resource{path: path.Join(r.q.path, stat.Name()), stat: stat}
		}
		return r.add(resources)
	})
}

func (r *report) add(resources []*resource) error {
	for batch := range slices.Chunk(resources, fetchesMax) {
		if err := r.fetch(batch); err != nil {
			return err
		}
		for _, res := range batch {
			if r.pending.Len() >= sendBytes {
				if err := r.send(); err != nil {
					return err
				}
			}
			r.describe(res).encode(&r.pending, "")
			res.stored = nil // a whole page of them could be large
		}
	}
	return nil
}

func (r *report) send() error {
	if !r.q.out.started {
		beginXML(r.q.out, http.StatusMultiStatus)
	}
	_, err := r.pending.WriteTo(r.q.out)
	return err
}

// fetch adds what a directory's entries lack.
func (r *report) fetch(batch []*resource) error {
	var calls errgroup.Group
	for _, res := range batch {
		if r.wantsStored {
			calls.Go(func() error { return unlessHidden(r.fetchStored(res)) })
		}
		if r.wantsQuota && res.stat.IsDir() {
			calls.Go(func() error { return unlessHidden(r.fetchQuota(res)) })
		}
	}
	return calls.Wait()
}

func (r *report) fetchStored(res *resource) error {
	value, err := readProperties(r.files, res.path)
	if err != nil {
		return err
	}
	if res.stored, err = decodeProperties(value); err != nil {
		r.q.Log.Warn("ignoring unreadable properties", "path", res.path, "attribute", propertiesAttr, "error", err)
	}
	return nil
}

func (r *report) fetchQuota(res *resource) error {
	usage, err := r.files.StatFSAt(res.path)
	if err == nil {
		res.quota = quotaProperties(usage)
	}
	return err
}

func (r *report) describe(res *resource) *node {
	known := append(r.q.standardProperties(res.path, res.stat), res.stored...)
	var found, missing []*node
	if r.all {
		found = known
	}
	if len(r.named) > 0 {
		known = slices.Concat(known, vendorProperties(res.stat), res.quota)
	}
	for _, name := range r.named {
		i := slices.IndexFunc(known, func(p *node) bool { return p.name == name })
		if i < 0 {
			missing = append(missing, &node{name: name})
		} else if !slices.Contains(found, known[i]) {
			found = append(found, known[i])
		}
	}
	if r.namesOnly {
		for i, p := range found {
			found[i] = &node{name: p.name}
		}
	}
	parts := []*node{davText("href", r.q.href(res.path, res.stat.IsDir()))}
	if len(found) > 0 || len(missing) == 0 {
		parts = append(parts, propstat(http.StatusOK, found))
	}
	if len(missing) > 0 {
		parts = append(parts, propstat(http.StatusNotFound, missing))
	}
	return dav("response", parts...)
}

func propstat(status int, properties []*node) *node {
	line := fmt.Sprintf("HTTP/1.1 %d %s", status, http.StatusText(status))
	return dav("propstat", dav("prop", properties...), davText("status", line))
}
