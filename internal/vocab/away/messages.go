package away

// ClientPart is what a client's message on the lock stream says about absence, and about acquires without a grant.
type ClientPart struct {
	MayBeAbsent bool        // beside the hello
	Predecessor Predecessor // beside the hello, without its file locks
	Optional    []bool      // for the first acquires of the message; the others are not optional
}

// IsOptional reports whether the message's acquire with this index is optional.
func (p ClientPart) IsOptional(i int) bool { return i < len(p.Optional) && p.Optional[i] }

// SetOptional marks the acquire with this index, which is above all that are marked.
func (p *ClientPart) SetOptional(i int) {
	p.Optional = append(p.Optional, make([]bool, i+1-len(p.Optional))...)
	p.Optional[i] = true
}

// ServerPart is what a message of the leader says about absence, and about acquires without a grant.
type ServerPart struct {
	Lapsed      bool     // beside the welcome
	Declined    []uint64 // the locks whose optional acquires get no grant
	Unallocated []uint64 // the requested inodes that were never allocated
}
