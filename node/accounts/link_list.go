package accounts

import (
	"context"
	"crypto/rand"
	"path"
	"slices"
	"time"

	"dfs/blockstore"
	"dfs/internal/auth/access"
	"dfs/internal/auth/account"
	"dfs/internal/auth/publiclink"
	"dfs/internal/base/errors"
	"dfs/internal/base/retry"
	"dfs/internal/wire/accountpb"
	"dfs/node/catalog"
)

// The calls of linkService that list and end links.

// expiryPoll is how long an expired link stays in the catalog at most.
const expiryPoll = time.Minute

// serversOwner stands for the caller of dfs link.
const serversOwner = "the server's owner"

func linkToWire(e linkEntry, ended string) *accountpb.PublicLink {
	link := e.Value
	return &accountpb.PublicLink{Id: e.ID, Path: link.Path, Name: link.Name, IsFolder: link.IsFolder, Maker: link.Maker,
		MadeSeconds: link.Made.Unix(), ExpiresSeconds: link.Expires.Unix(), HasPassword: link.Password != nil, Ended: ended}
}

func (s *linkService) newList() *accountpb.LinkList {
	return &accountpb.LinkList{IsOff: s.settings.Get(linkSettingsKind, s.Replica, "").Value.IsOff}
}

// seenBy returns nil unless the account has made the link, or the link works and the account can read its item.
func (s *linkService) seenBy(ctx context.Context, viewer account.Account, e linkEntry) (*accountpb.PublicLink, error) {
	found, err := s.judge(ctx, e)
	if err != nil {
		return nil, err
	}
	out := linkToWire(e, found.ended)
	if e.Value.Maker == viewer.Name && e.Value.UID == viewer.UID {
		out.MayEnd = true
		return out, nil
	}
	if found.ended != "" {
		return nil, nil
	}
	_, err = s.find(ctx, viewer, string(e.Value.Path))
	if isGone(err) || errors.Is(err, errors.KindAccess) {
		return nil, nil
	}
	out.MayEnd = found.item.UID == viewer.UID
	return out, err
}

// mayConcern spares a list the links that it cannot have, because judging one takes locks.
func mayConcern(in *accountpb.ListLinksRequest, viewer account.Account, item string) bool {
	asked := string(in.GetPath())
	switch in.GetScope() {
	case accountpb.ListLinksRequest_SCOPE_AROUND:
		return path.Dir(item) == asked || contains(item, asked)
	case accountpb.ListLinksRequest_SCOPE_BELOW:
		return contains(asked, item)
	}
	return isInTops(viewer, item)
}

// isInTops reports whether a path lies in the account's home or in the shared folder.
func isInTops(a account.Account, name string) bool {
	return contains("/"+a.Name, name) || contains("/"+account.Shared, name)
}

// List implements accountpb.PublicLinksServer.
func (s *linkService) List(ctx context.Context, in *accountpb.ListLinksRequest) (*accountpb.LinkList, error) {
	viewer, err := s.beginAs(ctx, in.GetTicket())
	if err != nil {
		return nil, err
	}
	wantsOwn := in.GetScope() == accountpb.ListLinksRequest_SCOPE_OWN
	out := s.newList()
	for _, e := range s.links.List(linkKind, s.Replica) {
		isOwn := wantsOwn && e.Value.Maker == viewer.Name
		if !isOwn && !mayConcern(in, viewer, string(e.Value.Path)) {
			continue
		}
		link, err := s.seenBy(ctx, viewer, e)
		if err != nil {
			return nil, err
		}
		isWorking := link != nil && link.GetEnded() == ""
		if wantsOwn && link.GetMayEnd() || !wantsOwn && isWorking {
			out.Links = append(out.Links, link)
		}
	}
	return out, nil
}

// ListAll implements accountpb.PublicLinksServer.
func (s *linkService) ListAll(ctx context.Context, _ *accountpb.Empty) (*accountpb.LinkList, error) {
	if err := s.leader.begin(ctx); err != nil {
		return nil, err
	}
	out := s.newList()
	for _, e := range s.links.List(linkKind, s.Replica) {
		found, err := s.judge(ctx, e)
		if err != nil {
			return nil, err
		}
		out.Links = append(out.Links, linkToWire(e, found.ended))
	}
	return out, nil
}

