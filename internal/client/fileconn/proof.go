package fileconn

import (
	"bytes"
	"context"
	"slices"
	"sync"
	"syscall"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"

	"dfs/internal/base/errors"
	"dfs/internal/wire/filepb"
)

const (
	// proofKey is the metadata that carries a filepb.Proof.
	proofKey = "dfs-proof-bin"
	// namesMax bounds each of the two generations of remembered names.
	namesMax = 1 << 15
)

// fileID identifies a file in the live file system or in a snapshot.
type fileID struct{ view, ino uint64 }

type fileName struct {
	dir  uint64
	name string
}

// proofs holds what a confined client needs to name a file: the name under which it saw the file last, and the tickets
// of the file's opens. If a name is forgotten or out of date, the call fails with KindStale. The kernel and posixclient
// then look the path up again.
type proofs struct {
	mu           sync.Mutex
	names, older map[fileID]fileName // a full generation replaces the older one
	tickets      map[fileID]map[*Open][]byte
}

func (o *Open) id() fileID { return fileID{o.caller.GetView(), o.ino} }

func (p *proofs) addName(file fileID, name fileName) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.names == nil || len(p.names) >= namesMax {
		p.names, p.older = map[fileID]fileName{}, p.names
	}
	p.names[file] = name
}

func (p *proofs) addTicket(o *Open, ticket []byte) {
	if len(ticket) == 0 {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.tickets == nil {
		p.tickets = map[fileID]map[*Open][]byte{}
	}
	if p.tickets[o.id()] == nil {
		p.tickets[o.id()] = map[*Open][]byte{}
	}
	p.tickets[o.id()][o] = ticket
}

func (p *proofs) removeTicket(o *Open) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.tickets[o.id()], o)
	if len(p.tickets[o.id()]) == 0 {
		delete(p.tickets, o.id())
	}
}

// of returns the proof for a file. The proof is empty for a directory.
func (p *proofs) of(file fileID) *filepb.Proof {
	p.mu.Lock()
	defer p.mu.Unlock()
	at, ok := p.names[file]
	if !ok {
		at = p.older[file]
	}
	proof := &filepb.Proof{Dir: at.dir, Name: []byte(at.name)}
	for _, ticket := range p.tickets[file] { // opens with the same access mode have the same ticket
		if !slices.ContainsFunc(proof.Tickets, func(other []byte) bool { return bytes.Equal(other, ticket) }) {
			proof.Tickets = append(proof.Tickets, ticket)
		}
	}
	return proof
}

// The shapes of the messages that proofs depend on.
type (
	inodeRequest interface {
		GetCaller() *filepb.Caller
		GetIno() uint64
	}
	nameRequest interface {
		GetCaller() *filepb.Caller
		GetDir() uint64
		GetName() []byte
	}
	entryReply interface{ GetAttr() *filepb.Attr }
)

// provingConn adds a proof to each request that names an inode, and learns names from the replies.
type provingConn struct {
	grpc.ClientConnInterface
	proofs *proofs
}

// Invoke implements grpc.ClientConnInterface.
func (c provingConn) Invoke(ctx context.Context, method string, request, reply any, options ...grpc.CallOption) error {
	if r, ok := request.(inodeRequest); ok {
		proof, err := proto.Marshal(c.proofs.of(fileID{r.GetCaller().GetView(), r.GetIno()}))
		if err != nil {
			return errors.New(errors.KindInvalid, "encoding a proof: %w", err)
		}
		ctx = metadata.AppendToOutgoingContext(ctx, proofKey, string(proof))
	}
	if err := c.ClientConnInterface.Invoke(ctx, method, request, reply, options...); err != nil {
		return err
	}
	r, named := request.(nameRequest)
	e, found := reply.(entryReply)
	if named && found && len(r.GetName()) > 0 && e.GetAttr().GetMode()&syscall.S_IFMT != syscall.S_IFDIR {
		c.proofs.addName(fileID{r.GetCaller().GetView(), e.GetAttr().GetIno()}, fileName{r.GetDir(), string(r.GetName())})
	}
	return nil
}
