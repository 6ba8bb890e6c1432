package identity

import (
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"regexp"
	"strings"

	"github.com/hashicorp/raft"

	"dfs/blockstore"
)

// Incarnation is the random number that a data directory gets when it is created. Its text form is hexadecimal.
type Incarnation uint64

func (i Incarnation) String() string { return fmt.Sprintf("%016x", uint64(i)) }

// MarshalText writes 16 hex digits.
func (i Incarnation) MarshalText() ([]byte, error) { return []byte(i.String()), nil }

// UnmarshalText reads 16 hex digits.
func (i *Incarnation) UnmarshalText(b []byte) error {
	raw, err := hex.DecodeString(string(b))
	if err != nil || len(raw) != 8 {
		return fmt.Errorf("incarnation %q is not 16 hex digits", b)
	}
	*i = Incarnation(binary.BigEndian.Uint64(raw))
	return nil
}

// ServerID returns a member's Raft id, such as "a#0123456789abcdef".
func ServerID(node blockstore.NodeID, inc Incarnation) raft.ServerID {
	return raft.ServerID(string(node) + "#" + inc.String())
}

// ServerAddress returns a member's Raft address, such as "host:port#0123456789abcdef".
func ServerAddress(addr string, inc Incarnation) raft.ServerAddress {
	return raft.ServerAddress(addr + "#" + inc.String())
}

// Split takes a ServerID or a ServerAddress apart. It returns false if s has no valid incarnation.
func Split(s string) (string, Incarnation, bool) {
	base, text, ok := strings.Cut(s, "#")
	if !ok {
		return s, 0, false
	}
	var inc Incarnation
	return base, inc, inc.UnmarshalText([]byte(text)) == nil
}

var nodeIDForm = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]{0,62}$`)

// ValidID reports whether id can name a node.
func ValidID(id blockstore.NodeID) bool { return nodeIDForm.MatchString(string(id)) }
