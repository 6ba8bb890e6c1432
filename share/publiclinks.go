package share

import (
	"context"
	"crypto/rand"
	"path"
	"strings"

	"dfs/internal/auth/publiclink"
	"dfs/internal/client/accountrpc"
	"dfs/internal/wire/accountpb"
)

// What an account does with public links. A path has no symbolic links. visitors.go has the side of those who open one.

// MakeLink returns a new link with its secret, which nothing keeps. password may be empty.
func (a *Accounts) MakeLink(ctx context.Context, user *User, name string, days int64, password string,
) (link *accountpb.PublicLink, secret string, err error) {
	secret = rand.Text() // 130 bits
	link, err = accountrpc.AskLinks(ctx, a.leader, accountpb.PublicLinksClient.Make, &accountpb.MakeLinkRequest{
		Ticket: user.ticket, Id: publiclink.IDOf(secret), Path: []byte(name), Days: days, Password: []byte(password)})
	return link, secret, err
}

// Links lists the links in a scope, as far as the user may know of them.
func (a *Accounts) Links(ctx context.Context, user *User, scope accountpb.ListLinksRequest_Scope, name string,
) (*accountpb.LinkList, error) {
	return accountrpc.AskLinks(ctx, a.leader, accountpb.PublicLinksClient.List,
		&accountpb.ListLinksRequest{Ticket: user.ticket, Scope: scope, Path: []byte(name)})
}

// EndLink ends a link that the user has made, or whose item the user owns.
func (a *Accounts) EndLink(ctx context.Context, user *User, id string) error {
	_, err := accountrpc.AskLinks(ctx, a.leader, accountpb.PublicLinksClient.End,
		&accountpb.EndLinkRequest{Ticket: user.ticket, Id: id})
	return err
}

// MoveWithLinks calls move, and then points the links at and below from to their new paths. move must act as the User that
// it is given. A link that cannot follow has ended, and its maker's list says so.
//
// A move across a quota's border is a copy, which may take long. So the links are listed again when the copy is complete.
// Otherwise a link that has ended meanwhile would work again, perhaps for the file that has replaced its item.
func (a *Accounts) MoveWithLinks(ctx context.Context, user *User, from, to string, move func(*User) error) error {
	ctx = context.WithoutCancel(ctx) // a move outlives its client
	var list *accountpb.LinkList
	listLinks := func() (err error) {
		list, err = a.Links(ctx, user, accountpb.ListLinksRequest_SCOPE_BELOW, from)
		return err
	}
	if err := listLinks(); err != nil {
		return err
	}
	withHook := *user
	withHook.whenCopied = listLinks
	if err := move(&withHook); err != nil {
		return err
	}
	for _, link := range list.GetLinks() {
		moved := path.Join(to, strings.TrimPrefix(string(link.GetPath()), from))
		_, err := accountrpc.AskLinks(ctx, a.leader, accountpb.PublicLinksClient.Carry,
			&accountpb.CarryLinkRequest{Ticket: user.ticket, Id: link.GetId(), Path: []byte(moved)})
		if err != nil {
			a.log.Info("a move has ended a public link", "link", link.GetId(), "because", err)
		}
	}
	return nil
}

// reportRollback ends all links, because the store may have lost the end of one.
func (a *Accounts) reportRollback() {
	ctx, cancel := context.WithTimeout(a.ctx, recheckWait)
	defer cancel()
	// It fails for a store with another cluster id, whose links have ended anyway.
	_, _ = accountrpc.AskLinks(ctx, a.leader, accountpb.PublicLinksClient.ReportRollback, &accountpb.Empty{})
}
