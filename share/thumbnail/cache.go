package thumbnail

import "dfs/internal/base/lru"

// entryBytes is what an entry takes beside its image.
const entryBytes = 256

// outcome is a thumbnail or a Refusal.
type outcome struct {
	image Image
	err   error
}

func (o outcome) bytes() int { return entryBytes + cap(o.image.Data) }

// cache has a limit in bytes.
type cache = lru.Cache[Version, outcome]
