package main

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"net"
	"os/exec"
	"path/filepath"
	"strings"
)

// household is a TLS cluster with accounts, and the share that serves them.
type household struct {
	*shareFarm
	password     string // of every account
	sftp, webdav string // the share's addresses
	pid          int
}

func accountName(i int) string { return fmt.Sprint("user", i) }

// start makes the accounts from user0 on, which also accept the key sshKey.
func (h *household) start(accounts int) error {
	h.password = rand.Text()
	if err := h.startWarm(h.startTLSNodes, h.configOf("desk")); err != nil {
		return err
	}
	if err := h.makeSSHKey(); err != nil {
		return err
	}
	for i := range accounts {
		if err := h.addAccount(i, "--quota", "200G", "--key", h.sshKey()+".pub"); err != nil {
			return err
		}
	}
	if err := h.logIn("share", "--role", "share"); err != nil {
		return err
	}
	return h.startShare()
}

func (h *household) addAccount(i int, flags ...string) error {
	args := []string{"user", "add", accountName(i), "--password-stdin", "--config", h.configOf("n0")}
	add := exec.Command(h.c.dfs, append(args, flags...)...)
	add.Stdin = strings.NewReader(h.password)
	if out, err := add.CombinedOutput(); err != nil {
		return fmt.Errorf("dfs user add: %w\n%s", err, out)
	}
	return nil
}

// logIn makes the named configuration from a token with these flags.
func (h *household) logIn(name string, flags ...string) error {
	token, err := h.command("n0", append([]string{"token", "create"}, flags...)...)
	if err == nil {
		_, err = h.command(name, "login", string(token))
	}
	return err
}

func (h *household) startShare() (err error) {
	l, err := net.Listen("tcp", h.host+":0")
	if err != nil {
		return err
	}
	h.webdav = l.Addr().String()
	if err := l.Close(); err != nil {
		return err
	}
	// The port of SFTP opens last.
	h.sftp, h.pid, err = h.listen("accounts", h.c.dfs, "serve", "accounts", "--sftp-listen", "ADDRESS",
		"--webdav-listen", h.webdav, "--state", h.configOf("share"), "--config", h.configOf("share"))
	if err != nil {
		return err
	}
	return h.davOf(0).route("", 0).list() // the share has made its keys once it replies
}

func (h *household) davOf(i int) davClient {
	return newDAVClient("https://"+h.webdav+"/"+accountName(i), accountName(i), h.password)
}

func (h *household) sftpOf(i int) route {
	return h.sftpRoute("SFTP", h.pid, accountName(i)+"@"+h.sftp, "/"+accountName(i))
}

// home returns the path of an account's home in the mount.
func (h *household) home(i int) string { return filepath.Join(h.mounts[0].dir, "home", accountName(i)) }

// benchAccounts compares the transfers of an account with those of a share with one identity, and opens a large folder.
func benchAccounts(c config) (r []result, err error) {
	h := &household{shareFarm: newShareFarm(c, "accounts")}
	defer func() { err = cmp.Or(err, h.close()) }()
	if err := h.start(1); err != nil {
		return nil, err
	}
	pairs, err := h.startPairs()
	if err != nil {
		return nil, err
	}
	for _, pair := range pairs {
		rows, err := h.comparePair(pair)
		if err != nil {
			return r, fmt.Errorf("%s: %w", pair.account.name, err)
		}
		r = append(r, rows...)
	}
	folder, err := h.openLargeFolder()
	if err != nil {
		return r, err
	}
	return append(r, folder), nil
}
