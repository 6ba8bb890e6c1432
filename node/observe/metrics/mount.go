package metrics

import (
	"errors"
	"time"

	"dfs/fuse/activity"
)

// Mount is one reading of a mount's figures.
type Mount struct {
	activity.Stats
	Connected          bool      // it has a valid lease, or as a thin mount reaches the cluster
	CertificateExpires time.Time // zero on a plain cluster
}

// Alive returns nil, because the process of a mount ends with the mount.
func (Mount) Alive() error { return nil }

// Ready returns an error unless the mount is in contact with the cluster.
func (m Mount) Ready() error {
	if !m.Connected {
		return errors.New("the mount has no contact with the cluster")
	}
	return nil
}

func (m Mount) export(out sink) {
	out.flag("mount_ready", "Whether /readyz succeeds.", m.Connected)
	out.counter("mount_read_bytes_total", "Bytes that the kernel has read, so without hits in its page cache.", m.ReadBytes)
	out.counter("mount_written_bytes_total", "Bytes that the kernel has written.", m.WrittenBytes)
	out.gauge("mount_dirty_bytes", "Changes that are not durable yet.", float64(m.DirtyBytes))
	for _, op := range m.Operations {
		labelled := out.with("op", op.Name)
		labelled.histogram("mount_operation_duration_seconds", "Duration of the kernel's requests.", op.Latency)
		labelled.counter("mount_operation_errors_total", "Requests of the kernel that failed.", op.Errors)
	}
	out.certificate(m.CertificateExpires)
}
