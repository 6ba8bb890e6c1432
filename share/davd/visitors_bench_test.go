package davd

import (
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"dfs/tests/support/accounttest"
	"dfs/tests/support/expect"
)

// BenchmarkDownloadByLink alternates between a login and a link, and reports the link's speed as a part of the login's.
func BenchmarkDownloadByLink(b *testing.B) {
	h := startHousehold(b, "anna")
	server := httptest.NewServer(h.share)
	defer server.Close()
	fetch := func(method, target, user string, into io.Writer) time.Duration {
		request := expect.Value(http.NewRequestWithContext(b.Context(), method, server.URL+target, nil))
		if user != "" {
			request.SetBasicAuth(user, accounttest.Password)
		}
		began := time.Now()
		reply := expect.Value(server.Client().Do(request))
		expect.Value(io.Copy(into, reply.Body))
		must(b, reply.Body.Close())
		if reply.StatusCode != http.StatusOK {
			b.Fatal(reply.Status)
		}
		return time.Since(began)
	}
	must(b, h.Homes.MkdirAll("/shared/photos/trip", 0o755))
	for name, size := range map[string]int{"64KiB": 64 << 10, "4MiB": 4 << 20, "128MiB": 128 << 20} {
		file := "/shared/photos/trip/" + name
		must(b, h.Homes.WriteFile(file, make([]byte, size), 0o644))
		var reply bytes.Buffer
		var made madeLink
		fetch(http.MethodPost, file+"?link", "anna", &reply)
		must(b, json.Unmarshal(reply.Bytes(), &made))
		b.Run(name, func(b *testing.B) {
			var byLogin, byLink time.Duration
			for b.Loop() {
				byLogin += fetch(http.MethodGet, file, "anna", io.Discard)
				byLink += fetch(http.MethodGet, made.Href, "", io.Discard)
			}
			b.ReportMetric(byLogin.Seconds()/byLink.Seconds(), "of-login")
		})
	}
}
