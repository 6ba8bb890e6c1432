package target_test

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"dfs/backup/target"
	"dfs/internal/base/errors"
	"dfs/tests/support/targettest"
)

// refusingBucket opens an empty bucket on loopback that refuses every change. Once revoked, it refuses listings too.
func refusingBucket(t *testing.T, refusal targettest.Reply) (_ target.Target, revoked *atomic.Bool) {
	revoked = new(atomic.Bool)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		reply := refusal
		if r.Method == http.MethodGet && !revoked.Load() {
			reply = targettest.Reply{Status: http.StatusOK, Body: "<ListBucketResult></ListBucketResult>"}
		}
		reply.ServeHTTP(w, r)
	}))
	t.Cleanup(server.Close)
	credentials := target.Credentials{Endpoint: server.URL, Region: "here", AccessKey: "a", SecretKey: "Psst"}
	bucket, err := target.Open(t.Context(), target.Address{Scheme: target.S3, Host: "bucket"},
		target.Options{Credentials: credentials})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(bucket.Close)
	return bucket, revoked
}

func blamesKeys(err error) bool {
	return strings.Contains(err.Error(), "AWS_") || strings.Contains(err.Error(), "clock")
}

func TestRefusedUploads(t *testing.T) {
	for _, c := range []struct {
		code, message string
		kind          errors.Kind
	}{
		{"StorageLimitExceeded", "the project has reached its limit", errors.KindNoSpace},
		{"SegmentsLimitExceeded", "the project has reached its limit", errors.KindNoSpace},
		{"BandwidthLimitExceeded", "the project has reached its limit", errors.KindQuota},
		{"AccessDenied", "the quota of arn:aws:s3:::downloads is reached", errors.KindNoSpace},
		{"AccessDenied", "no right to arn:aws:s3:::storage-limit/x", errors.KindAccess},
		{"RateLimitExceeded", "later", errors.KindIO},
		{"PlanExhausted", "see our prices", errors.KindIO},
	} {
		bucket, _ := refusingBucket(t, targettest.S3Error(http.StatusForbidden, c.code, c.message))
		err := bucket.Put(t.Context(), "x", []byte("data"))
		if !errors.Is(err, c.kind) || blamesKeys(err) || !strings.Contains(err.Error(), c.code) ||
			strings.Contains(err.Error(), "is full") != (c.kind == errors.KindNoSpace) {
			t.Errorf("%s: got %v of kind %v, want kind %v", c.code, err, errors.KindOf(err), c.kind)
		}
	}
}

func TestKeysAreBlamedOnlyIfReadsFailToo(t *testing.T) {
	bucket, revoked := refusingBucket(t, targettest.S3Error(http.StatusForbidden, "Unheard", "no"))
	for _, readsFail := range []bool{false, true} {
		revoked.Store(readsFail)
		for _, err := range []error{bucket.Put(t.Context(), "x", nil), bucket.Delete(t.Context(), "x")} {
			if err == nil || blamesKeys(err) != readsFail {
				t.Errorf("reads fail: %v; the error is %v", readsFail, err)
			}
		}
	}
}
