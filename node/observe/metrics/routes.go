package metrics

import (
	"io"
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"dfs/internal/base/version"
)

const (
	// readingsMax bounds the requests in progress on each route. A reading can hang with a disk.
	readingsMax = 8
	// readingTimeout is how long a request waits for its reading.
	readingTimeout = 5 * time.Second
)

// Reading is a Node, a LockedNode, a Storage or a Mount.
type Reading interface {
	Alive() error
	Ready() error
	export(sink)
}

// Router is where the routes are added.
type Router interface {
	Handle(pattern string, h http.Handler)
}

// Serve registers the metrics with registry, and adds /metrics, /healthz and /readyz to router. Each request calls read.
func Serve[R Reading](router Router, registry *prometheus.Registry, read func() R) {
	registry.MustRegister(collectors.NewProcessCollector(collectors.ProcessCollectorOpts{Namespace: "dfs"}),
		collector(func(out sink) {
			out.with("version", version.Current()).gauge("build_info", "The version of dfs.", 1)
			read().export(out)
		}))
	router.Handle("/metrics", bounded(promhttp.HandlerFor(registry, promhttp.HandlerOpts{})))
	router.Handle("/healthz", bounded(probe(func() error { return read().Alive() })))
	router.Handle("/readyz", bounded(probe(func() error { return read().Ready() })))
}

func probe(check func() error) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if err := check(); err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
			return
		}
		_, _ = io.WriteString(w, "ok\n") // the caller has gone
	})
}

// bounded replies with 503 if h takes too long, and keeps such calls from piling up.
func bounded(h http.Handler) http.Handler {
	slots := make(chan struct{}, readingsMax)
	return http.TimeoutHandler(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		select {
		case slots <- struct{}{}:
			defer func() { <-slots }()
			h.ServeHTTP(w, r)
		case <-r.Context().Done():
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	}), readingTimeout, "the process does not report its state in time; its disk may hang\n")
}
