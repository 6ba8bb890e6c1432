package accounts

import (
	"context"
	"crypto/rand"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"dfs/blockstore"
	"dfs/fs"
	"dfs/internal/auth/account"
	"dfs/internal/auth/pki"
	"dfs/internal/auth/publiclink"
	"dfs/internal/base/errors"
	"dfs/internal/wire/accountpb"
	"dfs/internal/wire/clusterpb"
	"dfs/internal/wire/filepb"
	"dfs/pool/table"
	"dfs/tests/support/expect"
)

// linkLeader has the account anna, with a folder.
type linkLeader struct {
	*leader
	links       *linkService
	ticket      string
	cluster     string
	age         clusterpb.Age
	errActivate error
}

func newLinkLeader(t *testing.T) *linkLeader {
	l := &linkLeader{leader: newLeader(t), cluster: "first"}
	l.service.verifier = &Verifier{Replica: l, ClusterID: func() string { return l.cluster },
		Files: func(context.Context) (fs.FileSystem, error) { return l.files, nil }}
	l.links = newLinkService(l.service, func(context.Context) error { return l.errActivate }, func() clusterpb.Age { return l.age })
	uid := expect.Value(l.add(&accountpb.AddRequest{Id: "1", Name: "anna"})).GetAccount().GetUid()
	l.mkdir(account.Home("anna"), "album", folder{uid: uid, gid: uid, mode: 0o700})
	l.ticket = expect.Value(l.logInWithKey("anna")).GetTicket()
	return l
}

func (l *linkLeader) make(secret string) error {
	_, err := l.links.Make(l.share(),
		&accountpb.MakeLinkRequest{Ticket: l.ticket, Id: publiclink.IDOf(secret), Path: []byte("/anna/album"), Days: 7})
	return err
}

func (l *linkLeader) open(secret string) (*accountpb.Visit, error) {
	return l.links.Open(l.share(), &accountpb.OpenLinkRequest{Secret: secret})
}

// edit changes a stored link.
func (l *linkLeader) edit(secret string, change func(*publiclink.Link)) {
	e := linkKind.Get(l, publiclink.IDOf(secret))
	change(&e.Value)
	l.must(linkKind.Put(l.Context(), l, e.ID, e.Value, e.Version))
}

func TestALinksTicketIsForOneShareAndOnlyReads(t *testing.T) {
	l := newLinkLeader(t)
	l.must(l.make("secret"))
	l.must(l.make("secret")) // a retry
	l.must(l.make("other"))
	ticket := expect.Value(l.open("secret")).GetTicket()
	id := expect.Value(callerOf(l.share(), l.links.Verifier, filepb.Files_Read_FullMethodName, ticket))
	if !id.ReadOnly || id.Item.Ino != uint64(l.lookup(account.Home("anna/album"))) {
		t.Errorf("the caller is %+v", id)
	}
	_, err := callerOf(l.share(), l.links.Verifier, filepb.Files_ListSnapshots_FullMethodName, ticket)
	l.wantError(err, errors.KindAccess, "only reading")
	_, err = callerOf(l.as(pki.RoleShare, "share@other"), l.links.Verifier, filepb.Files_Read_FullMethodName, ticket)
	l.wantError(err, errors.KindPermission, "ended")
	forged := strings.Replace(ticket, publiclink.IDOf("secret"), publiclink.IDOf("other"), 1)
	_, err = callerOf(l.share(), l.links.Verifier, filepb.Files_Read_FullMethodName, forged)
	l.wantError(err, errors.KindPermission, "ended")
	_, err = l.links.List(l.share(), &accountpb.ListLinksRequest{Ticket: ticket})
	l.wantError(err, errors.KindPermission, "login")
	if stored := linkKind.Get(l, publiclink.IDOf("secret")).Stored; strings.Contains(string(stored)+l.audit.String(), "secret") {
		t.Errorf("the secret is in %s or in %s", stored, l.audit.String())
	}
}

func TestTheListSaysWhyALinkHasEnded(t *testing.T) {
	shift := func(by time.Duration) func(*linkLeader) {
		return func(l *linkLeader) {
			l.edit("secret", func(link *publiclink.Link) { link.Made, link.Expires = link.Made.Add(by), link.Expires.Add(by) })
		}
	}
	for reason, end := range map[string]func(*linkLeader){
		"expired": shift(-7 * 24 * time.Hour), "clock was set back": shift(2 * time.Hour),
		"recovered":   func(l *linkLeader) { l.cluster = "second" },
		"rolled back": func(l *linkLeader) { expect.Value(l.links.ReportRollback(l.share(), nil)) },
		"or rolled back": func(l *linkLeader) { // and resumed
			l.state.Pool().Clusters = []string{table.MarkOld(1, 2).ID}
		},
		"all links": func(l *linkLeader) { expect.Value(l.links.EndAll(l.admin(), nil)) },
		"removed":   func(l *linkLeader) { l.must(l.remove("anna")) },
		"password": func(l *linkLeader) {
			l.must(l.remove("anna"))
			expect.Value(l.add(&accountpb.AddRequest{Id: "2", Name: "anna", Adopt: true}))
		},
		"owner has ended it": func(l *linkLeader) {
			expect.Value(l.links.EndAny(l.admin(), &accountpb.EndLinkRequest{Id: publiclink.IDOf("secret")}))
		},
		"off": func(l *linkLeader) {
			expect.Value(l.links.TurnOff(l.admin(), nil))
			l.wantError(l.make("other"), errors.KindNotSupported, "off")
			expect.Value(l.links.TurnOn(l.admin(), nil))
		},
		"dfs link end": func(l *linkLeader) { l.overwrite(linkKind.Prefix+publiclink.IDOf("secret"), []byte("damaged")) },
		"dfs link on":  func(l *linkLeader) { l.overwrite(linkSettingsKind.Prefix, []byte("damaged")) },
	} {
		t.Run(reason, func(t *testing.T) {
			l := newLinkLeader(t)
			l.must(l.make("secret"))
			ticket := expect.Value(l.open("secret")).GetTicket()
			end(l)
			_, err := l.open("secret")
			l.wantError(err, errors.KindNotExist, "no such")
			_, err = callerOf(l.share(), l.links.Verifier, filepb.Files_Read_FullMethodName, ticket)
			l.wantError(err, errors.KindPermission, "ended")
			if !l.service.hasEnded(ticket, "share@box") {
				t.Error("the share would keep the link open")
			}
			expect.Match(t, reason, expect.Value(l.links.ListAll(l.admin(), nil)).GetLinks()[0].GetEnded())
		})
	}
}

