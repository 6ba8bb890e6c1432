package lockrpc

import (
	"time"

	"dfs/internal/vocab/lockstate"
	"dfs/internal/wire/lockpb"
)

func reportToWire(r *lockstate.Report) *lockpb.Report {
	if r == nil {
		return nil
	}
	w := &lockpb.Report{Transferring: r.Transferring, Wants: each(r.Wants, func(w lockstate.Want) *lockpb.Want {
		return &lockpb.Want{Id: w.Lock, Dir: w.Entry.Dir, Name: []byte(w.Entry.Name)}
	})}
	if u := r.Usage; u != nil {
		w.Usage = &lockpb.Usage{DirtyBytes: u.DirtyBytes, UptimeMilli: ttlMilli(u.Uptime), UnrescuedFiles: u.UnrescuedFiles}
		w.Usage.Refused = each(u.Refused, func(p lockstate.RefusedProgram) *lockpb.RefusedProgram {
			return &lockpb.RefusedProgram{Name: []byte(p.Name), Pid: p.PID, Cause: string(p.Cause)}
		})
		if c := u.Counters; c != nil {
			w.Usage.Counters = &lockpb.Counters{ReadBytes: c.ReadBytes, WrittenBytes: c.WrittenBytes,
				LatencyCounts: c.Latency.Counts[:], LatencySumNanos: int64(c.Latency.Sum)}
		}
	}
	return w
}

func reportFromWire(w *lockpb.Report) *lockstate.Report {
	if w == nil {
		return nil
	}
	r := &lockstate.Report{Wants: each(w.GetWants(), func(w *lockpb.Want) lockstate.Want {
		return lockstate.Want{Lock: w.GetId(), Entry: lockstate.Entry{Dir: w.GetDir(), Name: string(w.GetName())}}
	})}
	r.Transferring = w.GetTransferring()
	if u := w.GetUsage(); u != nil {
		r.Usage = &lockstate.Usage{DirtyBytes: u.GetDirtyBytes(), Uptime: duration(u.GetUptimeMilli()),
			UnrescuedFiles: u.GetUnrescuedFiles()}
		r.Usage.Refused = each(u.GetRefused(), func(p *lockpb.RefusedProgram) lockstate.RefusedProgram {
			return lockstate.RefusedProgram{Name: string(p.GetName()), PID: p.GetPid(), Cause: lockstate.RefusalCause(p.GetCause())}
		})
		if c := u.GetCounters(); c != nil {
			r.Usage.Counters = &lockstate.Counters{ReadBytes: c.GetReadBytes(), WrittenBytes: c.GetWrittenBytes()}
			r.Usage.Counters.Latency.Sum = time.Duration(c.GetLatencySumNanos())
			copy(r.Usage.Counters.Latency.Counts[:], c.GetLatencyCounts())
		}
	}
	return r
}

func blockerToWire(b lockstate.Blocker) *lockpb.Blocker {
	return &lockpb.Blocker{Id: b.Lock, Session: b.ID, Name: []byte(b.Name), State: string(b.State), LeaseLeftMilli: ttlMilli(b.LeaseLeft)}
}

func blockerFromWire(w *lockpb.Blocker) lockstate.Blocker {
	return lockstate.Blocker{Lock: w.GetId(), ID: w.GetSession(), Name: string(w.GetName()),
		State: lockstate.State(w.GetState()), LeaseLeft: duration(w.GetLeaseLeftMilli())}
}
