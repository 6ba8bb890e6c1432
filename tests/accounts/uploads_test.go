package accounts

import (
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"os"
	"strings"
	"testing"

	"dfs/tests/harness"
)

const uploadStart = "the start of an upload"

// upload is a PUT in progress.
type upload struct {
	*io.PipeWriter
	status chan int // 0 if the connection has failed
}

// beginUpload returns when the share has begun to read the body.
func beginUpload(t *testing.T, w *web, name string, headers ...string) *upload {
	t.Helper()
	body, writer := io.Pipe()
	u := &upload{PipeWriter: writer, status: make(chan int, 1)}
	t.Cleanup(func() { _ = u.CloseWithError(errors.New("the test is over")) })
	go func() {
		defer close(u.status)
		if response, err := w.open(t, "PUT "+name, body, append(headers, "Expect: 100-continue")...); err == nil {
			_ = response.Body.Close()
			u.status <- response.StatusCode
		}
	}()
	_, err := io.WriteString(u, uploadStart)
	must(t, err)
	return u
}

func (u *upload) finish() int {
	_ = u.Close() // it does not fail
	return <-u.status
}

// listing is the reply to ?list.
type listing struct {
	User             string
	Writable         bool
	Total, Available int64
	Entries          [][4]any
}

func (w *web) list(t *testing.T, dir string) (l listing) {
	t.Helper()
	must(t, json.Unmarshal([]byte(w.want(t, 200, "GET "+dir+"?list", "").body), &l))
	return l
}

func (s *site) testUploads(t *testing.T) {
	const quotaBytes = 4 << 20
	u := s.add(t, "uploader", "--quota", "4M")
	w := s.browser(t, u)
	w.want(t, 201, "PUT /uploader/photo", "old", "If-None-Match: *")
	before := w.list(t, "/uploader/")
	equal(t, before.Total, quotaBytes)
	keepsOld := func() {
		t.Helper()
		harness.Eventually(t, patience, "the upload's space", func() bool {
			return w.list(t, "/uploader/").Available == before.Available
		})
		s.holds(t, "uploader/photo", "old")
		equal(t, s.names(t, "uploader"), "photo")
	}

	for _, name := range []string{"photo", "new"} {
		interrupted := beginUpload(t, w, "/uploader/"+name)
		_, err := interrupted.Write(make([]byte, quotaBytes/2))
		must(t, err)
		has(t, w.want(t, 200, "GET /uploader/"+name+"?busy", "").body, "true")
		must(t, interrupted.CloseWithError(errors.New("the phone has left the house")))
		equal(t, <-interrupted.status, 0)
		harness.Eventually(t, patience, "the end of the upload", func() bool {
			return strings.Contains(read(t, s.share.Log), "method=PUT path=/uploader/"+name)
		})
		has(t, w.want(t, 200, "GET /uploader/"+name+"?busy", "").body, "false")
		keepsOld()
	}
	has(t, w.want(t, 507, "PUT /uploader/photo", strings.Repeat("x", quotaBytes+1)).body, "quota")
	keepsOld()
	w.want(t, 412, "PUT /uploader/photo", "other", "If-None-Match: *")
	w.want(t, 409, "PUT /uploader/missing/photo", "other")
	w.want(t, 403, "PUT /photo", "other")
	keepsOld()

	late := beginUpload(t, w, "/uploader/raced", "If-None-Match: *")
	s.write(t, u, "/uploader/raced", "first")
	equal(t, late.finish(), http.StatusPreconditionFailed)
	s.holds(t, "uploader/raced", "first")

	files := s.sftp(t, u)
	if files.put("/uploader/large", strings.Repeat("x", 2*quotaBytes), os.O_CREATE) == nil {
		t.Error("an upload over SFTP has passed the quota")
	}
	w.want(t, 204, "DELETE /uploader/large", "")
	w.want(t, 201, "PUT /shared/large-upload", strings.Repeat("x", quotaBytes+1))
}
