package fuse

import "dfs/fs"

// Value implements context.Context. It names the caller of a request to the calls that take none, see fs.WriterKey.
func (r *inflight) Value(key any) any {
	if _, ok := key.(fs.WriterKey); ok {
		return &r.caller
	}
	return r.request.Value(key)
}
