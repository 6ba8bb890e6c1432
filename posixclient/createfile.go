package posixclient

import (
	"context"
	"os"

	"dfs/internal/base/errors"
	"dfs/internal/client/fileconn"
	"dfs/internal/wire/filepb"
)

// CreateFile makes a new file that holds data. It fails if the name exists. Up to 1 MiB takes one request and one
// commit, while WriteFile takes at least five requests and two commits.
//
// Longer data, or a node of an earlier release, takes the way of WriteFile. Only then can others see the file
// incomplete, and can a failure leave it so.
func (c *Client) CreateFile(path string, data []byte, perm os.FileMode) error {
	if len(data) <= transferMax {
		err := c.anew(func() error { return c.createWhole(path, data, perm) })
		if !errors.Is(err, errors.KindNotImpl) {
			return pathError("open", path, err)
		}
	}
	return c.writeFile(path, os.O_EXCL, data, perm)
}

// createWhole returns KindNotImpl if the node lacks the request, and no other node may have done it.
func (c *Client) createWhole(path string, data []byte, perm os.FileMode) error {
	p, err := c.newName(path)
	if err != nil {
		return err
	}
	request := &filepb.CreateFileRequest{Caller: c.caller(), Dir: p.dir, Name: []byte(p.name), Mode: unixMode(perm), Data: data}
	attempts := 0
	return c.conn.Change(c.ctx, "create "+path, func(ctx context.Context, a *fileconn.Attachment) error {
		attempts++
		_, err := a.Files.CreateFile(ctx, request)
		if attempts > 1 && errors.Is(err, errors.KindNotImpl) {
			return errors.New(errors.KindIO, "a node failed, and the next one is too old to tell whether the file was created")
		}
		return err
	})
}
