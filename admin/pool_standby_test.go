package admin

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"google.golang.org/grpc"

	"dfs/internal/base/errors"
	"dfs/internal/wire/poolpb"
	"dfs/pool"
	poolreport "dfs/pool/report"
	"dfs/tests/support/expect"
)

// standbyLeader notes the requests that it has served.
type standbyLeader struct {
	*pooledCluster
	served          []string
	dryErr, realErr error // of PlaceStandby
}

func (l *standbyLeader) Arrange(_ context.Context, in *poolpb.ArrangeRequest) (*poolpb.ArrangeResponse, error) {
	l.update(func() { l.served = append(l.served, fmt.Sprint("arrange dry=", in.DryRun)) })
	return &poolpb.ArrangeResponse{Notes: []string{"arranged"}}, nil
}

func (l *standbyLeader) PlaceStandby(_ context.Context, in *poolpb.PlaceStandbyRequest) (*poolpb.ChangeResponse, error) {
	err := l.realErr
	if in.DryRun {
		err = l.dryErr
	}
	if err == nil {
		l.update(func() { l.served = append(l.served, fmt.Sprint(in.Place, " dry=", in.DryRun)) })
	}
	return &poolpb.ChangeResponse{Notes: []string{"placed"}}, err
}

// outcome returns the served requests, and then the notes or the error.
func (l *standbyLeader) outcome(t *testing.T, layout PoolLayout, spread pool.Spread) (text string) {
	synctest.Test(t, func(t *testing.T) {
		l.pooledCluster = newPooledCluster()
		l.Nodes = []poolreport.Node{
			{ID: "s", Storage: true, Disks: []poolreport.Disk{{ID: "00005555", Path: "/srv/disk1"}}},
			{ID: "a", Disks: []poolreport.Disk{{ID: "3f9a0001", Path: "/srv/disk1"}, {ID: "3f9a0002", Path: "/srv/a:b"},
				{ID: "7c000003", Path: expect.Value(filepath.Abs("off"))}}}}
		l.services = func(s *grpc.Server) { poolpb.RegisterPoolAdminServer(s, l) }
		f, err := l.dial(t).SetPoolLayoutAcross(t.Context(), layout, spread)
		result := strings.Join(f.Notes, ", ")
		if err != nil {
			result = err.Error()
		}
		l.update(func() { text = strings.Join(l.served, ", ") + " => " + result })
	})
	return text
}

func TestTheStandbysDiskIsFoundAsPeopleTypeIt(t *testing.T) {
	for name, want := range map[string]string{
		"auto": "^auto dry", "off": "^off dry", "./off": "^7c000003 dry", "off/": "^7c000003 dry",
		"/srv/disk1": "^3f9a0001 dry", "/srv//disk1/": "^3f9a0001 dry", "a:/srv/disk1": "^3f9a0001 dry",
		"/srv/a:b": "^3f9a0002 dry", "3f9a0002": "^3f9a0002 dry", "7C00": "^7c000003 dry",
		"3f9a":      "^ => .*fits the disks.*nothing was changed",
		"/srv/\x1b": `^ => there is no pool disk "/srv/\\x1b".*nothing was changed: .*dfs disk ls`,
	} {
		expect.Match(t, want, new(standbyLeader).outcome(t, PoolLayout{}, pool.Spread{Standby: name}))
	}
}

func TestTheStandbyIsCheckedFirstAndPlacedLast(t *testing.T) {
	var (
		noPool = errors.New(errors.KindNotSupported, "no pool")
		noRoom = errors.New(errors.KindNoSpace, "no room")
		enable = PoolLayout{Enable: true, Parity: 1}
		dryRun = PoolLayout{Enable: true, Parity: 1, DryRun: true}
		alone  = pool.Spread{Standby: "off"}
		oneBox = pool.Spread{Standby: "off", Across: pool.AcrossDisks}
	)
	for name, c := range map[string]struct {
		leader standbyLeader
		layout PoolLayout
		spread pool.Spread
		want   string
	}{
		"alone":            {spread: alone, want: `^off dry=true, off dry=false => placed$`},
		"alone, a dry run": {spread: alone, layout: PoolLayout{DryRun: true}, want: `^off dry=true => placed$`},
		"alone, no pool":   {spread: alone, leader: standbyLeader{dryErr: noPool}, want: `^ => .*no pool$`},
		"enable":           {standbyLeader{}, enable, oneBox, `^off dry=true, arrange dry=false, off dry=false => arranged, placed$`},
		"a dry run":        {standbyLeader{}, dryRun, oneBox, `^off dry=true, arrange dry=true => arranged, placed$`},
		"no pool yet":      {standbyLeader{dryErr: noPool}, enable, oneBox, `^arrange dry=false, off dry=false => arranged, placed$`},
		"refused":          {standbyLeader{dryErr: noRoom}, enable, oneBox, `^ => .*no room$`},
		"refused late": {standbyLeader{realErr: noRoom}, enable, oneBox,
			`arrange dry=false => .*no room; the other settings are in effect; finish with: dfs pool set --standby off$`},
	} {
		t.Run(name, func(t *testing.T) { expect.Match(t, c.want, c.leader.outcome(t, c.layout, c.spread)) })
	}
}
