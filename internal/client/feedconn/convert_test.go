package feedconn

import (
	"slices"
	"strings"
	"syscall"
	"testing"

	"dfs/internal/vocab/feed"
	"dfs/internal/wire/lockpb"
)

func TestValidNoticesSurviveTheWire(t *testing.T) {
	notices := []feed.Notice{
		{Kind: feed.Gap, Reason: "\xff", Session: 1},
		{Kind: feed.Attrib, Type: syscall.S_IFDIR, Ino: 1},
		{Kind: feed.Move, Type: syscall.S_IFREG, Ino: 2, Victim: 3, Session: 4,
			At: feed.Place{Dir: 5, Name: "\n\xff"}, To: feed.Place{Dir: 6, Name: strings.Repeat("n", 255)}},
	}
	if got := FromWire(ToWire(notices)); !slices.Equal(got, notices) {
		t.Errorf("got %v", got)
	}
}

func TestInvalidNoticesBecomeGaps(t *testing.T) {
	const create = uint32(feed.Create)
	at := &lockpb.Place{Dir: 1, Name: []byte("a")}
	invalid := []*lockpb.Notice{
		{Kind: 7, Ino: 2, At: at},
		{Kind: 256 + create, Ino: 2, At: at},
		{Kind: create, At: at},
		{Kind: create, Ino: 2, Type: syscall.S_IFDIR},
		{Kind: create, Ino: 2, At: &lockpb.Place{Name: at.Name}},
		{Kind: create, Ino: 2, At: at, To: at},
		{Kind: create, Ino: 2, At: at, Victim: 1},
		{Kind: create, Ino: 2, At: at, Type: syscall.S_IFDIR | 0o755},
		{Kind: uint32(feed.Move), Ino: 2, At: at},
		{Kind: uint32(feed.CloseWrite), Ino: 2, Type: syscall.S_IFDIR},
		{Victim: 1},
		{Reason: make([]byte, 9<<10)},
	}
	for _, name := range []string{"", ".", "..", "a/b", "a\x00", strings.Repeat("n", 256)} {
		invalid = append(invalid, &lockpb.Notice{Kind: create, Ino: 2, At: &lockpb.Place{Dir: 1, Name: []byte(name)}})
	}
	for i, n := range FromWire(invalid) {
		if n != feed.NewGap(n.Reason) || !strings.Contains(n.Reason, "does not understand") {
			t.Errorf("notice %d was accepted: %.80v", i, invalid[i])
		}
	}
}
