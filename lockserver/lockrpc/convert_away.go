package lockrpc

import (
	"dfs/internal/vocab/away"
	"dfs/internal/wire/lockpb"
)

// clientAwayToWire adds p to a message that is complete otherwise.
func clientAwayToWire(p away.ClientPart, w *lockpb.ClientMessage) {
	for i, a := range w.Acquires {
		a.Optional = p.IsOptional(i)
	}
	if w.Hello == nil {
		return
	}
	w.Hello.MayBeAbsent = p.MayBeAbsent
	if p.Predecessor.Writer != 0 {
		w.Hello.Predecessor, w.Hello.PredecessorToken = p.Predecessor.Writer, p.Predecessor.Token[:]
	}
}

func clientAwayFromWire(w *lockpb.ClientMessage) away.ClientPart {
	p := away.ClientPart{MayBeAbsent: w.GetHello().GetMayBeAbsent()}
	p.Predecessor.Writer = w.GetHello().GetPredecessor()
	copy(p.Predecessor.Token[:], w.GetHello().GetPredecessorToken())
	for i, a := range w.Acquires {
		if a.GetOptional() {
			p.SetOptional(i)
		}
	}
	return p
}

// serverAwayToWire adds p to a message that is complete otherwise.
func serverAwayToWire(p away.ServerPart, w *lockpb.ServerMessage) {
	w.Declined = p.Declined
	w.Unallocated = p.Unallocated
	if w.Welcome != nil {
		w.Welcome.Lapsed = p.Lapsed
	}
}

func serverAwayFromWire(w *lockpb.ServerMessage) away.ServerPart {
	return away.ServerPart{Lapsed: w.GetWelcome().GetLapsed(), Declined: w.Declined, Unallocated: w.Unallocated}
}
