package posixclient

import "dfs/internal/wire/filepb"

// StatFSAt is StatFS within the quotas around path. It follows symbolic links.
func (c *Client) StatFSAt(path string) (Usage, error) {
	var r *filepb.StatFSResponse
	err := c.withNode(path, true, func(n node) (err error) {
		if !n.virtual() && n.c.caller().GetView() == 0 {
			request := &filepb.InodeRequest{Caller: n.c.caller(), Ino: n.GetIno()}
			r, err = query(n.c, "statfs", filepb.FilesClient.StatFSAt, request)
			return err
		}
		r, err = query(c, "statfs", filepb.FilesClient.StatFS, &filepb.Empty{}) // snapshots have no quotas
		return err
	})
	return usageOf(r), pathError("statfs", path, err)
}

func usageOf(r *filepb.StatFSResponse) Usage {
	return Usage{Total: r.GetBlocks() * 4096, Free: r.GetFree() * 4096, Available: r.GetAvail() * 4096, FilesFree: r.GetFilesFree()}
}
