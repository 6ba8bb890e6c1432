package posixclient

import (
	"fmt"
	"math/rand/v2"
	"net"
	"testing"

	"dfs/fs/filerpc"
	"dfs/internal/base/errors"
	"dfs/internal/base/parse"
	"dfs/internal/client/config"
	"dfs/tests/support/expect"
	"dfs/tests/support/machine"
)

func TestDialTakesTheDefaultPort(t *testing.T) {
	host := fmt.Sprintf("127.98.%d.%d", rand.N(256), rand.N(256)) // other runs of this test need the same port
	listener, err := net.Listen("tcp", net.JoinHostPort(host, parse.DefaultPort))
	if err != nil {
		machine.LeaveOut(t, "needs the default port, which another program has")
	}
	node := newWorld(t, 1, filerpc.Options{}).nodes[0]
	go func() { _ = node.grpc.Serve(listener) }()

	client, err := Dial(t.Context(), []string{host}, Options{Config: config.None})
	must(t, err)
	must(t, client.Close())

	_, err = Dial(t.Context(), []string{host + "/photos"}, Options{Config: config.None})
	expect.Error(t, err, errors.KindInvalid, "holds a path")
}
