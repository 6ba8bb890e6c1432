package davd

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"syscall"
	"testing"
	"time"

	"dfs/fs/layout"
	"dfs/posixclient"
	"dfs/tests/support/accounttest"
	"dfs/tests/support/permtest"
)

// rawUpload is a PUT whose body the test sends itself.
type rawUpload struct {
	net.Conn
	replies *bufio.Reader
}

// announce begins an upload that waits for the share's consent.
func (v visitor) announce(name, headers string) rawUpload {
	v.Helper()
	return v.begin(name, "Expect: 100-continue\r\n"+headers)
}

func (v visitor) begin(name, headers string) rawUpload {
	v.Helper()
	server := httptest.NewServer(v.share)
	v.Cleanup(server.Close)
	conn, err := new(net.Dialer).DialContext(v.Context(), "tcp", server.Listener.Addr().String())
	must(v.T, err)
	v.Cleanup(func() { _ = conn.Close() })
	login := http.Request{Header: http.Header{}}
	login.SetBasicAuth(v.Account, accounttest.Password)
	_, err = fmt.Fprintf(conn, "PUT %s HTTP/1.1\r\nHost: share\r\nAuthorization: %s\r\n%s\r\n\r\n",
		name, login.Header.Get("Authorization"), headers)
	must(v.T, err)
	return rawUpload{conn, bufio.NewReader(conn)}
}

func (u rawUpload) want(t *testing.T, status int) {
	t.Helper()
	reply, err := http.ReadResponse(u.replies, nil)
	must(t, err)
	must(t, reply.Body.Close())
	if reply.StatusCode != status {
		t.Errorf("the upload gets %s, want %d", reply.Status, status)
	}
}

func length(bytes int) string { return fmt.Sprint("Content-Length: ", bytes) }

const quotaBytes = 16 << 20

func (h *household) testAnnouncedUploads(t *testing.T) {
	h.Add(t, "emil")
	emil := h.visit(t, "emil")
	emil.send(http.StatusCreated, "PUT /emil/file", "old")
	const finder = "Transfer-Encoding: chunked\r\nX-Expected-Entity-Length: 300000000"
	emil.announce("/emil/file", length(quotaBytes+1)).want(t, http.StatusInsufficientStorage)
	emil.announce("/emil/file", finder).want(t, http.StatusInsufficientStorage)
	emil.announce("/emil/file", length(1<<62)).want(t, http.StatusRequestEntityTooLarge)
	emil.announce("/shared/film", length(1<<40)).want(t, http.StatusInsufficientStorage)
	emil.wantContent("/emil/file", "old")

	usage, err := emil.Files.StatFSAt("/emil")
	must(t, err)
	allTheRoom := strings.Repeat("x", int(usage.Available)-4096) // the file itself counts as one block
	emil.send(http.StatusCreated, "PUT /emil/large", allTheRoom)
	emil.send(http.StatusNoContent, "DELETE /emil/large", "")
	emil.send(http.StatusCreated, "PUT /emil/large", allTheRoom)
}

// Browsers and many libraries send a whole body before they read the reply. It is larger than the sockets' buffers here.
func (h *household) testRefusalOfABlindUpload(t *testing.T) {
	h.Add(t, "greta")
	const size = 4 * quotaBytes
	blind := h.visit(t, "greta").begin("/greta/film", "Connection: close\r\n"+length(size))
	_, err := blind.Write(make([]byte, size))
	must(t, err)
	blind.want(t, http.StatusInsufficientStorage)
}

// The second upload fits only if the first has given up its space.
func (h *household) testStalledUpload(t *testing.T) {
	h.Add(t, "fritz")
	fritz := h.visit(t, "fritz")
	const size = quotaBytes * 5 / 8
	stalled := fritz.announce("/fritz/film", length(size))
	stalled.want(t, http.StatusContinue)
	_, err := stalled.Write(make([]byte, size-1))
	must(t, err)
	for usage := (posixclient.Usage{}); usage.Total-usage.Free < size; time.Sleep(stallPoll) { // until the sockets are empty
		usage, err = fritz.Files.StatFSAt("/fritz")
		must(t, err)
	}
	second := strings.Repeat("x", size)
	fritz.send(http.StatusCreated, "PUT /fritz/film", second)
	_, _ = io.WriteString(stalled, ".") // the link is back; the share may have closed the connection
	stalled.want(t, http.StatusConflict)
	if stored, err := fritz.Files.ReadFile("/fritz/film"); string(stored) != second {
		t.Errorf("the file is not the second upload: %v", err)
	}
}

func (h *household) testAReplacedFileInheritsNoACL(t *testing.T) {
	h.Add(t, "ulla")
	ulla := h.visit(t, "ulla")
	ulla.send(http.StatusCreated, "PUT /ulla/file", "old")
	must(t, ulla.Files.Setxattr("/ulla", layout.XattrACLDefault, permtest.ACLFor(1234), 0))
	ulla.send(http.StatusCreated, "PUT /ulla/file", "new")
	if _, err := ulla.Files.Getxattr("/ulla/file", layout.XattrACLAccess); !errors.Is(err, syscall.ENODATA) {
		t.Errorf("reading the ACL: %v, want ENODATA", err)
	}
}
