package admin

import (
	"context"
	"slices"
	"time"

	"dfs/internal/base/errors"
	"dfs/internal/wire/watchpb"
)

// NotifyTarget is a receiver of notifications, without its secrets.
type NotifyTarget struct {
	ID           string    `json:"id"`
	Kind         string    `json:"kind"` // mail, ntfy, webhook or heartbeat
	Destination  string    `json:"destination"`
	AfterSeconds float64   `json:"after_seconds"`
	Sent         time.Time `json:"sent,omitzero"`   // the last message; tests and heartbeats do not count
	Error        string    `json:"error,omitempty"` // of the last delivery
}

// NotifyOptions are the settings of a target.
type NotifyOptions struct {
	// After is how long a problem must last before it is reported. Zero means a minute, or no change.
	After time.Duration
	// Heartbeat makes the leader fetch the URL once in After while the cluster is healthy, and send no messages.
	Heartbeat bool
}

// AddNotifyTarget makes the nodes report problems to url. If url is a target already, a zero option keeps its value.
func (c *Client) AddNotifyTarget(ctx context.Context, url string, opt NotifyOptions) (NotifyTarget, error) {
	reply, err := ask(ctx, c.watchService(), watchpb.WatchClient.AddTarget,
		&watchpb.AddTargetRequest{Url: url, Heartbeat: opt.Heartbeat, AfterNanos: int64(opt.After)})
	return notifyTargetOf(reply), err
}

// NotifyTargets lists the targets by id.
func (c *Client) NotifyTargets(ctx context.Context) ([]NotifyTarget, error) {
	reply, err := ask(ctx, c.watchService(), watchpb.WatchClient.ListTargets, &watchpb.ListTargetsRequest{})
	list := []NotifyTarget{}
	for _, t := range reply.GetTargets() {
		list = append(list, notifyTargetOf(t))
	}
	return list, err
}

// RemoveNotifyTarget removes a target. An unknown id is KindNotExist.
func (c *Client) RemoveNotifyTarget(ctx context.Context, id string) error {
	list, err := c.NotifyTargets(ctx)
	if err != nil {
		return err
	}
	if !slices.ContainsFunc(list, func(t NotifyTarget) bool { return t.ID == id }) { // id may be a secret URL
		return errors.New(errors.KindNotExist, "no target has that id: see dfs notify ls")
	}
	_, err = ask(ctx, c.watchService(), watchpb.WatchClient.RemoveTarget, &watchpb.TargetRequest{Id: id})
	return err
}

// TestNotifyTarget has the leader send a test message. A failed delivery is KindIO.
func (c *Client) TestNotifyTarget(ctx context.Context, id string) error {
	reply, err := ask(ctx, c.watchService(), watchpb.WatchClient.TestTarget, &watchpb.TargetRequest{Id: id})
	if reply.GetError() != "" {
		return errors.New(errors.KindIO, "%s", reply.GetError())
	}
	return err
}

func (c *Client) watchService() service[watchpb.WatchClient] {
	return service[watchpb.WatchClient]{c, watchpb.NewWatchClient, changeTimeout, nil}
}

func notifyTargetOf(m *watchpb.Target) NotifyTarget {
	t := NotifyTarget{ID: m.GetId(), Kind: m.GetKind(), Destination: m.GetDestination(), Error: m.GetError(),
		AfterSeconds: time.Duration(m.GetAfterNanos()).Seconds()}
	if sent := m.GetSentUnixNanos(); sent != 0 {
		t.Sent = time.Unix(0, sent).UTC()
	}
	return t
}
