package lost_test

import (
	"bytes"
	"context"
	"fmt"
	"os"

	"dfs/backup"
	"dfs/backup/chain"
	"dfs/internal/base/errors"
	"dfs/pool"
	"dfs/pool/slot"
	"dfs/tests/support/expect"
)

// addToChain stores a full backup. Like release 0.8, it stores zeros in place of lost slots, and marks such a backup.
func (w *world) addToChain(source backup.Cluster) {
	w.Helper()
	must(w, os.MkdirAll(w.dir, 0o700))
	stem := fmt.Sprintf("%s/%06d", w.dir, len(expect.Value(chain.List(w.dir)).Entries)+1)
	source.Pool = zerosForLost{source.Pool, stem + ".incomplete"}
	var out bytes.Buffer
	expect.Value(chain.ToStream(ctx, source, &out, "", chain.Options{Snapshot: "night", Recipients: w.recipients}))
	must(w, os.WriteFile(stem+".dfsb", out.Bytes(), 0o600))
}

// zerosForLost reads a lost slot as zeros, and then creates the file mark.
type zerosForLost struct {
	pool pool.Reader
	mark string
}

func (z zerosForLost) Get(ctx context.Context, reads []slot.Data, opt pool.GetOptions) error {
	for _, read := range reads {
		err := z.pool.Get(ctx, []slot.Data{read}, opt)
		if errors.Is(err, errors.KindCorrupt) {
			for _, block := range read.Blocks {
				clear(block)
			}
			err = os.WriteFile(z.mark, nil, 0o600)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
