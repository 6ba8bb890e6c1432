package admin

import (
	"cmp"
	"context"
	"slices"
	"time"

	"dfs/internal/base/errors"
	"dfs/internal/wire/enrolpb"
)

// Grant is what the holder of a certificate may do.
type Grant struct {
	Role string `json:"role"` // node, storage, admin, mount, share, client or monitor

	// The remaining fields are for the role client only.
	UID      uint32   `json:"uid"`
	GID      uint32   `json:"gid"`
	Groups   []uint32 `json:"groups,omitempty"`  // supplementary groups
	Subtree  string   `json:"subtree,omitempty"` // a clean absolute path; "" is the whole file system
	ReadOnly bool     `json:"read_only,omitempty"`
}

// TokenOptions describes a new token.
type TokenOptions struct {
	Grant
	TTL  time.Duration // zero means one hour
	Uses int           // how many machines may enrol with it; zero means one
}

// Token is the cluster's record of a token. It does not hold the secret.
type Token struct {
	ID string `json:"id"`
	Grant
	State   string    `json:"state"`   // valid, used or expired
	Creator string    `json:"creator"` // name of the identity that created it
	Expires time.Time `json:"expires"`
	Uses    int       `json:"uses"` // allowed
	Used    int       `json:"used"`
}

// CreateToken returns a new token, which is a secret. Like the other calls about tokens and certificates, it fails on
// a cluster without TLS (KindNotSupported).
func (c *Client) CreateToken(ctx context.Context, opt TokenOptions) (line string, err error) {
	request := &enrolpb.CreateTokenRequest{
		Grant: &enrolpb.Grant{
			Role: opt.Role, Uid: opt.UID, Gid: opt.GID, Groups: opt.Groups, Subtree: opt.Subtree, ReadOnly: opt.ReadOnly},
		TtlNanos: int64(cmp.Or(opt.TTL, time.Hour)), Uses: int64(cmp.Or(opt.Uses, 1)),
	}
	// A repeated call may leave a second token, whose secret nobody has.
	reply, err := ask(ctx, c.issuer(), enrolpb.EnrolmentClient.CreateToken, request)
	return reply.GetToken(), err
}

// Tokens lists the tokens by their expiry. A token stays listed for a day after it has expired.
func (c *Client) Tokens(ctx context.Context) ([]Token, error) {
	reply, err := ask(ctx, c.issuer(), enrolpb.EnrolmentClient.ListTokens, &enrolpb.ListTokensRequest{})
	if err != nil {
		return nil, err
	}
	tokens := []Token{}
	for _, t := range reply.GetTokens() {
		state := "valid"
		if t.GetUsed() >= t.GetUses() {
			state = "used"
		} else if t.GetExpired() {
			state = "expired"
		}
		tokens = append(tokens, Token{
			ID: t.GetId(), Grant: grantOf(t.GetGrant()), State: state, Creator: t.GetCreator(),
			Expires: time.Unix(t.GetExpires(), 0).UTC(), Uses: int(t.GetUses()), Used: int(t.GetUsed()),
		})
	}
	slices.SortStableFunc(tokens, func(a, b Token) int { return a.Expires.Compare(b.Expires) })
	return tokens, nil
}

// RemoveToken deletes the token with that id. What was enrolled with it stays enrolled.
func (c *Client) RemoveToken(ctx context.Context, id string) error {
	return askToDelete(ctx, c.issuer(), enrolpb.EnrolmentClient.RemoveToken, &enrolpb.RemoveTokenRequest{Id: id})
}

func grantOf(g *enrolpb.Grant) Grant {
	return Grant{
		Role: g.GetRole(), UID: g.GetUid(), GID: g.GetGid(), Groups: g.GetGroups(),
		Subtree: g.GetSubtree(), ReadOnly: g.GetReadOnly(),
	}
}

func (c *Client) issuer() service[enrolpb.EnrolmentClient] {
	explainPlain := func(err error) error {
		if errors.Is(err, errors.KindNotImpl) {
			return errors.New(errors.KindNotSupported,
				"the cluster at %s does not use TLS, so it has no tokens or certificates (see: dfs init --help)", c.seedList())
		}
		return err
	}
	return service[enrolpb.EnrolmentClient]{c, enrolpb.NewEnrolmentClient, changeTimeout, explainPlain}
}
