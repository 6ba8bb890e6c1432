package accounts

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"time"

	"dfs/blockstore"
	"dfs/internal/auth/account"
	"dfs/internal/auth/pki"
	"dfs/internal/auth/publiclink"
	"dfs/internal/base/errors"
	"dfs/internal/wire/filepb"
	"dfs/node/catalog"
	"dfs/pool/table"
)

// clockSlack is how long before its making a link works, because the clocks of nodes differ. An earlier time comes from
// a clock that was set back, with which a link would outlive its expiry.
const clockSlack = time.Hour

// linkKind has an entry for each public link, under its id.
var linkKind = catalog.Kind[publiclink.Link]{
	Prefix: "accounts/link/", Magic: "dfs-public-link", Format: 1, Remedy: "remove it with dfs link end",
	Validate: func(l publiclink.Link) error { return publiclink.CheckPath(string(l.Path)) },
}

type linkEntry = catalog.Entry[publiclink.Link]

// linkSettings hold for all links. The zero value is the default.
type linkSettings struct {
	IsOff      bool   `json:"off,omitempty"`
	Generation string `json:"generation,omitempty"` // a link of another one has ended
	EndedBy    string `json:"ended_by,omitempty"`   // why the last generation has ended
}

var linkSettingsKind = catalog.Kind[linkSettings]{
	Prefix: "accounts/link-settings", Magic: "dfs-public-links", Format: 1, Remedy: "run dfs link on, or dfs link off",
}

// linkMethods are all that the ticket of a link may call.
var linkMethods = []string{
	filepb.Files_Attach_FullMethodName, filepb.Files_Lookup_FullMethodName, filepb.Files_GetAttr_FullMethodName,
	filepb.Files_Readlink_FullMethodName, filepb.Files_Open_FullMethodName, filepb.Files_Read_FullMethodName,
	filepb.Files_Release_FullMethodName, filepb.Files_OpenDir_FullMethodName, filepb.Files_ReadDir_FullMethodName,
	filepb.Files_ReleaseDir_FullMethodName,
}

const endedByRecovery = "the store was recovered or rolled back"

// verdict says whether a link works. It is computed each time, so nothing has to be written when a link ends.
type verdict struct {
	ended string // why the link does not work; "" if it does
	maker entry
	item  item
}

// history changes when the cluster is recovered, and when the pool's disks or the standby prove the store old. Both may
// lose the end of a link.
func (v *Verifier) history() string {
	var mark table.Mark
	v.Replica.View(func(s *blockstore.State, _ uint64) { mark = table.LastMark(s.Pool().Clusters) })
	return fmt.Sprint(v.ClusterID(), "/", mark.Timeline)
}

// judgeEntry is the part of judge that reads no file.
func (v *Verifier) judgeEntry(e linkEntry) verdict {
	link := e.Value
	out := verdict{maker: v.accounts.Get(accountKind, v.Replica, account.ID(link.Maker))}
	settings := v.settings.Get(linkSettingsKind, v.Replica, "")
	switch now := time.Now(); {
	case e.Version == 0:
		out.ended = "it does not exist"
	case e.Err != nil:
		out.ended = e.Err.Error()
	case link.EndedBy != "":
		out.ended = link.EndedBy + " has ended it"
	case link.History != v.history():
		out.ended = endedByRecovery
	case settings.Err != nil:
		out.ended = settings.Err.Error()
	case link.Generation != settings.Value.Generation:
		out.ended = settings.Value.EndedBy
	case !out.maker.Value.Exists():
		out.ended = "its maker's account was removed"
	case !bytes.Equal(link.Credential, publiclink.CredentialOf(out.maker.Value)):
		out.ended = "its maker's password was changed"
	case !now.Before(link.Expires):
		out.ended = "it has expired"
	case now.Before(link.Made.Add(-clockSlack)):
		out.ended = "it is suspended, because the server's clock was set back"
	}
	return out
}

// judge fails if the cluster cannot tell now.
func (v *Verifier) judge(ctx context.Context, e linkEntry) (verdict, error) {
	out := v.judgeEntry(e)
	if out.ended != "" {
		return out, nil
	}
	files, err := v.Files(ctx)
	if err != nil {
		return verdict{}, err
	}
	out.item, err = findItem(ctx, files, out.maker.Value, string(e.Value.Path), readMark)
	switch {
	case isGone(err):
		out.ended = "it was moved or deleted"
	case errors.Is(err, errors.KindAccess):
		out.ended = "it is suspended, because its maker may not read it now"
	case errors.Is(err, errors.KindCorrupt):
		out.ended = "it is suspended, because its path is damaged"
	case err != nil:
		return verdict{}, err
	case uint64(out.item.Ino) != e.Value.Ino:
		out.ended = "it was replaced"
	case !bytes.Equal(out.item.marks, e.Value.Marks):
		out.ended = "it was moved or deleted and then put back, or has got a hard link"
	}
	return out, nil
}

// admitLink returns the identity of a call with the ticket of a link.
func (v *Verifier) admitLink(ctx context.Context, id, ticket, share, method string) (pki.Identity, error) {
	errEnded := errors.New(errors.KindPermission, "the public link has ended")
	if !slices.Contains(linkMethods, method) {
		return pki.Identity{}, errors.New(errors.KindAccess, "a public link allows only reading its item")
	}
	if v.hasLinkEnded(id, ticket, share) {
		return pki.Identity{}, errEnded
	}
	e := v.links.Get(linkKind, v.Replica, id)
	found, err := v.judge(ctx, e)
	if err != nil {
		return pki.Identity{}, err
	}
	if found.ended != "" {
		return pki.Identity{}, errEnded
	}
	return publiclink.Identity(id, found.maker.Value, pki.Item{Ino: e.Value.Ino, Name: string(e.Value.Name),
		IsCommon: found.item.isCommon(string(e.Value.Path))}), nil
}

// hasLinkEnded reads no file. It is also true for a forged ticket.
func (v *Verifier) hasLinkEnded(id, ticket, share string) bool {
	found := v.judgeEntry(v.links.Get(linkKind, v.Replica, id))
	return found.ended != "" || !publiclink.Accepts(ticket, found.maker.Value, share)
}
