package accounts

import (
	"context"
	"path"
	"slices"
	"syscall"
	"time"

	"dfs/blockstore"
	"dfs/fs"
	"dfs/internal/auth/access"
	"dfs/internal/auth/account"
	"dfs/internal/auth/publiclink"
	"dfs/internal/base/errors"
	"dfs/internal/base/throttle"
	"dfs/internal/wire/accountpb"
	"dfs/internal/wire/clusterpb"
)

const (
	// linkBytesMax keeps links with long paths from filling the catalog.
	linkBytesMax = blockstore.CatalogBytesMax / 2
	// linkChecksMax bounds the passwords of links that a login may have to wait for.
	linkChecksMax = 4
)

// linkService serves public links. This file has the calls that make, move and open one.
type linkService struct {
	accountpb.UnimplementedPublicLinksServer
	*Verifier
	leader   *service
	activate func(context.Context) error
	age      func() clusterpb.Age
	guesses  *throttle.Throttle[string]
}

func newLinkService(leader *service, activate func(context.Context) error, age func() clusterpb.Age) *linkService {
	return &linkService{Verifier: leader.verifier, leader: leader, activate: activate, age: age,
		guesses: throttle.New[string](wrongPasswordDelay, linkChecksMax)}
}

func errNoLink() error { return errors.New(errors.KindNotExist, "there is no such public link") }

// beginAs is service.begin for a call that a share makes for an account.
func (s *linkService) beginAs(ctx context.Context, ticket string) (account.Account, error) {
	if err := s.leader.begin(ctx); err != nil {
		return account.Account{}, err
	}
	id, _ := account.ParseTicket(ticket)
	return s.loggedIn(id, ticket, access.CallerName(ctx))
}

// find is findItem in the node's file system.
func (s *linkService) find(ctx context.Context, reader account.Account, name string) (item, error) {
	files, err := s.Files(ctx)
	if err != nil {
		return item{}, err
	}
	return findItem(ctx, files, reader, name, readMark)
}

// bind marks the path to an item, and points the link there.
func (s *linkService) bind(ctx context.Context, link *publiclink.Link, maker account.Account, name string, ino fs.Ino,
) error {
	files, err := s.Files(ctx)
	if err != nil {
		return err
	}
	found, err := findItem(ctx, files, maker, name, ensureMark)
	if err != nil {
		return err
	}
	if found.Ino != ino {
		return errors.New(errors.KindBusy, "it has just been replaced: try again")
	}
	link.Path = []byte(name)
	link.Ino = uint64(ino)
	link.Marks = found.marks
	link.IsFolder = isDir(found.Attr)
	return files.SyncAll(ctx)
}

// newLink checks a request, and changes nothing unless that is valid.
func (s *linkService) newLink(ctx context.Context, maker account.Account, in *accountpb.MakeLinkRequest,
) (link publiclink.Link, _ error) {
	name := string(in.GetPath())
	settings := s.settings.Get(linkSettingsKind, s.Replica, "")
	switch {
	case settings.Err != nil:
		return link, settings.Err
	case settings.Value.IsOff:
		return link, errors.New(errors.KindNotSupported, "the server's owner has turned public links off")
	case !publiclink.IsID(in.GetId()):
		return link, errors.New(errors.KindInvalid, "the id of a public link must be the hash of its secret")
	case in.GetDays() < 1 || in.GetDays() > publiclink.DaysMax:
		return link, errors.New(errors.KindInvalid, "a public link lasts from 1 to %d days", publiclink.DaysMax)
	}
	if err := publiclink.CheckPath(name); err != nil {
		return link, err
	}
	found, err := s.find(ctx, maker, name)
	if err != nil {
		return link, err
	}
	if !isDir(found.Attr) && found.Mode&syscall.S_IFMT != syscall.S_IFREG {
		return link, errors.New(errors.KindInvalid, "only a file or a folder can be public")
	}
	now := time.Now().UTC().Truncate(time.Second)
	link = publiclink.Link{Maker: maker.Name, UID: maker.UID, Name: []byte(path.Base(name)), Made: now,
		Expires: now.AddDate(0, 0, int(in.GetDays())), Credential: publiclink.CredentialOf(maker),
		History: s.history(), Generation: settings.Value.Generation}
	if len(in.GetPassword()) > 0 {
		if link.Password, err = s.leader.hash(ctx, in.GetPassword()); err != nil {
			return link, err
		}
	}
	if err := s.activate(ctx); err != nil { // an older mount would move an item and leave its mark
		return link, err
	}
	err = s.bind(ctx, &link, maker, name, found.Ino)
	return link, err
}