type damagedFiles struct{ fs.FileSystem }

func (damagedFiles) Lookup(context.Context, *fs.Caller, fs.Ino, string) (fs.Entry, error) {
	return fs.Entry{}, errors.Of(errors.KindCorrupt)
}

func TestADamagedItemFailsNoList(t *testing.T) {
	l := newLinkLeader(t)
	l.must(l.make("secret"))
	l.links.Files = func(context.Context) (fs.FileSystem, error) { return damagedFiles{l.files}, nil }
	list, err := l.links.ListAll(l.admin(), nil)
	l.must(err)
	expect.Match(t, "damaged", list.GetLinks()[0].GetEnded())
}

func TestNoLinkOpensOnAStoreThatMayBeOld(t *testing.T) {
	l := newLinkLeader(t)
	l.must(l.make("secret"))
	for age, kind := range map[clusterpb.Age]errors.Kind{
		clusterpb.Age_AGE_UNJUDGED: errors.KindUnavailable, clusterpb.Age_AGE_OLD: errors.KindNotExist} {
		l.age = age
		_, err := l.open("secret")
		l.wantError(err, kind, "")
	}
}

func TestNoLinkIsMadeBesideAnOlderRelease(t *testing.T) {
	l := newLinkLeader(t)
	l.errActivate = errors.New(errors.KindBusy, "upgrade it first")
	l.wantError(l.make("secret"), errors.KindBusy, "upgrade")
	if mark := expect.Value(readMark(t.Context(), l.files, l.lookup(account.Home("anna/album")))); mark != nil || len(linkKind.List(l)) > 0 {
		t.Error("the refusal has left a mark or a link")
	}
}

func TestLinksAreLimited(t *testing.T) {
	l := newLinkLeader(t)
	l.must(l.make("first"))
	link := linkKind.Get(l, publiclink.IDOf("first")).Value
	copies := func(count int) {
		for range count {
			l.must(linkKind.Put(t.Context(), l, publiclink.IDOf(rand.Text()), link, 0))
		}
	}
	copies(publiclink.LinksPerAccountMax - 1)
	l.wantError(l.make("second"), errors.KindTooManyLinks, "at most 200")
	l.edit("first", func(link *publiclink.Link) { link.EndedBy = "ben" })
	l.must(l.make("second"))

	uid := expect.Value(l.add(&accountpb.AddRequest{Id: "2", Name: "ben"})).GetAccount().GetUid()
	l.ticket = expect.Value(l.logInWithKey("ben")).GetTicket()
	l.mkdir(account.Home("ben"), "album", folder{uid: uid, gid: uid, mode: 0o700})
	copies(publiclink.LinksMax - publiclink.LinksPerAccountMax)
	_, err := l.links.Make(l.share(),
		&accountpb.MakeLinkRequest{Ticket: l.ticket, Id: publiclink.IDOf("third"), Path: []byte("/ben/album"), Days: 7})
	l.wantError(err, errors.KindTooManyLinks, "2000 public links")
}

func TestExpiredLinksAreRemoved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newCatalogLeader(t)
		for i := range blockstore.CatalogOpsMax + 2 {
			link := publiclink.Link{Path: []byte("/anna/a"), Expires: time.Now().Add(time.Hour)}
			if i == 0 {
				link.Expires = link.Expires.Add(time.Hour)
			}
			l.must(linkKind.Put(t.Context(), l, publiclink.IDOf(rand.Text()), link, 0))
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour+2*expiryPoll)
		defer cancel()
		RemoveExpiredLinks(ctx, l)
		if left := len(linkKind.List(l)); left != 1 {
			t.Errorf("%d links are left, want 1", left)
		}
	})
}

func TestNoLinkLeadsIntoAnotherHome(t *testing.T) {
	l := newLinkLeader(t)
	l.must(l.make("secret"))
	l.mkdir(account.Root, "ben", folder{uid: 1000, gid: 1000, mode: 0o755})
	l.mkdir(account.Home("ben"), "album", folder{uid: 1000, gid: 1000, mode: 0o755})
	_, err := l.links.Make(l.share(),
		&accountpb.MakeLinkRequest{Ticket: l.ticket, Id: publiclink.IDOf("new"), Path: []byte("/ben/album"), Days: 7})
	l.wantError(err, errors.KindAccess, "")

	anna, ben := accountKind.Get(l, "anna").Value, account.Account{Name: "ben", UID: 1000, GID: 1000}
	album := expect.Value(findItem(t.Context(), l.files, ben, "/ben/album", ensureMark))
	l.edit("secret", func(link *publiclink.Link) { // as release 0.9 has let anna make it
		link.Path, link.Ino, link.Marks = []byte("/ben/album"), uint64(album.Ino), album.marks
	})
	if _, err := l.open("secret"); err == nil {
		t.Errorf("a link of %s opens ben's album", anna.Name)
	}
}
