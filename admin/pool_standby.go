package admin

import (
	"context"
	"fmt"
	"path/filepath"

	"dfs/internal/base/errors"
	"dfs/internal/wire/poolpb"
	"dfs/pool"
)

// arrangeWithStandby places the standby after the other settings are in effect, because it needs an enabled pool.
// Enabling cannot be undone, so the leader first gets a dry run of the placement.
func (c *Client) arrangeWithStandby(ctx context.Context, l PoolLayout, spread pool.Spread) (f PoolForecast, err error) {
	place, err := c.resolveStandby(ctx, spread.Standby)
	if err != nil {
		return f, err
	}
	request := &poolpb.PlaceStandbyRequest{Place: place, FastCommits: spread.FastCommits, DryRun: true}
	notes, err := changePool(ctx, c, poolpb.PoolAdminClient.PlaceStandby, request)
	if awaitsEnabling := l.Enable && errors.Is(err, errors.KindNotSupported); err != nil && !awaitsEnabling {
		return f, err
	}
	spread.Standby, spread.FastCommits = "", nil
	setsMore := l != PoolLayout{DryRun: l.DryRun} || spread != pool.Spread{}
	if setsMore {
		if f, err = c.arrange(ctx, l, spread); err != nil {
			return f, err
		}
	}
	if !l.DryRun {
		request.DryRun = false
		notes, err = changePool(ctx, c, poolpb.PoolAdminClient.PlaceStandby, request)
	}
	f.Notes = append(f.Notes, notes...)
	if setsMore {
		err = unfinished(err, "the other settings are in effect", standbyCommand(request))
	}
	return f, err
}

func standbyCommand(request *poolpb.PlaceStandbyRequest) string {
	command := "dfs pool set"
	if request.Place != "" {
		command += " --standby " + request.Place
	}
	if request.FastCommits != nil {
		command += fmt.Sprintf(" --fast-commits=%t", request.GetFastCommits())
	}
	return command
}

// resolveStandby returns "", "auto", "off", or the id of the disk that name stands for. Unlike in DrainDisk, a path needs
// no node, because only the lone voter's disks can take the standby.
func (c *Client) resolveStandby(ctx context.Context, name string) (string, error) {
	if name == "" || name == pool.StandbyAuto || name == pool.StandbyOff {
		return name, nil
	}
	status, err := c.settledPool(ctx)
	if err != nil {
		return "", err
	}
	names := []string{name}
	if dir, err := filepath.Abs(name); err == nil { // an id needs no working directory
		for _, n := range status.Nodes {
			if !n.Storage {
				names = append(names, n.ID+":"+dir)
			}
		}
	}
	for _, name := range names {
		if disk, err := findDisk(status, name); !errors.Is(err, errors.KindNotExist) {
			return disk.ID, err
		}
	}
	return "", refused(errors.KindNotExist, fmt.Sprintf("there is no pool disk %.200q for the standby", name),
		"give auto, off, or a path or an id from dfs disk ls")
}
