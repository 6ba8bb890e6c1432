package containers

import (
	"context"
	"encoding/json"
	"net"
	"net/http"
	"time"

	"dfs/host/systemd"
	"dfs/internal/base/errors"
)

// DockerSocket is where Docker's system service listens, also that of the snap.
const DockerSocket = "/run/docker.sock"

// dockerWait is how long Docker may take to reply.
const dockerWait = 5 * time.Second

// DockerState is what Docker's daemon says. The fields have the names of its API.
type DockerState struct {
	DockerRootDir      string
	LiveRestoreEnabled bool // containers keep running while the daemon restarts
	// Containers includes the stopped ones.
	Containers []struct{ Mounts []struct{ Source string } } `json:"-"`
}

// AskDocker fails unless the daemon's unit is active, because a connection to the socket would start it.
func AskDocker(ctx context.Context, unit, socket string) (state DockerState, err error) {
	ctx, cancel := context.WithTimeout(ctx, dockerWait)
	defer cancel()
	if !systemd.IsActive(ctx, unit) {
		return state, errors.New(errors.KindUnavailable, "%s does not run", unit)
	}
	if err = getJSON(ctx, socket, "/info", &state); err == nil {
		err = getJSON(ctx, socket, "/containers/json?all=1", &state.Containers)
	}
	return state, err
}

func getJSON(ctx context.Context, socket, path string, reply any) error {
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", socket)
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://localhost"+path, nil)
	if err != nil {
		return err
	}
	response, err := (&http.Transport{DialContext: dial, DisableKeepAlives: true}).RoundTrip(request)
	if err != nil {
		return err
	}
	defer func() { _ = response.Body.Close() }() // it was only read
	if response.StatusCode != http.StatusOK {
		return errors.New(errors.KindIO, "Docker replies %s", response.Status)
	}
	return json.NewDecoder(response.Body).Decode(reply)
}
