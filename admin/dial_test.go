package admin

import (
	"context"
	"net"
	"slices"
	"testing"

	"dfs/tests/support/expect"
)

func TestDialTakesTheDefaultPort(t *testing.T) {
	refuse := func(context.Context, string) (net.Conn, error) { return nil, net.ErrClosed }
	c, err := Dial(t.Context(), []string{"127.0.0.1", "[::1]", "127.0.0.1:1"}, Options{Dial: refuse})
	expect.NoError(t, err)
	defer c.Close()
	if want := []string{"127.0.0.1:7470", "[::1]:7470", "127.0.0.1:1"}; !slices.Equal(c.seeds, want) {
		t.Errorf("the client has the addresses %q, want %q", c.seeds, want)
	}
}
