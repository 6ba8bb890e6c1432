package verdict

import (
	"fmt"
	"strings"
)

// name is the node in a sentence. If every member is locked or silent, only their addresses are known.
func (n Node) name() string {
	if n.ID == "" {
		return "the node at " + n.Address
	}
	return "node " + n.ID
}

// unlockRemedy is the next step for a locked member that other members can help.
func (n Node) unlockRemedy() string {
	return "the other members unlock it within seconds; if this lasts, run dfs unlock on " + n.name() + ", and read its log"
}

// whyLocked is whyDown for a cluster whose locked members keep it from a majority. The mode may be unknown, but
// dfs unlock helps in both.
func whyLocked(members Nodes) (cause, next string) {
	locked, silent := members.In(StateLocked), members.In(StateSilent)
	running := len(locked) + len(members.Replying())
	unlock := "run dfs unlock on " + locked[0].name()
	switch {
	case running == 1 && len(silent) > 0:
		next = "start another member, or " + unlock
	case running == 1:
		next = unlock
	case running < members.Majority():
		next = "start " + silent.Names() + "; if a member stays locked, run dfs unlock there"
	default:
		next = "unless the members unlock each other within seconds, " + unlock + "; the others follow"
	}
	var causes []string
	for _, n := range locked {
		causes = append(causes, n.Trouble())
	}
	return fmt.Sprintf("no leader: %d of %d nodes answer; %s", running, len(members), strings.Join(causes, "; ")), next
}
