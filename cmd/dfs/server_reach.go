package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/netip"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"dfs/host/setup"
	"dfs/internal/base/hostfile"
	"dfs/internal/base/hostfile/fstab"
	"dfs/internal/base/parse"
	"dfs/internal/client/config"
	"dfs/internal/net/transport"
	"dfs/node"
)

// reachLookupWait bounds the lookups of checkReachable. A name that takes longer is not judged.
const reachLookupWait = 2 * time.Second

// checkReachable looks for addresses at which other machines cannot reach the node. It refuses the first start of a
// node whose peers are known to be on other machines. Otherwise it warns, since a cluster on one machine works.
func checkReachable(ctx context.Context, opt node.Options, log *slog.Logger) error {
	ctx, cancel := context.WithTimeout(ctx, reachLookupWait)
	defer cancel()
	advertised := cmp.Or(opt.Advertise, opt.Listen)
	listed := opt.Bootstrap[opt.ID]
	var problem error
	var certain bool // the node cannot work, wherever its peers are
	if host, port := parse.HostPort(advertised); parse.IsWildcard(host) {
		example := "THIS_MACHINE:" + port
		if listedHost, _ := parse.HostPort(listed); !parse.IsWildcard(listedHost) {
			example, certain = listed, true
		}
		certain = certain || host == ""
		problem = fmt.Errorf("%s stands for every interface, so it does not tell other machines where this node is: "+
			"give --advertise %s", advertised, example)
	} else if name, ip := loopbackName(ctx, opt.Listen); name != "" {
		_, port := parse.HostPort(opt.Listen)
		problem = fmt.Errorf("--listen %s would accept connections from this machine only, because %q resolves to %s here: "+
			"correct its line in /etc/hosts, or give --listen 0.0.0.0:%s --advertise %s", opt.Listen, name, ip, port, advertised)
	} else {
		return checkAdvertisedName(ctx, opt, log)
	}
	if isFirstStart(opt.Data) && (certain || hasRemotePeer(ctx, opt)) {
		return problem
	}
	log.Warn("other machines cannot reach this node", "because", problem)
	return nil
}

// checkAdvertisedName refuses the first start of a node that would record an unknown name as its address.
func checkAdvertisedName(ctx context.Context, opt node.Options, log *slog.Logger) error {
	if opt.Advertise == "" || opt.Advertise == opt.Listen { // listening reports that name
		return nil
	}
	_, err := transport.Resolve(ctx, parse.Host(opt.Advertise))
	if errors.Is(err, transport.ErrUnknownHost) && isFirstStart(opt.Data) {
		return fmt.Errorf("cannot advertise %s: %w", opt.Advertise, err)
	}
	if err != nil {
		log.Warn("this node cannot resolve its own --advertise address", "err", err)
	}
	return nil
}

// explainLostAddress adds the next step to the error of a member whose machine no longer has the address in --listen.
func explainLostAddress(ctx context.Context, err error, opt node.Options, configured *config.Config) error {
	if errors.Is(err, syscall.EADDRNOTAVAIL) && !isFirstStart(opt.Data) {
		if advice := setup.MoveAdvice(ctx, opt.Listen, configured); advice != "" {
			return fmt.Errorf("%w\n%s", err, advice)
		}
	}
	return err
}

// loopbackName returns addr's host and its IP address if the host is a name for loopback other than localhost.
// Debian's /etc/hosts maps a machine's own name to 127.0.1.1.
func loopbackName(ctx context.Context, addr string) (string, netip.Addr) {
	if host, _ := parse.HostPort(addr); host != "" && !parse.IsLoopback(host) {
		if ips, err := transport.Resolve(ctx, host); err == nil && transport.ListenIP(ips).IsLoopback() {
			return host, transport.ListenIP(ips)
		}
	}
	return "", netip.Addr{}
}

// hasRemotePeer reports whether --bootstrap or --join names a host that resolves to an address beyond loopback.
func hasRemotePeer(ctx context.Context, opt node.Options) bool {
	return slices.ContainsFunc(slices.AppendSeq(slices.Clone(opt.Join), maps.Values(opt.Bootstrap)), func(addr string) bool {
		host, _ := parse.HostPort(addr)
		ips, err := transport.Resolve(ctx, host)
		return err == nil && !parse.IsWildcard(host) && !transport.ListenIP(ips).IsLoopback()
	})
}

// checkDataMounted keeps a node whose disk is late from starting as a new node on the disk below. The cluster would
// then call the old node lost.
func checkDataMounted(dataDir string) error {
	if !isFirstStart(dataDir) {
		return nil
	}
	if err := fstab.CheckMounted(fstab.SystemFile, dataDir); err != nil {
		return fmt.Errorf("the data directory %s is not mounted: %w", dataDir, err)
	}
	return nil
}

func isFirstStart(dataDir string) bool { return !hostfile.Exists(filepath.Join(dataDir, "node.json")) }
