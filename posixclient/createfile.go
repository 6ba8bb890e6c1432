package posixclient

import (
	"context"
	"os"

	"dfs/internal/client/fileconn"
	"dfs/internal/wire/filepb"
)

// CreateFile makes a new file that holds data. It fails if the name exists. Up to 1 MiB takes one request and one
// commit, while WriteFile takes at least five requests and two commits.
//
// Longer data takes the way of WriteFile. Only then can others see the file incomplete, and can a failure leave it so.
func (c *Client) CreateFile(path string, data []byte, perm os.FileMode) error {
	if len(data) > transferMax {
		return c.writeFile(path, os.O_EXCL, data, perm)
	}
	return pathError("open", path, c.anew(func() error { return c.createWhole(path, data, perm) }))
}

func (c *Client) createWhole(path string, data []byte, perm os.FileMode) error {
	p, err := c.newName(path)
	if err != nil {
		return err
	}
	request := &filepb.CreateFileRequest{Caller: c.caller(), Dir: p.dir, Name: []byte(p.name), Mode: unixMode(perm), Data: data}
	return c.conn.Change(c.ctx, "create "+path, func(ctx context.Context, a *fileconn.Attachment) error {
		_, err := a.Files.CreateFile(ctx, request)
		return err
	})
}
