package davd

import (
	"context"
	"path"

	"dfs/internal/client/fileconn"
)

// foldersAtOnce is how many folders of its queue a search reads together. Their requests share packets and wake-ups,
// which cost more than the names do.
const foldersAtOnce = 16

type searchFolder struct {
	path string // relative
	id   fileconn.DirID
}

// folderReader scans a folder up to two pages ahead of its search.
type folderReader struct {
	path  string // relative
	pages chan []fileconn.Found
	err   error // valid once pages is closed
}

// startReader returns a reader that ends with ctx at the latest.
func (s *nameSearch) startReader(ctx context.Context, dir searchFolder) *folderReader {
	r := &folderReader{path: dir.path, pages: make(chan []fileconn.Found, 1)}
	scan := fileconn.Scan{Path: path.Join(s.path, dir.path), Dir: dir.id, PageEntries: pageEntries, Matches: s.words.areIn}
	s.readers.Go(func() {
		defer close(r.pages)
		r.err = s.user.Scan(s.Files.WithContext(ctx), scan, func(page []fileconn.Found) error {
			select {
			case r.pages <- page:
				return nil
			case <-ctx.Done():
				return ctx.Err()
			}
		})
	})
	return r
}
