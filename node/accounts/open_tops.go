package accounts

import (
	"context"
	"slices"

	"dfs/fs/fsimage"
	"dfs/fs/layout"
	"dfs/internal/auth/access"
	"dfs/internal/auth/account"
	"dfs/internal/wire/watchpb"
	"dfs/node/catalog"
)

const (
	// openTopsMax bounds the result of OpenTops. Each entry becomes a warning.
	openTopsMax = 16
	// topsMax bounds the entries that it reads.
	topsMax = 4 * account.AccountsMax
)

// anyMember has what all accounts may do, and owns nothing.
var anyMember = layout.Cred{UID: 65534, GID: account.SharedGID}

// OpenTops lists the entries of account.Root whose permissions admit an account that the nodes keep out. Such a home is
// open to the users of mounts. Anything else was probably meant for the accounts, and no share shows it. A caller that
// may not read files gets no names.
//
// It reads an image, because a lock would be revoked from a mount at each status, and could end an absence. So a read may
// meet a change and fail. The next status then has what this one lacks.
func OpenTops(ctx context.Context, replica catalog.Viewer, image fsimage.Image) (list []*watchpb.OpenTop) {
	accounts := map[string]layout.Cred{}
	for _, e := range accountKind.List(replica) {
		if id := e.Value.Identity(); e.Err == nil && e.Value.Exists() {
			accounts[e.Value.Name] = layout.Cred{UID: id.UID, GID: id.GID, Groups: id.Groups}
		}
	}
	if len(accounts) == 0 {
		return nil
	}
	for _, top := range readTops(ctx, image) {
		strangers := []layout.Cred{anyMember}
		for name, cred := range accounts {
			if name != top.Entry.Name {
				strangers = append(strangers, cred)
			}
		}
		if len(list) < openTopsMax && admitsAny(ctx, image, top.Inode, strangers) {
			_, isHome := accounts[top.Entry.Name]
			list = append(list, &watchpb.OpenTop{Name: []byte(top.Entry.Name), IsHome: isHome})
		}
	}
	if !access.ReadsAllFiles(ctx) {
		for _, top := range list {
			top.Name = nil
		}
	}
	return list
}

// readTops returns the entries of account.Root that it can read, except the shared folder.
func readTops(ctx context.Context, image fsimage.Image) (tops []fsimage.File) {
	root, _ := image.Inode(ctx, layout.RootIno) // nil after an error
	if root == nil {
		return nil
	}
	way, err := image.Resolve(ctx, root, account.Root)
	if err != nil || !way.Last().IsDir() {
		return nil
	}
	homes := way.Last().Inode
	_ = image.Dir(ctx, homes).Iterate(0, func(e layout.Entry) bool {
		if in, err := image.Child(ctx, homes, e); err == nil && e.Name != account.Shared { // Child refuses the dots
			tops = append(tops, fsimage.File{Entry: e, Inode: in})
		}
		return len(tops) < topsMax && ctx.Err() == nil
	})
	return tops
}

// admitsAny reports whether one of the users may enter a directory, or read a file.
func admitsAny(ctx context.Context, image fsimage.Image, in *layout.Inode, users []layout.Cred) bool {
	var acl layout.ACL
	if stored, err := in.XattrGet(image.Blocks(ctx, in), layout.XattrACLAccess); err == nil {
		acl, _ = layout.ParseACL(stored) // without it, the mode decides
	}
	mask := layout.MayRead
	if in.IsDir() {
		mask = layout.MayExec
	}
	return slices.ContainsFunc(users, func(u layout.Cred) bool { return layout.MayAccess(u, in.Mode, in.UID, in.GID, acl, mask) })
}
