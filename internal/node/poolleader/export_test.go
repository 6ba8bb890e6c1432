package poolleader

import (
	"dfs/blockstore/raftstore"
	"dfs/internal/node/poolleader/collector"
)

// ViewsOf returns what the collector reads of a replica.
func ViewsOf(replica *raftstore.Node) collector.Cluster {
	return &term{Options: Options{Replica: replica}}
}
