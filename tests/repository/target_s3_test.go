package repository

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"dfs/backup/target"
	"dfs/internal/base/errors"
	"dfs/tests/support/targettest"
	"dfs/tests/support/tier"
)

var (
	plainNotFound = targettest.Reply{Status: 404, Body: "404 page not found"}
	slowDown      = targettest.S3Error(503, "SlowDown", "fewer requests, please")
	slowDownRead  = targettest.S3Error(503, "SlowDownRead", "unreadable")
	overQuota     = targettest.S3Error(403, "AccessDenied", "Forbidden: Bucket size quota is reached")
	overLimit     = targettest.S3Error(403, "StorageLimitExceeded", "the project has reached its limit")
	inArchive     = targettest.Reply{Status: 403,
		Body: "<Error><Code>InvalidObjectState</Code><StorageClass>DEEP_ARCHIVE</StorageClass></Error>"}
)

// requests matches a pattern with the method, a space, the path and the query.
func requests(pattern string) func(*http.Request) bool {
	compiled := regexp.MustCompile(pattern)
	return func(r *http.Request) bool { return compiled.MatchString(r.Method + " " + r.RequestURI) }
}

// firstRequests is requests for the first n that match.
func firstRequests(n int, pattern string) func(*http.Request) bool {
	match := requests(pattern)
	return func(r *http.Request) bool {
		if !match(r) {
			return false
		}
		n--
		return n >= 0
	}
}

func TestS3RetriesOneBadReply(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := newStage(t, "s3")
	for name, reply := range map[string]targettest.Reply{
		"plain 404": plainNotFound, "empty 404": {Status: 404}, "503": slowDown, "SlowDownRead": slowDownRead,
		"page":          {Status: 200, Body: "<html><body>Back soon</body></html>"},
		"request quota": targettest.S3Error(429, "TooManyRequests", "over the quota of requests"),
	} {
		t.Run(name, func(t *testing.T) {
			once := func() { s.proxy.Answer(firstRequests(1, ""), reply) }
			once()
			wantList(t, s.to, "d", "d/x:2097152")
			once()
			must(t, s.put())
			once()
			if got, err := s.to.Get(t.Context(), "d/new", 0, 99); string(got) != "new" {
				t.Errorf("got %q, %v", got, err)
			}
			once()
			must(t, s.to.Delete(t.Context(), "d/new"))
			for _, region := range []string{"us-east-1", ""} {
				once()
				opened := open(t, s.server, func(o *target.Options) { o.Create, o.Credentials.Region = false, region })
				wantList(t, opened, "d", "d/x:2097152")
			}
		})
	}
	for _, reply := range []targettest.Reply{targettest.S3Error(200, "InternalError", ""), targettest.S3Error(404, "NoSuchKey", "")} {
		s.proxy.Answer(firstRequests(1, ""), reply)
		wantList(t, s.to, "d", "d/x:2097152")
	}
	s.proxy.Answer(firstRequests(1, ""), targettest.Reply{Status: 200, Body: "OK"})
	must(t, s.put())
	s.proxy.Answer(firstRequests(4, "/d/new"), slowDownRead) // too brief for damage
	must(t, s.get("d/new"))
}

func TestS3Refusals(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := newStage(t, "s3")
	get := func() error { return s.get("d/x") }
	denial := func(text string) targettest.Reply { return targettest.S3Error(403, "AccessDenied", text) }
	for _, c := range []struct {
		call  func() error
		reply targettest.Reply
		kind  errors.Kind
		text  string
	}{
		{s.put, overQuota, errors.KindNoSpace, "size quota is reached"},
		{s.put, denial("storage cap exceeded"), errors.KindNoSpace, "is full"},
		{s.put, targettest.S3Error(400, "XMinioAdminBucketQuotaExceeded", ""), errors.KindNoSpace, "XMinio"},
		{s.put, denial("transaction cap exceeded"), errors.KindQuota, "transaction cap"},
		{get, denial("download cap exceeded"), errors.KindQuota, "download cap"},
		{s.put, denial("no right to arn:aws:s3:::quota/x"), errors.KindAccess, "no right"},
		{s.put, targettest.Reply{Status: 413, Body: "<h1>too large</h1>"}, errors.KindFileTooBig, "too large"},
		{s.list, targettest.Reply{Status: 403, Body: "not\nfrom \x1b[2Jhere"}, errors.KindAccess, "not from \ufffd[2Jhere"},
		{s.list, denial("key test-Psst " + strings.Repeat("long ", 9999)), errors.KindAccess, "key … long"},
		{get, inArchive, errors.KindNotSupported, "DEEP_ARCHIVE"},
		{func() error { return s.get("d/absent") }, plainNotFound, errors.KindNotExist, "d/absent"},
	} {
		t.Run(c.text, func(t *testing.T) {
			s.proxy.Answer(firstRequests(1, ""), c.reply)
			err := c.call()
			wantError(t, err, c.kind, c.text)
			blamesKeys := strings.Contains(err.Error(), "AWS_ACCESS_KEY_ID")
			readsWork := c.text == "no right"
			if blamesKeys != (c.kind == errors.KindAccess && !readsWork) || len(err.Error()) > 600 {
				t.Errorf("a misleading or long message: %v", err)
			}
		})
	}
	a, o := s.server.Options("x")
	o.Credentials.SessionToken = "Psst+/="
	s.proxy.Answer(requests(""), targettest.S3Error(400, "InvalidToken", "Psst+/= or "+url.QueryEscape("Psst+/=")))
	_, err := target.Open(t.Context(), a, o)
	wantError(t, err, errors.KindAccess, "InvalidToken: … or …")
}

