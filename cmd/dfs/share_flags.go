package main

import (
	"errors"
	"path/filepath"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"dfs/host/household"
	"dfs/share/sftpd"
)

// shareFlags are the flags of dfs share enable. Only those that are given change the settings.
type shareFlags struct {
	household.Settings
	proxies []string
}

func (f *shareFlags) define(c *cobra.Command) {
	flags := c.Flags()
	flags.Var(&parsedValue[string]{&f.SFTPListen, household.ParseListen, "address", household.DefaultSFTPListen},
		"sftp-listen", "the `ADDRESS` for SFTP: :PORT or IP:PORT")
	flags.Var(&parsedValue[string]{&f.WebDAVListen, household.ParseListen, "address", household.DefaultWebDAVListen},
		"webdav-listen", "the `ADDRESS` for browsers and WebDAV: :PORT or IP:PORT")
	addLegacyFlag(c, &f.LegacySSH)
	flags.StringVar(&f.CertFile, "tls-cert", "", "the `FILE` with the certificate chain for HTTPS (default: a self-signed one)")
	flags.StringVar(&f.KeyFile, "tls-key", "", "the `FILE` with that certificate's key")
	flags.BoolVar(&f.NoTLS, "no-tls", false, "serve plain HTTP on loopback, for a reverse proxy")
	flags.StringVar(&f.Prefix, "prefix", "", "the `PATH` in the share's URL, such as /files")
	flags.StringSliceVar(&f.proxies, "trusted-proxy", nil,
		"the `ADDRESSES` or networks of reverse proxies, which must set X-Forwarded-For")
}

func (f *shareFlags) parse(c *cobra.Command) (err error) {
	web := webdavFlags{Prefix: f.Prefix, proxies: f.proxies}
	if err := web.parseProxyFlags(); err != nil {
		return err
	}
	f.Prefix = web.Prefix
	f.TrustedProxies = web.TrustedProxies
	switch {
	case (f.CertFile == "") != (f.KeyFile == ""), c.Flags().Changed("tls-key") && !c.Flags().Changed("tls-cert"):
		return errors.New("give both --tls-cert and --tls-key")
	case f.CertFile != "" && f.NoTLS:
		return errors.New("give either --tls-cert or --no-tls")
	case f.CertFile != "":
		if f.CertFile, err = filepath.Abs(f.CertFile); err == nil {
			f.KeyFile, err = filepath.Abs(f.KeyFile)
		}
	}
	if !utf8.ValidString(f.Prefix + " " + f.CertFile + " " + f.KeyFile) { // the settings are stored as JSON
		return errors.New("--prefix, --tls-cert and --tls-key must be valid UTF-8")
	}
	return err
}

func (f *shareFlags) apply(c *cobra.Command, s *household.Settings) {
	given := c.Flags().Changed
	if given("sftp-listen") {
		s.SFTPListen = f.SFTPListen
	}
	if given("webdav-listen") {
		s.WebDAVListen = f.WebDAVListen
	}
	if given("tls-cert") || f.NoTLS {
		s.CertFile, s.KeyFile = f.CertFile, f.KeyFile
	}
	if given("no-tls") || f.CertFile != "" {
		s.NoTLS = f.NoTLS
	}
	if given(sftpd.LegacyFlag) {
		s.LegacySSH = f.LegacySSH
	}
	if given("prefix") {
		s.Prefix = f.Prefix
	}
	if given("trusted-proxy") {
		s.TrustedProxies = f.TrustedProxies
	}
}
