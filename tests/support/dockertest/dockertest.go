// Package dockertest stands in for Docker's daemon.
package dockertest

import (
	"io"
	"net"
	"net/http"
	"os"
	"testing"

	"dfs/tests/support/expect"
)

// Serve returns the path of a socket that gives these replies, by the request's URI. Any other request hangs.
func Serve(t *testing.T, replies map[string]string) string {
	dir, err := os.MkdirTemp("", "docker") // t.TempDir may be too long for a socket
	expect.NoError(t, err)
	listener, err := net.Listen("unix", dir+"/sock")
	expect.NoError(t, err)
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		reply, isKnown := replies[r.RequestURI]
		if !isKnown {
			<-r.Context().Done()
		}
		_, _ = io.WriteString(w, reply) // the client reports a cut reply
	})}
	go func() { _ = server.Serve(listener) }() // until Close
	t.Cleanup(func() {
		expect.NoError(t, server.Close())
		expect.NoError(t, os.RemoveAll(dir))
	})
	return dir + "/sock"
}

// With returns the socket of a daemon that has these replies to docker info and docker ps --all.
func With(t *testing.T, info, containers string) string {
	return Serve(t, map[string]string{"/info": info, "/containers/json?all=1": containers})
}
