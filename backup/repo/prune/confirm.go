package prune

import (
	"context"
	"fmt"
	"strings"

	"dfs/backup/repo/format"
	"dfs/internal/base/errors"
	"dfs/internal/client/backupjob"
)

// rangesMax keeps a job's Doubt within the size of an entry of the catalog.
const rangesMax = 200

// askForConfirmation ends a prune that lacks point 1 of the proof. It stores the list that it shows. So the user
// confirms at least these backups, even if the next listing omits one of them.
func (p *prune) askForConfirmation(ctx context.Context) error {
	members := p.inventory.Manifest.Members
	doubt := fmt.Sprintf("prune removes nothing until you confirm the list of backups. The manifest was missing or "+
		"unreadable, and the target's listing may omit a backup. The list has the numbers %s"+
		backupjob.NextMark+"if that is every backup, run: %s", numberRanges(members), p.repo.Command(p.confirming().words()))
	if p.lock != nil {
		if err := p.inventory.SaveManifest(ctx, p.lock); err != nil {
			return err
		}
	}
	if len(p.Forget) > 0 {
		return errors.New(errors.KindInvalid, "%s", doubt)
	}
	p.result = Result{Kept: len(members), Doubt: doubt}
	return nil
}

// confirming returns the options of the prune that confirms the list. If the target takes no write, that prune must
// make room before it can store the confirmation. It gets no retention that would reach beyond this prune's series.
func (p *prune) confirming() Options {
	o := Options{Forget: p.Forget, NoReadBack: p.NoReadBack, Leftovers: true}
	m := p.inventory.Manifest
	coversAll := p.Series == "" || len(m.Series()[p.Series]) == len(m.Members)
	if p.unwritable && coversAll {
		o.Keep = p.Keep
	}
	return o
}

// numberRanges returns a text such as "1-4, 7".
func numberRanges(members []format.Member) string {
	var ranges []string
	for i := 0; i < len(members); i++ {
		if len(ranges) == rangesMax {
			ranges = append(ranges, "and those that dfs backup ls shows after them")
			break
		}
		first := members[i].Name.Number
		last := first
		for i+1 < len(members) && members[i+1].Name.Number == last+1 {
			i++
			last++
		}
		if first == last {
			ranges = append(ranges, fmt.Sprint(first))
		} else {
			ranges = append(ranges, fmt.Sprintf("%d-%d", first, last))
		}
	}
	return strings.Join(ranges, ", ")
}