func TestS3ArchiveClassFromListing(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := newStage(t, "s3")
	s.proxy.Answer(requests(""), http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		reply := targettest.S3Error(403, "InvalidObjectState", "")
		if r.URL.Query().Has("prefix") {
			reply = targettest.Reply{Status: 200, Body: "<ListBucketResult><Contents><Key>a b/c/d/x</Key>" +
				"<StorageClass>GLACIER</StorageClass></Contents></ListBucketResult>"}
		}
		reply.ServeHTTP(w, r)
	}))
	wantError(t, s.get("d/x"), errors.KindNotSupported, "storage class GLACIER")
}

func TestS3UntrustedServerIsNotRetried(t *testing.T) {
	tier.Long(t)
	var connections atomic.Int32
	server := httptest.NewUnstartedServer(plainNotFound)
	server.Config.ConnState = func(_ net.Conn, state http.ConnState) {
		if state == http.StateNew {
			connections.Add(1)
		}
	}
	server.StartTLS()
	defer server.Close()
	a, err := target.Parse("s3://bucket")
	must(t, err)
	_, err = target.Open(t.Context(), a, target.Options{Credentials: target.Credentials{Endpoint: server.URL}})
	wantError(t, err, errors.KindUnavailable, "certificate")
	if n := connections.Load(); n != 1 {
		t.Errorf("%d connections", n)
	}
}

func TestS3LastingFailures(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	together(t, map[string]func(stage){
		"a proxy without its server": func(s stage) {
			s = s.hasty(outagePatience)
			s.proxy.Answer(requests(""), plainNotFound)
			s.wantEveryCall(errors.KindUnavailable, "page not found")
		},
		"no object is readable": func(s stage) {
			s = s.hasty(outagePatience)
			s.proxy.Answer(requests("/(d/x|top)$"), slowDownRead)
			wantError(s.T, s.get("d/x"), errors.KindUnavailable, "SlowDownRead")
		},
		"one object is throttled": func(s stage) {
			s = s.hasty(outagePatience)
			s.proxy.Answer(requests("/d/x"), slowDown)
			wantError(s.T, s.get("d/x"), errors.KindUnavailable, "fewer requests")
		},
		"one object is unreadable": func(s stage) {
			s = s.hasty(damagePatience)
			s.proxy.Answer(requests("/d/x"), slowDownRead)
			wantError(s.T, s.get("d/x"), errors.KindCorrupt, "SlowDownRead")
			s.proxy.Answer(firstRequests(3, "/d/x"), slowDownRead) // known damage needs no second wait
			wantError(s.T, s.get("d/x"), errors.KindCorrupt, "SlowDownRead")
		},
		"every long download breaks off": stage.brokenDownloads,
	}, func(t *testing.T, check func(stage)) { check(newStage(t, "s3")) })
}

// brokenDownloads also replaces the object after the first request.
func (s stage) brokenDownloads() {
	s = s.hasty(damagePatience)
	serve := func(data []byte) http.HandlerFunc {
		return func(w http.ResponseWriter, r *http.Request) {
			whole := httptest.NewRecorder()
			whole.Header().Set("Content-Type", "application/octet-stream")
			http.ServeContent(whole, r, "", time.Now(), bytes.NewReader(data))
			maps.Copy(w.Header(), whole.Header())
			w.Header().Set("ETag", fmt.Sprintf(`"%x"`, data[:16]))
			w.WriteHeader(whole.Code)
			_, _ = w.Write(whole.Body.Next(300_000))
		}
	}
	current := make([]byte, stagedBytes)
	_, _ = rand.Read(current)
	s.proxy.Answer(requests("/d/x"), http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		s.proxy.Answer(requests("/d/x"), serve(current))
		serve(make([]byte, stagedBytes))(w, r)
	}))
	if got, err := s.to.Get(s.Context(), "d/x", 5, stagedBytes); err != nil || !bytes.Equal(got, current[5:]) {
		s.Errorf("got %d bytes that are not the object's: %v", len(got), err)
	}
}
