package admin

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"dfs/blockstore"
	"dfs/internal/base/errors"
	"dfs/internal/base/retry"
	"dfs/internal/base/version"
	"dfs/internal/wire/upgradepb"
)

// sessionWait is how long FinishUpgrade waits for sessions that have not reached the leader. It covers the default
// lease, after which a dead mount's session ends.
const sessionWait = 15 * time.Second

// Participant is a node or a session, and what its binary supports.
type Participant struct {
	Name     string   `json:"name"`
	Version  string   `json:"version"` // "" if it does not reply
	Features []string `json:"features"`
}

// UpgradeStatus says how far an upgrade has come.
type UpgradeStatus struct {
	Active  []string `json:"active"`  // the features that the cluster uses
	Pending []string `json:"pending"` // the features that FinishUpgrade would activate
	// Blockers names the nodes and sessions that keep FinishUpgrade from doing so, for people.
	Blockers []string      `json:"blockers"`
	Nodes    []Participant `json:"nodes"`
	// Sessions lists the full mounts and the nodes' file services.
	Sessions []Participant `json:"sessions"`
	// UnlistedSessions is always 0.
	UnlistedSessions int `json:"unlisted_sessions,omitempty"`
	// ThinClients is what Client.ThinClients returns. They never block an upgrade.
	ThinClients []ThinClient `json:"thin_clients,omitempty"`
}

// UpgradeStatus reports the active features, and which features each member and session supports.
func (c *Client) UpgradeStatus(ctx context.Context) (*UpgradeStatus, error) {
	return askUpgrade(ctx, c, upgradepb.UpgradeClient.Status, &upgradepb.StatusRequest{})
}

// FinishUpgrade activates the pending features now. The leader does so by itself, but waits for absent mounts, whose
// sessions this call ends. If a member or another session lacks a feature or does not reply, FinishUpgrade changes
// nothing and fails with KindBusy.
func (c *Client) FinishUpgrade(ctx context.Context) (*UpgradeStatus, error) {
	for deadline := time.Now().Add(sessionWait); ; {
		s, err := askUpgrade(ctx, c, upgradepb.UpgradeClient.Finish, &upgradepb.FinishRequest{})
		transient := errors.Is(err, errors.KindAgain)
		if err == nil {
			if len(s.Pending) == 0 {
				return s, nil
			}
			transient = !slices.ContainsFunc(s.Nodes, isSilent) && slices.ContainsFunc(s.Sessions, isSilent)
			err = errors.New(errors.KindBusy, "cannot finish the upgrade, and nothing was changed:\n  %s\n"+
				"%sThen repeat this command.", strings.Join(s.Blockers, "\n  "), s.remedies())
		}
		if !transient || time.Now().After(deadline) || retry.Sleep(ctx, pollInterval) != nil {
			return nil, err
		}
	}
}

func isSilent(p Participant) bool { return p.Version == "" }

// remedies returns a sentence for each kind of blocker, each with a space after it.
func (s *UpgradeStatus) remedies() (text string) {
	for _, n := range s.Nodes {
		if isSilent(n) {
			text += fmt.Sprintf("Start node %s, or remove it for good with dfs node remove. ", n.Name)
		}
	}
	if slices.ContainsFunc(s.Sessions, isSilent) {
		text += "Bring back or unmount each mount that does not reply. "
	}
	isOld := func(p Participant) bool {
		return !isSilent(p) && slices.ContainsFunc(s.Pending, func(f string) bool { return !slices.Contains(p.Features, f) })
	}
	if text == "" || slices.ContainsFunc(slices.Concat(s.Nodes, s.Sessions), isOld) {
		text += "Run the new binary on every node and mount. "
	}
	return text
}

// askUpgrade sends a request to the leader's upgrade service.
func askUpgrade[In any](ctx context.Context, c *Client,
	rpc method[upgradepb.UpgradeClient, In, *upgradepb.StatusResponse], in In,
) (*UpgradeStatus, error) {
	reply, err := ask(ctx, service[upgradepb.UpgradeClient]{c, upgradepb.NewUpgradeClient, changeTimeout, nil}, rpc, in)
	if err != nil {
		return nil, err
	}
	s := upgradeStatusOf(reply)
	s.ThinClients = c.ThinClients(ctx)
	return s, nil
}

func upgradeStatusOf(reply *upgradepb.StatusResponse) *UpgradeStatus {
	active := blockstore.Features(reply.GetActive())
	pending := blockstore.Features(reply.GetSupported()) &^ active
	s := &UpgradeStatus{Active: active.Names(), Pending: pending.Names(), Blockers: []string{}}
	convert := func(format string, in []*upgradepb.Participant) []Participant {
		out := []Participant{}
		slices.SortStableFunc(in, func(a, b *upgradepb.Participant) int { return cmp.Compare(a.GetName(), b.GetName()) })
		for _, p := range in {
			features, name := blockstore.Features(p.GetFeatures()), fmt.Sprintf(format, p.GetName())
			out = append(out, Participant{Name: p.GetName(), Version: p.GetVersion(), Features: features.Names()})
			switch {
			case features.Has(pending):
			case p.GetVersion() == "":
				s.Blockers = append(s.Blockers, name+" does not reply")
			default:
				s.Blockers = append(s.Blockers, name+" runs dfs "+p.GetVersion())
			}
		}
		return out
	}
	s.Nodes = convert("node %s", reply.GetNodes())
	s.Sessions = convert("session %q", reply.GetSessions())
	return s
}

// fitsLeader refuses a node of a distant release, or one that lacks an active feature. The leader would refuse it too,
// but a replacement may have removed the old member by then.
func (n candidate) fitsLeader(s *Status) error {
	if s.Leader == nil {
		return nil
	}
	leader := version.Program{Name: "node " + string(s.Leader.Node), Version: s.Leader.Version}
	if c := version.Compare(version.Program{Name: "node " + n.id, Version: n.status.Version}, leader); c != nil {
		return refused(errors.KindTooNew, c.Cause, c.Next)
	}
	if n.status.SupportedFeatures.Has(s.Leader.ActiveFeatures) {
		return nil
	}
	return refused(errors.KindTooNew,
		fmt.Sprintf("node %s runs dfs %s, which lacks features that the cluster uses (%v)",
			n.id, n.status.Version, s.Leader.ActiveFeatures&^n.status.SupportedFeatures),
		fmt.Sprintf("restart the node with dfs %s, which the leader runs", s.Leader.Version))
}
