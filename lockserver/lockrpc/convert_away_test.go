package lockrpc

import (
	"reflect"
	"testing"

	"dfs/internal/vocab/away"
	ls "dfs/lockserver"
)

func TestAbsenceSurvivesTheWire(t *testing.T) {
	hello := &ls.ClientMsg{Hello: &ls.Hello{Writer: 3}}
	hello.Away = away.ClientPart{MayBeAbsent: true, Predecessor: away.Predecessor{Writer: 2, Token: [16]byte{15: 9}}}
	acquires := &ls.ClientMsg{Acquires: []ls.Request{{ID: 1}, {ID: 2}, {ID: 3}}}
	acquires.Away.SetOptional(1)
	for _, m := range []*ls.ClientMsg{hello, acquires} {
		if got, err := clientFromWire(clientToWire(m)); err != nil || !reflect.DeepEqual(got, m) {
			t.Errorf("%+v came back as %+v, %v", m, got, err)
		}
	}
	m := &ls.ServerMsg{Welcome: &ls.Welcome{Writer: 3}}
	m.Away = away.ServerPart{Lapsed: true, Declined: []uint64{4, 5}, Unallocated: []uint64{6}}
	if got := serverFromWire(serverToWire(m)); !reflect.DeepEqual(got, m) {
		t.Errorf("%+v came back as %+v", m, got)
	}
}
