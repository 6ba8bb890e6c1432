// Package metrics exports the figures of a node or a mount to Prometheus, and answers health probes.
//
// Nothing is counted here: each scrape pulls the components' Stats. Every name begins with dfs_. A label's values come
// from a fixed list or name nodes, disks and backup jobs, never from a path, a host name or a session.
package metrics

import (
	"maps"

	"github.com/prometheus/client_golang/prometheus"

	"dfs/internal/base/stats"
)

// collector turns one reading of the figures into metrics. It is an unchecked collector: it describes nothing ahead,
// because a follower, a leader and a thin mount have different metrics.
type collector func(sink)

var _ prometheus.Collector = collector(nil)

func (collector) Describe(chan<- *prometheus.Desc) {}

func (c collector) Collect(out chan<- prometheus.Metric) { c(sink{out: out}) }

// sink receives the metrics of one scrape.
type sink struct {
	out    chan<- prometheus.Metric
	labels prometheus.Labels
}

// with returns a sink whose metrics have one more label.
func (s sink) with(label, value string) sink {
	labels := prometheus.Labels{label: value}
	maps.Copy(labels, s.labels)
	return sink{out: s.out, labels: labels}
}

func (s sink) desc(name, help string) *prometheus.Desc {
	return prometheus.NewDesc("dfs_"+name, help, nil, s.labels)
}

func (s sink) send(desc *prometheus.Desc, m prometheus.Metric, err error) {
	if err != nil {
		m = prometheus.NewInvalidMetric(desc, err)
	}
	s.out <- m
}

func (s sink) value(kind prometheus.ValueType, name, help string, value float64) {
	desc := s.desc(name, help)
	m, err := prometheus.NewConstMetric(desc, kind, value)
	s.send(desc, m, err)
}

func (s sink) gauge(name, help string, value float64) {
	s.value(prometheus.GaugeValue, name, help, value)
}

func (s sink) counter(name, help string, value uint64) {
	s.value(prometheus.CounterValue, name, help, float64(value))
}

func (s sink) flag(name, help string, set bool) {
	value := 0.0
	if set {
		value = 1
	}
	s.gauge(name, help, value)
}

// firstBucket is the lowest exported bucket, 16 µs. The lower ones are counted in it.
const firstBucket = 4

func (s sink) histogram(name, help string, h stats.Snapshot) {
	buckets := map[float64]uint64{}
	var below uint64
	for i, count := range h.Counts[:stats.Buckets-1] {
		if below += count; i >= firstBucket {
			buckets[stats.UpperBound(i).Seconds()] = below
		}
	}
	desc := s.desc(name, help)
	m, err := prometheus.NewConstHistogram(desc, h.Count(), h.Sum.Seconds(), buckets)
	s.send(desc, m, err)
}
