package node

import (
	"dfs/blockstore"
	"dfs/internal/net/cluster"
	"dfs/internal/wire/poolpb"
	"dfs/node/storage"
)

// openDisks opens the node's pool disks, and registers their services with h. storeWrites is nil without a store.
func openDisks(opt *Options, h *host, peers *cluster.Cluster, storeWrites func() uint64) (*storage.Service, error) {
	var keys poolpb.DiskKeysClient
	if opt.Credentials != nil && opt.Credentials.Dir() != "" {
		keys = storage.ConnectKeys(peers)
	}
	disks, err := storage.Open(storage.Options{
		EraseAfter: opt.EraseAfter,
		Node:       string(opt.ID), Address: opt.Advertise, Storage: storeWrites == nil, StoreWrites: storeWrites,
		Features: uint64(blockstore.AnnouncedFeatures()), Data: opt.Data, Disks: opt.Disks, Machine: opt.Host.Disks,
		Cluster: storage.Connect(peers, string(opt.ID), opt.Logger, h.checks.Report), Failed: h.checks.Report,
		Keys: keys, Log: opt.Logger, Owner: opt.disk,
	})
	if err != nil {
		return nil, err
	}
	h.pool.Handle(disks)
	poolpb.RegisterDisksServer(h, disks)
	return disks, nil
}
