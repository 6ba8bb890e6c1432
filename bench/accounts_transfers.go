package main

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"dfs/internal/auth/account"
)

const (
	accountRatioMin   = 0.95
	accountLargeBytes = 128 << 20
	accountSmallFiles = 200
	accountSmallBytes = 4 << 10
	// accountTurns multiplies the rounds, because the bound is closer to 1 than the noise of one round.
	accountTurns = 8
)

// sharePair has two ways into the same home: as its account, and through a share with one identity.
type sharePair struct{ account, identity treeRoute }

// treeRoute is a route that also moves a folder of files.
type treeRoute struct {
	route
	upTree, downTree func(local, name string) error
}

// sftpTree needs no more, because sftp copies recursively.
func sftpTree(r route) treeRoute { return treeRoute{route: r, upTree: r.up, downTree: r.down} }

// davTree moves one file after another, over one connection.
func davTree(d davClient) treeRoute {
	r := d.route("WebDAV", 0)
	each := func(move func(local, name string) error, local, name string) error {
		for i := range accountSmallFiles {
			if err := move(filepath.Join(local, fmt.Sprint(i)), fmt.Sprint(name, "/", i)); err != nil {
				return err
			}
		}
		return nil
	}
	up := func(local, name string) error {
		return cmp.Or(d.send("MKCOL", name, nil, 0, io.Discard), each(r.up, local, name))
	}
	down := func(local, name string) error { return cmp.Or(os.Mkdir(local, 0o755), each(r.down, local, name)) }
	return treeRoute{route: r, upTree: up, downTree: down}
}

// startPairs gives the shares with one identity the account's uid, root and certificate for HTTPS.
func (h *household) startPairs() ([]sharePair, error) {
	if err := h.logIn("one", "--role", "client", "--uid", fmt.Sprint(account.FirstUID), "--subtree", account.Root); err != nil {
		return nil, err
	}
	user := accountName(0)
	users, err := h.writeHtpasswd(user, h.password)
	if err != nil {
		return nil, err
	}
	serve := func(protocol string, flags ...string) (addr string, err error) {
		args := []string{"serve", protocol, "--listen", "ADDRESS", "--config", h.configOf("one")}
		addr, _, err = h.listen(protocol, h.c.dfs, append(args, flags...)...)
		return addr, err
	}
	sftp, err := serve("sftp", "--authorized-keys", h.sshKey()+".pub",
		"--host-key", filepath.Join(h.configOf("share"), "sftp_host_key"))
	if err != nil {
		return nil, err
	}
	certificate := filepath.Join(h.configOf("share"), "webdav_certificate.pem")
	webdav, err := serve("webdav", "--htpasswd", users, "--tls-cert", certificate, "--tls-key", certificate)
	return []sharePair{
		{account: sftpTree(h.sftpOf(0)), identity: sftpTree(h.sftpRoute("SFTP", 0, sftp, "/"+user))},
		{account: davTree(h.davOf(0)), identity: davTree(newDAVClient("https://"+webdav+"/"+user, user, h.password))},
	}, err
}

func (h *household) smallFiles() (dir string, _ error) {
	dir = filepath.Join(h.dir, "small")
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return "", err
	}
	content := make([]byte, accountSmallBytes)
	for i := range accountSmallFiles {
		_, _ = rand.Read(content) // it does not fail
		if err := os.WriteFile(filepath.Join(dir, fmt.Sprint(i)), content, 0o644); err != nil {
			return "", err
		}
	}
	return dir, nil
}

// transferLoad is something to move up and down.
type transferLoad struct {
	name, unit string
	source     string
	amount     float64 // a rate is this for each second
	isTree     bool
}

func (h *household) comparePair(pair sharePair) (r []result, _ error) {
	bytes := accountLargeBytes / h.c.shrink
	large, err := h.source(bytes)
	if err != nil {
		return nil, err
	}
	small, err := h.smallFiles()
	if err != nil {
		return nil, err
	}
	for _, load := range []transferLoad{
		{name: fmt.Sprintf("%d MiB", bytes>>20), unit: "MB/s", source: large, amount: float64(bytes) / 1e6},
		{name: fmt.Sprintf("%d files of 4 KiB", accountSmallFiles), unit: "files/s", source: small,
			amount: accountSmallFiles, isTree: true},
	} {
		rows, err := h.compareLoad(pair, load)
		if err != nil {
			return r, err
		}
		r = append(r, rows...)
	}
	return r, nil
}

// compareLoad lets the two routes take turns at going first. The ratio is the median of the rounds' ratios.
func (h *household) compareLoad(pair sharePair, load transferLoad) (r []result, _ error) {
	routes := [2]treeRoute{pair.account, pair.identity}
	var rates [2][2][]float64 // by route and direction
	for round := range accountTurns * h.c.rounds {
		for _, i := range []int{round % 2, 1 - round%2} {
			got, err := h.moveBothWays(routes[i], load)
			if err != nil {
				return nil, err
			}
			rates[i][0] = append(rates[i][0], got[0])
			rates[i][1] = append(rates[i][1], got[1])
		}
	}
	for i, direction := range []string{"up", "down"} {
		ours, theirs := rates[0][i], rates[1][i]
		ratios := make([]float64, len(ours))
		for round := range ratios {
			ratios[round] = ours[round] / theirs[round]
		}
		r = append(r, result{
			name: fmt.Sprintf("%s with an account: %s %s", pair.account.name, load.name, direction),
			value: fmt.Sprintf("%.0f %s = %.2f x (%.2f to %.2f)",
				median(ours), load.unit, median(ratios), slices.Min(ratios), slices.Max(ratios)),
			against: fmt.Sprintf("one identity: %.0f %s", median(theirs), load.unit),
			bound:   fmt.Sprintf("at least %.2f x", accountRatioMin), met: median(ratios) >= accountRatioMin,
		})
	}
	return r, nil
}

// moveBothWays returns the rates up and down.
func (h *household) moveBothWays(way treeRoute, load transferLoad) (rates [2]float64, _ error) {
	up, down := way.up, way.down
	if load.isTree {
		up, down = way.upTree, way.downTree
	}
	const name = "moved"
	back := filepath.Join(h.dir, "back")
	for i, move := range []func() error{
		func() error { return up(load.source, name) },
		func() error { return down(back, name) },
	} {
		start := time.Now()
		if err := move(); err != nil {
			return rates, err
		}
		rates[i] = load.amount / time.Since(start).Seconds()
	}
	// A removal through the mount would take the home's locks from the node.
	return rates, cmp.Or(execute("diff", "-rq", load.source, back), os.RemoveAll(back),
		h.davOf(0).send("DELETE", name, nil, 0, io.Discard))
}
