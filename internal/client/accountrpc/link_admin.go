package accountrpc

import (
	"context"
	"slices"
	"time"

	"dfs/internal/auth/account"
	"dfs/internal/base/escape"
	"dfs/internal/wire/accountpb"
)

// The calls of dfs link.

// LinkList is the result of dfs link ls --json.
type LinkList struct {
	IsOff bool   `json:"off"`
	Links []Link `json:"links"`
}

// Link is a public link, without its secret.
type Link struct {
	ID          string    `json:"id"`
	Maker       string    `json:"maker"`
	Path        string    `json:"path"` // in the cluster
	PathBytes   []byte    `json:"path_base64,omitempty"`
	Made        time.Time `json:"made"`
	Expires     time.Time `json:"expires"`
	HasPassword bool      `json:"has_password"`
	Ended       string    `json:"ended,omitempty"` // why it does not work
}

// Links lists the links of all accounts, the oldest first.
func (c *Client) Links(ctx context.Context) (LinkList, error) {
	reply, err := AskLinks(ctx, c, accountpb.PublicLinksClient.ListAll, &accountpb.Empty{})
	list := LinkList{IsOff: reply.GetIsOff(), Links: []Link{}}
	for _, l := range reply.GetLinks() {
		path := account.Root + string(l.GetPath())
		list.Links = append(list.Links, Link{ID: l.GetId(), Maker: l.GetMaker(), Path: path,
			PathBytes: escape.BytesUnlessUTF8(path), Made: time.Unix(l.GetMadeSeconds(), 0),
			Expires: time.Unix(l.GetExpiresSeconds(), 0), HasPassword: l.GetHasPassword(), Ended: l.GetEnded()})
	}
	slices.SortStableFunc(list.Links, func(a, b Link) int { return a.Made.Compare(b.Made) })
	return list, err
}

// EndLink ends the link of any account. An unknown id is no error.
func (c *Client) EndLink(ctx context.Context, id string) error {
	_, err := AskLinks(ctx, c, accountpb.PublicLinksClient.EndAny, &accountpb.EndLinkRequest{Id: id})
	return err
}

// EndAllLinks ends every link for good.
func (c *Client) EndAllLinks(ctx context.Context) error {
	_, err := AskLinks(ctx, c, accountpb.PublicLinksClient.EndAll, &accountpb.Empty{})
	return err
}

// TurnLinksOff ends every link for good, and allows no new ones.
func (c *Client) TurnLinksOff(ctx context.Context) error {
	_, err := AskLinks(ctx, c, accountpb.PublicLinksClient.TurnOff, &accountpb.Empty{})
	return err
}

// TurnLinksOn allows new links.
func (c *Client) TurnLinksOn(ctx context.Context) error {
	_, err := AskLinks(ctx, c, accountpb.PublicLinksClient.TurnOn, &accountpb.Empty{})
	return err
}
