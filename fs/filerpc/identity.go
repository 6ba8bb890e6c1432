package filerpc

import (
	"context"
	"crypto/sha256"
	"strconv"

	"dfs/fs"
	"dfs/internal/auth/access"
	"dfs/internal/auth/account"
	"dfs/internal/auth/pki"
	"dfs/internal/base/errors"
	"dfs/internal/wire/filepb"
)

// Who a request acts as depends on its connection:
//
//	plain                      the claimed ids if Options.Identity allows them, and nobody otherwise
//	role node, admin or mount  the claimed ids, root included
//	with an account's ticket   the ids of that account (package node/accounts)
//	with a link's ticket       the ids of its maker, read-only (publiclink.go)
//	any other role             the ids in the certificate, whatever the request claims

// clientOf returns the certificate of a caller that is not trusted to choose its ids.
func clientOf(ctx context.Context) (id pki.Identity, ok bool) {
	id, ok = access.Caller(ctx)
	if !ok || id.Role == pki.RoleNode || id.Role == pki.RoleAdmin || id.Role == pki.RoleMount {
		return pki.Identity{}, false
	}
	return id, true
}

// holderOf names the holder of a client certificate. The name survives a renewal. It is "" for the zero Identity.
func holderOf(id pki.Identity) string {
	if id.Name == "" {
		return ""
	}
	return id.Name + "\x00" + strconv.FormatUint(uint64(id.UID), 10) + "\x00" + id.Subtree + "\x00"
}

// clientKey returns the name under which a client's handles, session and locks are kept. The name depends on the
// certificate, so a client gains nothing by presenting another client's id.
func clientKey(ctx context.Context, id []byte) []byte {
	certificate, ok := clientOf(ctx)
	if !ok {
		return id
	}
	sum := sha256.Sum256(append([]byte(holderOf(certificate)), id...))
	return sum[:clientIDBytes]
}

// mayWrite refuses a read-only client.
func mayWrite(ctx context.Context) error {
	if id, _ := clientOf(ctx); id.ReadOnly {
		return errors.New(errors.KindReadOnly, "the certificate of %s is read-only", id)
	}
	return nil
}

// caller returns the identity under which a request runs.
func (s *Server) caller(ctx context.Context, c *filepb.Caller) *fs.Caller {
	out := &fs.Caller{UID: c.GetUid(), GID: c.GetGid(), Groups: c.GetGroups(), Umask: c.GetUmask() & 0o777, Check: true}
	if id, ok := clientOf(ctx); ok {
		out.UID, out.GID, out.Groups = id.UID, id.GID, id.Groups
		out.Subtree = id.Subtree
		out.Tops = account.TopsOf(id)
	} else if _, trusted := access.Caller(ctx); !trusted {
		s.squash(out)
	}
	out.KillPriv = out.UID != 0 // as without CAP_FSETID
	return out
}

// squash removes the claimed ids that Options.Identity does not allow.
func (s *Server) squash(c *fs.Caller) {
	claimed := c.Groups
	c.Groups = nil
	if s.opt.Identity == nil || !s.opt.Identity(c.UID, c.GID) {
		c.UID, c.GID = Nobody, Nobody
		return
	}
	for _, g := range claimed {
		if s.opt.Identity(c.UID, g) {
			c.Groups = append(c.Groups, g)
		}
	}
}

// reopener returns the caller that reopens a file for the retry of a request that is done already. The first open was
// permitted, so no check is needed. But an untrusted client may have changed the flags in the retry.
func reopener(ctx context.Context, who *fs.Caller) *fs.Caller {
	_, untrusted := clientOf(ctx)
	return &fs.Caller{UID: who.UID, GID: who.GID, Groups: who.Groups, Check: untrusted, Reopens: untrusted}
}
