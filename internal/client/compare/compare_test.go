package compare

import (
	"context"
	"fmt"
	"io"
	"maps"
	"reflect"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"

	"dfs/internal/client/checkrecord"
	"dfs/internal/wire/blockpb"
	"dfs/internal/wire/checkpb"
	"dfs/tests/support/expect"
)

const fakeChunks = 10

// fakeMember is the connection to a replica with chunks of vdisk 0.
type fakeMember struct {
	state     string
	chunks    map[uint64]Copy
	onRequest func(count uint64) // precedes each request for chunks
	requests  uint64
	repairs   []string
	cluster   map[string]*fakeMember
}

// Invoke serves Repair.
func (m *fakeMember) Invoke(_ context.Context, _ string, in, _ any, _ ...grpc.CallOption) error {
	request := in.(*checkpb.RepairRequest)
	source := m.cluster[request.Sources[0]]
	m.repairs = append(m.repairs, fmt.Sprint(request.Sources))
	if request.State {
		m.state = source.state
	}
	for _, id := range request.Chunks {
		m.chunks[id.Chunk] = source.chunks[id.Chunk]
	}
	return nil
}

func (m *fakeMember) NewStream(context.Context, *grpc.StreamDesc, string, ...grpc.CallOption) (grpc.ClientStream, error) {
	return &fakeStream{member: m}, nil
}

func (m *fakeMember) hashes(in *blockpb.ChunkHashesRequest, out *blockpb.ChunkHashesResponse) {
	m.requests++
	m.onRequest(m.requests)
	if m.state == "" {
		in = &blockpb.ChunkHashesRequest{}
	}
	for _, n := range slices.Sorted(maps.Keys(m.chunks)) {
		isNamed := in.Only == nil || slices.ContainsFunc(in.Only, func(id *blockpb.ChunkID) bool { return id.Chunk == n })
		if held := m.chunks[n]; isNamed && n > in.After.GetChunk() && held.Hash != "" {
			if held.Hash == "lost" {
				out.Damaged = append(out.Damaged, &blockpb.ChunkID{Chunk: n})
				continue
			}
			out.Chunks = append(out.Chunks, &blockpb.ChunkHash{Chunk: n, LastIndex: held.Index, Hash: []byte(held.Hash)})
			if len(out.Chunks) == int(in.Limit) {
				out.StoppedAt = &blockpb.ChunkID{Chunk: n}
				return
			}
		}
	}
}

type fakeStream struct {
	grpc.ClientStream
	member  *fakeMember
	request any
}

func (s *fakeStream) CloseSend() error { return nil }

func (s *fakeStream) SendMsg(in any) error {
	s.request = in
	return nil
}

func (s *fakeStream) RecvMsg(out any) error {
	switch hash, isState := out.(*checkpb.StateHash); {
	case isState:
		hash.Hash = []byte(s.member.state)
	case s.request == nil:
		return io.EOF
	default:
		s.member.hashes(s.request.(*blockpb.ChunkHashesRequest), out.(*blockpb.ChunkHashesResponse))
		s.request = nil
	}
	return nil
}

type fakes = map[string]*fakeMember

var sound, wrong, otherWrong = Copy{7, "sound"}, Copy{7, "wrong"}, Copy{7, "other"}

var comparisons = []struct {
	name, members string
	damage        func(m fakes)
	left          checkrecord.Findings
	repairs       string // each member with its sources
}{
	{name: "equal", members: "abc", damage: func(fakes) {}},
	{name: "a wrong chunk", members: "abc", damage: func(m fakes) { m["b"].chunks[6] = wrong }, repairs: "b[a c]"},
	{name: "a missing chunk", members: "abc", damage: func(m fakes) { delete(m["a"].chunks, 4) }, repairs: "a[b c]"},
	{name: "a stray chunk", members: "abc", damage: func(m fakes) { m["c"].chunks[99] = wrong }, repairs: "c[a b]"},
	{name: "a wrong state", members: "abc", damage: func(m fakes) { m["a"].state = "wrong" }, repairs: "a[b c]"},
	{name: "an outvoted member is no source", members: "abc", repairs: "a[c]b[c]",
		damage: func(m fakes) { m["a"].chunks[1], m["b"].chunks[2] = wrong, wrong }},
	{name: "two members", members: "ab", damage: func(m fakes) { m["a"].chunks[6], m["b"].state = wrong, "wrong" },
		left: checkrecord.Findings{Chunks: 1, State: true, Tied: true}},
	{name: "two against two", members: "abcd", damage: func(m fakes) { m["a"].chunks[6], m["b"].chunks[6] = wrong, wrong },
		left: checkrecord.Findings{Chunks: 1, Tied: true}},
	{name: "after a tie", members: "abc", left: checkrecord.Findings{Chunks: 2, Tied: true, Outvoted: []string{"c"}},
		damage: func(m fakes) { m["a"].chunks[1], m["b"].chunks[1], m["c"].chunks[9] = wrong, otherWrong, wrong }},
	{name: "a hash that is wrong once", members: "abc", damage: func(m fakes) { m["a"].differUntil(2, wrong) }},
	{name: "a block without a good copy", members: "abc", left: checkrecord.Findings{Unsettled: 1},
		damage: func(m fakes) { m["a"].chunks[2], m["b"].chunks[2] = Copy{7, "lost"}, Copy{7, "lost"} }},
	{name: "a member that lags", members: "abc", damage: func(m fakes) { m["a"].differUntil(3, Copy{}) }},
	{name: "a chunk that is always written", members: "abc", left: checkrecord.Findings{Unsettled: 1}, repairs: "b[a c]",
		damage: func(m fakes) {
			m["a"].onRequest = func(count uint64) { m["a"].chunks[1] = Copy{100 + count, fmt.Sprint(count)} }
			m["b"].chunks[9] = wrong
		}},
}

// differUntil gives the first chunk another copy before the request of that number.
func (m *fakeMember) differUntil(request uint64, held Copy) {
	m.chunks[1] = held
	m.onRequest = func(count uint64) {
		if count == request {
			m.chunks[1] = sound
		}
	}
}

func TestOnlyTheOutvotedAreRepaired(t *testing.T) {
	for _, tc := range comparisons {
		synctest.Test(t, func(t *testing.T) {
			c, cluster := &Comparer{Repair: true, SkipDamaged: true, Patience: time.Second}, fakes{}
			for _, id := range tc.members {
				m := &fakeMember{state: "sound", chunks: map[uint64]Copy{}, onRequest: func(uint64) {}, cluster: cluster}
				for n := range uint64(fakeChunks) {
					m.chunks[n+1] = sound
				}
				cluster[string(id)] = m
				c.Members = append(c.Members, Member{ID: string(id), Conn: m})
			}
			tc.damage(cluster)
			expect.NoError(t, c.CompareStates(t.Context()))
			for after := expect.Value(c.ComparePage(t.Context(), nil, 4)); after != nil; {
				after = expect.Value(c.ComparePage(t.Context(), after, 4))
			}
			repairs := ""
			for _, m := range c.Members {
				for _, sources := range cluster[m.ID].repairs {
					repairs += m.ID + sources
				}
			}
			if left := c.Findings(); !reflect.DeepEqual(left, tc.left) || repairs != tc.repairs || c.Chunks != fakeChunks {
				t.Errorf("%s: %d chunks, repairs %q, and left %+v", tc.name, c.Chunks, repairs, left)
			}
		})
	}
}
