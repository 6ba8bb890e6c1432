package main

import (
	"log/slog"
	"slices"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/spf13/pflag"

	"dfs/fileserver/mounting"
	"dfs/internal/client/config"
	"dfs/node/observe/metrics"
	"dfs/node/observe/web"
)

// addHTTPFlag defines --http. A word for "off" leaves addr empty.
func addHTTPFlag(flags *pflag.FlagSet, addr *string, content string) {
	value := &parsedValue[string]{target: addr, typeName: "string", parse: func(text string) (string, error) {
		if slices.Contains([]string{"off", "no", "false", "none"}, strings.ToLower(text)) {
			return "", nil
		}
		return text, nil
	}}
	flags.Var(value, "http", "serve "+content+" on this host:port; beyond loopback only with TLS (default: off)")
}

// listenHTTP opens the port of --http. It returns nil if the address is empty.
func listenHTTP(opt web.Options) (_ *web.Server, err error) {
	if opt.Addr == "" {
		return nil, nil
	}
	if opt.Addr, err = web.CheckAddress(opt.Addr, opt.Credentials != nil); err != nil {
		return nil, usageError{err}
	}
	return web.Listen(opt)
}

// startHTTP adds the routes of the metrics to server, and starts it.
func startHTTP[R metrics.Reading](server *web.Server, read func() R, admit web.Admit, log *slog.Logger) {
	metrics.Serve(server, prometheus.NewRegistry(), read)
	server.Start(admit)
	log.Info("serving HTTP", "address", server.Addr())
}

// startMountHTTP adds a mount's routes to server, and starts it.
func startMountHTTP(server *web.Server, m *mounting.Mount, target *config.Target, log *slog.Logger) {
	visitors := &web.Visitors{Dial: target.Dial, Addrs: func() []string {
		addrs := slices.Concat(target.Addrs, target.Config.Addresses())
		slices.Sort(addrs)
		return slices.Compact(addrs)
	}}
	read := func() metrics.Mount {
		reading := metrics.Mount{Stats: m.Stats(), Connected: m.Connected()}
		if target.Credentials != nil {
			reading.CertificateExpires = target.Credentials.Material().Certificate.NotAfter
		}
		return reading
	}
	startHTTP(server, read, visitors.Admit, log)
}
