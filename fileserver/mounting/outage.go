package mounting

import (
	"cmp"
	"context"
	stderrors "errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"dfs/internal/base/errors"
	"dfs/internal/net/cluster"
	"dfs/internal/net/transport"
	"dfs/internal/vocab/membership"
)

// surveyWait bounds the question to each node after a mount has timed out.
const surveyWait = time.Second

// explain words the error of a mount that has failed: the cause, and then the next step.
//
// A time-out has passed through several layers of retries, and its text describes those. So explain asks the nodes
// once more, and describes them instead. The error's kind stays, because it decides the exit code.
func (c Config) explain(ctx context.Context, err error) error {
	text, kind := err.Error(), errors.KindOf(err)
	switch {
	case ctx.Err() != nil:
		text = "interrupted"
	case kind == errors.KindTimeout, kind == errors.KindUnavailable:
		if unknown := cluster.CheckHosts(ctx, c.Target.Addrs); unknown != nil {
			text = unknown.Error()
		} else {
			text = fmt.Sprintf("%s (%s)", c.describeOutage(c.survey(ctx)), statusAdvice(c.Target))
		}
	}
	return errors.New(kind, "cannot mount %s: %s", c.name(), text)
}

// reply is what the survey found at one address.
type reply struct {
	address string
	info    cluster.Info
	absence absence // zero if a node has replied
}

// absence is a reason why no node replies at an address.
type absence struct {
	cause string // the addresses follow it, unless step is empty
	step  string
}

var (
	noListener  = absence{"nothing listens at", "start the node there, or correct the address"}
	unreachable = absence{"this machine cannot reach", "check the address, the network, and that the node's machine is on"}
	silent      = absence{"no reply comes from", "check the address, the firewall, and that the node's machine is on"}
	stranger    = absence{"no dfs node seems to be behind", "correct the address or its port"}
)

// survey asks the given nodes, and the members that they name. The replies are sorted by address.
func (c Config) survey(ctx context.Context) (replies []reply) {
	var dialErrors sync.Map // by address; gRPC keeps only their text
	connect := c.Target.Dial
	if connect == nil {
		connect = transport.Dial
	}
	dial := func(ctx context.Context, address string) (net.Conn, error) {
		conn, err := connect(ctx, address)
		if err != nil {
			dialErrors.Store(address, err)
		}
		return conn, err
	}
	nodes, err := cluster.Dial(c.Target.Addrs, cluster.Options{Dialer: dial})
	if err != nil {
		return nil
	}
	defer nodes.Close()
	var search cluster.Search[string, reply]
	ask := func(address string) {
		search.Ask(address, func() reply {
			info, err := askNode(ctx, nodes, address)
			stored, _ := dialErrors.Load(address)
			dialErr, _ := stored.(error)
			return reply{address, info, absenceOf(err, dialErr)}
		})
	}
	for _, address := range c.Target.Addrs {
		ask(address)
	}
	search.Drain(func(r reply) {
		replies = append(replies, r)
		for _, member := range r.info.Members {
			ask(member.Address)
		}
	})
	slices.SortFunc(replies, func(a, b reply) int { return cmp.Compare(a.address, b.address) })
	return replies
}

func askNode(ctx context.Context, nodes *cluster.Cluster, address string) (cluster.Info, error) {
	conn, err := nodes.Conn(address)
	if err != nil {
		return cluster.Info{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, surveyWait)
	defer cancel()
	return cluster.Ask(ctx, conn)
}

// absenceOf classifies the error of a question, and that of its dial.
func absenceOf(err, dialErr error) absence {
	switch {
	case err == nil:
		return absence{}
	case errors.Is(err, errors.KindTimeout):
		return silent
	case stderrors.Is(dialErr, syscall.ECONNREFUSED):
		return noListener
	case dialErr == nil:
		return stranger
	case stderrors.As(dialErr, new(*errors.Error)): // package transport has worded it
		return absence{cause: dialErr.Error()}
	}
	return unreachable
}

// describeOutage names the cause that the replies show, and the next step.
func (c Config) describeOutage(replies []reply) string {
	var newest cluster.Info
	var leader membership.Leadership
	replied := map[membership.NodeID]bool{}
	for _, r := range replies {
		if r.absence != (absence{}) {
			continue
		}
		replied[r.info.Node] = true
		if len(newest.Members) == 0 || r.info.MembersIndex > newest.MembersIndex {
			newest = r.info
		}
		if r.info.Leadership.Leader != "" && r.info.Leadership.Term >= leader.Term {
			leader = r.info.Leadership
		}
	}
	voters, missing := countVoters(newest.Members, replied)
	switch {
	case len(replied) == 0:
		return describeAbsences(replies)
	case newest.ClusterID == "":
		return "the node belongs to no cluster yet: start the other nodes of its cluster"
	case leader.Leader == "" && 2*missing >= voters && missing > 0:
		return fmt.Sprintf("the cluster has no leader, with %d of its %d voters missing; %s",
			missing, voters, describeAbsences(replies))
	case leader.Leader == "":
		return "the nodes reply, but have elected no leader: check that they reach each other"
	case !c.Thin && !replied[leader.Leader]:
		return fmt.Sprintf("a full mount needs the leader, node %s, but %s", leader.Leader, describeAbsences(replies))
	}
	return fmt.Sprintf("the cluster has a leader, but did not accept the mount within %v: try again with a longer --wait", c.Wait)
}

func countVoters(members []cluster.Member, replied map[membership.NodeID]bool) (voters, missing int) {
	for _, m := range members {
		if m.Voter {
			voters++
		}
		if m.Voter && !replied[m.Node] {
			missing++
		}
	}
	return voters, missing
}

// describeAbsences gives each cause once, with its addresses and its next step.
func describeAbsences(replies []reply) string {
	var causes []absence
	addresses := map[absence][]string{}
	for _, r := range replies {
		if r.absence != (absence{}) && addresses[r.absence] == nil {
			causes = append(causes, r.absence)
		}
		addresses[r.absence] = append(addresses[r.absence], r.address)
	}
	var parts []string
	for _, a := range causes {
		if a.step == "" {
			parts = append(parts, a.cause)
		} else {
			parts = append(parts, fmt.Sprintf("%s %s: %s", a.cause, strings.Join(addresses[a], ", "), a.step))
		}
	}
	return strings.Join(parts, "; ")
}
