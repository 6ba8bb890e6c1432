package device

import (
	stderrors "errors"

	"dfs/blockstore/device/internal/chunkmap"
	"dfs/internal/base/errors"
	"dfs/internal/base/hostfile/durable"
	"dfs/internal/base/hostfile/overlay"
)

// Peeked is a stopped node's device of which only the last checkpoint may be used, and no block.
type Peeked struct {
	*Device
	NodeID, ClusterID string // by its header; "" if that is lost
}

// Peek opens the device in dir without writing. Unlike Open, it accepts a lost header.
func (o Options) Peek(dir string) (Peeked, error) {
	d, damagedEntries, err := o.openReadOnly(dir, exactVolume{overlayVolume{&overlay.Dir{Path: dir}}})
	if err != nil {
		return Peeked{}, err
	}
	if damagedEntries > 0 {
		return Peeked{}, stderrors.Join(errors.New(errors.KindCorrupt, "%s is damaged", d.path(chunkmap.FileName)), d.release())
	}
	return Peeked{Device: d, NodeID: d.header.nodeID, ClusterID: d.header.clusterID}, nil
}

// RestoreHeader writes the header anew, if it is lost.
func (p Peeked) RestoreHeader(nodeID, clusterID string) error {
	h := p.header
	if !h.isLost() {
		return nil
	}
	h.nodeID, h.clusterID = nodeID, clusterID
	return durable.WriteFile(p.status.Dir, headerName, h.encode())
}

// exactVolume shows the block files as they are.
type exactVolume struct{ overlayVolume }

func (v exactVolume) Open(name string, _ bool) (File, error) {
	f, err := v.dir.Open(name, false)
	return overlayFile{f}, err
}