// End implements accountpb.PublicLinksServer. An unknown link is no error, because a call may be a retry.
func (s *linkService) End(ctx context.Context, in *accountpb.EndLinkRequest) (*accountpb.Empty, error) {
	viewer, err := s.beginAs(ctx, in.GetTicket())
	if err != nil {
		return nil, err
	}
	e := s.links.Get(linkKind, s.Replica, in.GetId())
	if e.Value.Maker == viewer.Name {
		return &accountpb.Empty{}, s.end(ctx, e.ID, "")
	}
	found, err := s.find(ctx, viewer, string(e.Value.Path)) // also for a link that is only suspended
	switch {
	case isGone(err) && s.judgeEntry(e).ended == "": // a move in the file manager may be about to revive the link
		return nil, errors.New(errors.KindInvalid, "the link's item has been moved: open the list again")
	case isGone(err), errors.Is(err, errors.KindAccess), err == nil && uint64(found.Ino) != e.Value.Ino:
		return &accountpb.Empty{}, nil
	case err != nil:
		return nil, err
	case found.UID != viewer.UID:
		return nil, errors.New(errors.KindAccess, "only the maker of a public link and the owner of its item can end it")
	}
	return &accountpb.Empty{}, s.end(ctx, e.ID, viewer.Name)
}

// EndAny implements accountpb.PublicLinksServer.
func (s *linkService) EndAny(ctx context.Context, in *accountpb.EndLinkRequest) (*accountpb.Empty, error) {
	return &accountpb.Empty{}, s.end(ctx, in.GetId(), serversOwner)
}

// end removes a link for its maker, whose name is "" here. For others it keeps the entry, so that the maker learns why.
func (s *linkService) end(ctx context.Context, id, by string) error {
	return s.change(ctx, func() error {
		e := s.links.Get(linkKind, s.Replica, id)
		if e.Version == 0 {
			return nil
		}
		s.leader.log.Info("ending a public link", "link", id, "by", access.CallerName(ctx))
		if by == "" || e.Err != nil {
			return catalog.Commit(ctx, s.leader.replica, linkKind.DeleteOp(id))
		}
		e.Value.EndedBy = by
		return linkKind.Put(ctx, s.leader.replica, id, e.Value, e.Version)
	})
}

// changeSettings replaces unreadable settings too, which ends all links.
func (s *linkService) changeSettings(ctx context.Context, edit func(*linkSettings)) (*accountpb.Empty, error) {
	return &accountpb.Empty{}, s.change(ctx, func() error {
		e := linkSettingsKind.Get(s.Replica, "")
		if e.Err != nil {
			e.Value.IsOff = true
			e.Value.endAll("the settings of public links were unreadable")
		}
		edit(&e.Value)
		return linkSettingsKind.Put(ctx, s.leader.replica, "", e.Value, e.Version)
	})
}

func (s *linkSettings) endAll(why string) {
	s.Generation = rand.Text()
	s.EndedBy = why
}

// EndAll implements accountpb.PublicLinksServer.
func (s *linkService) EndAll(ctx context.Context, _ *accountpb.Empty) (*accountpb.Empty, error) {
	return s.changeSettings(ctx, func(settings *linkSettings) { settings.endAll(serversOwner + " has ended all links") })
}

// ReportRollback implements accountpb.PublicLinksServer.
func (s *linkService) ReportRollback(ctx context.Context, _ *accountpb.Empty) (*accountpb.Empty, error) {
	return s.changeSettings(ctx, func(settings *linkSettings) { settings.endAll(endedByRecovery) })
}

// TurnOff implements accountpb.PublicLinksServer.
func (s *linkService) TurnOff(ctx context.Context, _ *accountpb.Empty) (*accountpb.Empty, error) {
	return s.changeSettings(ctx, func(settings *linkSettings) {
		settings.IsOff = true
		settings.endAll(serversOwner + " has turned public links off")
	})
}

// TurnOn implements accountpb.PublicLinksServer.
func (s *linkService) TurnOn(ctx context.Context, _ *accountpb.Empty) (*accountpb.Empty, error) {
	return s.changeSettings(ctx, func(settings *linkSettings) { settings.IsOff = false })
}

// RemoveExpiredLinks runs until ctx ends. It is work for leading.Run.
func RemoveExpiredLinks(ctx context.Context, replica Replica) {
	var links catalog.Cache[publiclink.Link]
	for retry.Sleep(ctx, expiryPoll) == nil {
		var removals []blockstore.CatalogOp
		for _, e := range links.List(linkKind, replica) {
			if e.Err == nil && time.Now().After(e.Value.Expires) {
				removals = append(removals, linkKind.DeleteOp(e.ID))
			}
		}
		for batch := range slices.Chunk(removals, blockstore.CatalogOpsMax) {
			_ = catalog.Commit(ctx, replica, batch...) // the next round tries again
		}
	}
}
