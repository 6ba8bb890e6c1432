package console

import (
	"context"
	"time"
)

// A count reads every directory. So only the loading of a page begins one, and reloading does not add load without end.
const (
	countRest    = time.Minute
	countTimeout = 10 * time.Minute
)

// Folder is a directory with all that lies below it.
type Folder struct {
	Path      string `json:"path"`
	Bytes     uint64 `json:"bytes"`      // of the current files
	HeldBytes uint64 `json:"held_bytes"` // that only snapshots hold
}

// ShowFolders lets admins see what count returns: the largest folders, in order. Call it before the first request.
func (c *Console) ShowFolders(ctx context.Context, count func(context.Context) ([]Folder, error)) {
	c.folders = &source[[]Folder]{ctx: ctx, query: count, rest: countRest, timeout: countTimeout}
}

// largestFolders returns the last count, or nil if v gets none. recount asks for a new one.
func (c *Console) largestFolders(v viewer, recount bool) *part[[]Folder] {
	if !v.admin || c.folders == nil {
		return nil
	}
	if recount {
		c.folders.refresh()
	}
	return new(partOf(v, c.folders.cached(), func(list []Folder) []Folder { return append([]Folder{}, list...) }))
}