// Make implements accountpb.PublicLinksServer.
func (s *linkService) Make(ctx context.Context, in *accountpb.MakeLinkRequest) (*accountpb.PublicLink, error) {
	maker, err := s.beginAs(ctx, in.GetTicket())
	if err != nil {
		return nil, err
	}
	link, err := s.newLink(ctx, maker, in)
	if err != nil {
		return nil, err
	}
	err = s.leader.exclusively(ctx, func() error {
		earlier := s.links.Get(linkKind, s.Replica, in.GetId()).Value
		if isRetry := earlier.Maker == maker.Name && string(earlier.Path) == string(link.Path); isRetry {
			return nil
		}
		return s.store(ctx, linkEntry{ID: in.GetId(), Value: link})
	})
	if err != nil {
		return nil, err
	}
	s.leader.log.Info("public link made", "link", in.GetId(), "account", maker.Name, "by", access.CallerName(ctx))
	out := linkToWire(linkEntry{ID: in.GetId(), Value: link}, "")
	out.MayEnd = true
	return out, nil
}

// store puts a link in place of the entry with its version, within the limits. An ended link gives way.
func (s *linkService) store(ctx context.Context, e linkEntry) error {
	var own []linkEntry
	all := slices.DeleteFunc(s.links.List(linkKind, s.Replica), func(other linkEntry) bool { return other.ID == e.ID })
	size := 0
	for _, other := range all {
		size += len(other.Stored)
		if other.Value.Maker == e.Value.Maker {
			own = append(own, other)
		}
	}
	var candidates []linkEntry
	var errFull error
	switch {
	case len(own) >= publiclink.LinksPerAccountMax:
		candidates = own
		errFull = errors.New(errors.KindTooManyLinks, "an account has at most %d public links: end one first",
			publiclink.LinksPerAccountMax)
	case len(all) >= publiclink.LinksMax, size >= linkBytesMax:
		candidates = all
		errFull = errors.New(errors.KindTooManyLinks, "the server has no room for more than its %d public links: end one first",
			len(all))
	default:
		return linkKind.Put(ctx, s.leader.replica, e.ID, e.Value, e.Version)
	}
	for _, other := range candidates {
		if found, err := s.judge(ctx, other); err == nil && found.ended != "" && other.Err == nil {
			return linkKind.Put(ctx, s.leader.replica, e.ID, e.Value, e.Version, linkKind.DeleteOp(other.ID))
		}
	}
	return errFull
}

// Carry implements accountpb.PublicLinksServer. A move across a quota's border is a copy, which its mover owns. So the
// mover cannot point the link of another account at that account's own files.
func (s *linkService) Carry(ctx context.Context, in *accountpb.CarryLinkRequest) (*accountpb.Empty, error) {
	mover, err := s.beginAs(ctx, in.GetTicket())
	if err != nil {
		return nil, err
	}
	e, name := s.links.Get(linkKind, s.Replica, in.GetId()), string(in.GetPath())
	before := s.judgeEntry(e)
	if before.ended != "" || !isInTops(mover, string(e.Value.Path)) {
		return nil, errNoLink()
	}
	if err := publiclink.CheckPath(name); err != nil {
		return nil, err
	}
	found, err := s.find(ctx, mover, name)
	if err != nil {
		return nil, err
	}
	isCopy := found.UID == mover.UID && isDir(found.Attr) == e.Value.IsFolder
	if uint64(found.Ino) != e.Value.Ino && !isCopy {
		return nil, errors.New(errors.KindAccess, "another file has the new name")
	}
	if err := s.bind(ctx, &e.Value, before.maker.Value, name, found.Ino); err != nil {
		return nil, err
	}
	return &accountpb.Empty{}, s.change(ctx, func() error { return s.store(ctx, e) })
}

// change runs a change that the followers must learn of at once.
func (s *linkService) change(ctx context.Context, commit func() error) error {
	return s.leader.exclusively(ctx, func() error {
		defer s.leader.announce(ctx)
		return commit()
	})
}

// Open implements accountpb.PublicLinksServer.
func (s *linkService) Open(ctx context.Context, in *accountpb.OpenLinkRequest) (*accountpb.Visit, error) {
	if err := s.leader.begin(ctx); err != nil {
		return nil, err
	}
	age := s.age()
	if age == clusterpb.Age_AGE_UNJUDGED { // the store may be an old one, in which an ended link works
		return nil, errors.New(errors.KindUnavailable, "the store has not been compared with the pool's disks yet")
	}
	e := s.links.Get(linkKind, s.Replica, publiclink.IDOf(in.GetSecret()))
	found, err := s.judge(ctx, e)
	if err != nil {
		return nil, err
	}
	if found.ended != "" || age == clusterpb.Age_AGE_OLD {
		return nil, errNoLink()
	}
	if err := s.checkPassword(ctx, e, in.GetPassword()); err != nil {
		return nil, err
	}
	ticket := publiclink.Ticket(e.ID, found.maker.Value, access.CallerName(ctx), max(e.Version, found.maker.Version))
	return &accountpb.Visit{Ticket: ticket, Name: e.Value.Name, HasPassword: e.Value.Password != nil}, nil
}

func (s *linkService) checkPassword(ctx context.Context, e linkEntry, password []byte) error {
	if e.Value.Password == nil {
		return nil
	}
	if len(password) == 0 { // each first visit, which is no guess
		return errWrong()
	}
	isRight, err := s.guesses.Check(ctx, e.ID, func() (bool, error) {
		return s.leader.matches(ctx, e.Value.Password, password)
	})
	if err == nil && !isRight {
		return errWrong()
	}
	return err
}
