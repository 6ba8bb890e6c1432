package shutdown

import (
	"context"
	"encoding/json"
	"sync"
	"time"

	"google.golang.org/grpc"

	"dfs/blockstore/raftstore"
	"dfs/internal/net/cluster"
	"dfs/internal/vocab/lockstate"
	"dfs/internal/wire/blockpb"
	"dfs/internal/wire/sessionpb"
)

// replyWait is the time after which a silent member counts as switched off.
const replyWait = 3 * time.Second

// AwaitMounts returns when the node may stop, which is at once unless the machine shuts down. opt.Log must be set.
func (m *Machine) AwaitMounts(ctx context.Context, members []cluster.Member, opt cluster.Options) {
	if m.Stage() == None || len(members) == 0 {
		return
	}
	m.waiting.Store(true)
	// The node's own connection to a member that has just restarted may still be waiting for its next dial.
	nodes, err := cluster.Dial(cluster.Addresses(members), opt)
	if err != nil {
		opt.Log.Warn("stopping without a wait for the mounts", "because", err)
		return
	}
	defer nodes.Close()
	await(ctx, func() survey { return askAll(ctx, nodes, members) }, opt.Log)
}

func askAll(ctx context.Context, nodes *cluster.Cluster, members []cluster.Member) survey {
	ctx, cancel := context.WithTimeout(ctx, replyWait)
	defer cancel()
	s := make(survey, len(members))
	var asks sync.WaitGroup
	for i, member := range members {
		asks.Go(func() {
			if conn, err := nodes.Conn(member.Address); err == nil {
				s[i] = askMember(ctx, conn)
			}
			s[i].voter = member.Voter
		})
	}
	asks.Wait()
	return s
}

func askMember(ctx context.Context, conn grpc.ClientConnInterface) report {
	status, ok := decode[raftstore.Status](blockpb.NewAdminClient(conn).Status(ctx, &blockpb.StatusRequest{}))
	if !ok {
		return report{}
	}
	// Only the leader lists sessions. The first page, of 500, is enough to find a mount.
	full, leads := decode[[]lockstate.Session](sessionpb.NewSessionsClient(conn).List(ctx, &sessionpb.ListRequest{}))
	thin, _ := decode[[]lockstate.ThinClient](sessionpb.NewThinClientsClient(conn).List(ctx, &sessionpb.ThinClientsRequest{}))
	return report{replied: true, ready: status.Ready, stage: Stage(status.Shutdown), leads: leads, mounts: liveMounts(full, thin)}
}

func decode[T any](reply interface{ GetJson() []byte }, err error) (value T, ok bool) {
	ok = err == nil && json.Unmarshal(reply.GetJson(), &value) == nil
	return value, ok
}

// liveMounts names the mounts that can still write. It leaves out the nodes' own sessions, shares and commands.
func liveMounts(sessions []lockstate.Session, thin []lockstate.ThinClient) (names []string) {
	for _, client := range thin {
		sessions = append(sessions, lockstate.Session{Name: client.Name, State: lockstate.Active})
	}
	for _, s := range sessions {
		s.ParseName()
		if s.MountPoint != "" && s.State != lockstate.Absent && s.State != lockstate.Ending {
			names = append(names, s.Name)
		}
	}
	return names
}
