package wizard

import (
	"cmp"
	"context"

	"dfs/admin"
	"dfs/internal/base/errors"
	"dfs/internal/base/escape"
	"dfs/internal/base/parse"
	"dfs/pool"
	"dfs/pool/report"
)

// This file has the choice to spread a pool that lies on one box across all boxes.

// spreadFullPercent is how full a pool may be after a spread that setup proposes.
const spreadFullPercent = 70

// spreadForecast describes the pool after a spread.
type spreadForecast struct {
	admin.PoolForecast
	sizeBefore uint64
}

// forecastSpread returns nil if the pool cannot be spread, as when its data would not fit.
func forecastSpread(ctx context.Context, client *admin.Client, p *admin.Pool) (*spreadForecast, error) {
	if len(report.WaitingNodes(p)) == 0 {
		return nil, nil
	}
	dryRun := admin.PoolLayout{DryRun: true}
	before, beforeErr := client.SetPoolLayout(ctx, dryRun)
	after, afterErr := client.SetPoolLayoutAcross(ctx, dryRun, pool.Spread{Across: pool.AcrossBoxes})
	err := cmp.Or(beforeErr, afterErr)
	switch errors.KindOf(err) {
	case errors.KindNoSpace, errors.KindInvalid, errors.KindBusy:
		return nil, nil
	}
	return &spreadForecast{PoolForecast: after, sizeBefore: before.SizeBytes}, err
}

// isCheap reports whether the pool keeps half its size, and has room to grow afterwards.
func (f *spreadForecast) isCheap() bool {
	return 2*f.SizeBytes >= f.sizeBefore && 100*f.UsedBytes < spreadFullPercent*f.SizeBytes
}

// hasHome reports whether the pool lies on one box of several.
func (w *wizard) hasHome() bool { return w.hasPool() && w.cluster.pool.Home != "" && !w.isLoneBox() }

// chooseSpread spreads unasked only when this box or its disks join. Otherwise the owner may have chosen one box.
func (w *wizard) chooseSpread(ctx context.Context) error {
	if w.Spread != nil || !w.hasHome() || w.cluster.spread == nil || len(w.newDisks()) > 0 {
		return nil
	}
	if !w.asks() {
		isJoining := w.Token != nil || w.hasAddedDisks
		w.Spread = new(isJoining && w.cluster.spread.isCheap())
		return nil
	}
	w.dialog.Say(w.spreadText())
	proposal := "no"
	if w.cluster.spread.isCheap() {
		proposal = "yes"
	}
	spreads, err := w.dialog.Confirm(ctx, "Spread the data across the boxes?", proposal)
	w.Spread = &spreads
	return err
}

// spreadText says what the loss of the pool's box would cost, and what a spread would.
func (w *wizard) spreadText() string {
	text := escape.Sprintf("The large files are all on %s, and are lost with that box. ", w.cluster.pool.Home)
	f := w.cluster.spread
	if f == nil {
		return text + "The other boxes have too little working disk to protect them. Add disks there, and run dfs setup again."
	}
	return text + escape.Sprintf("Spread across the boxes, they survive the loss of any one. The pool then holds %s instead "+
		"of %s, and %s are in use.", parse.SizeText(f.SizeBytes), parse.SizeText(f.sizeBefore), parse.SizeText(f.UsedBytes))
}

// spreadChore is for a pool that stays on one box of several.
func (w *wizard) spreadChore() string {
	if w.cluster.spread == nil {
		return w.spreadText()
	}
	return w.spreadText() + " To spread them, run:\n  dfs pool set --across boxes"
}
