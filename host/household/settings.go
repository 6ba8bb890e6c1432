package household

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"os"
	"strconv"
	"strings"

	"dfs/internal/base/advice"
	"dfs/internal/base/errors"
	"dfs/internal/base/hostfile/durable"
	"dfs/internal/base/parse"
)

// The addresses of a new service.
const (
	DefaultSFTPListen   = ":2022"
	DefaultWebDAVListen = ":8443"
)

// settingsMark begins the settings file. The Settings follow as JSON, in the comment that it opens.
const settingsMark = "# Written by dfs share enable, which also changes it.\n# "

// unprivilegedPortMin is the lowest port that the unit, which has no capabilities, can open.
const unprivilegedPortMin = 1024

// Settings are the flags of dfs share enable.
type Settings struct {
	SFTPListen   string `json:"sftp_listen"`
	WebDAVListen string `json:"webdav_listen"`
	// CertFile and KeyFile are absolute paths. The share cannot read them, and gets a copy.
	CertFile       string         `json:"tls_cert,omitempty"`
	KeyFile        string         `json:"tls_key,omitempty"`
	NoTLS          bool           `json:"no_tls,omitempty"`
	Prefix         string         `json:"prefix,omitempty"` // unescaped, with a slash only at its beginning
	TrustedProxies []netip.Prefix `json:"trusted_proxies,omitempty"`
	LegacySSH      bool           `json:"legacy_ssh,omitempty"`
}

// ParseListen reads an address on which the service can listen.
func ParseListen(text string) (string, error) {
	host, portText, err := net.SplitHostPort(strings.TrimSpace(text))
	port, portErr := strconv.ParseUint(portText, 10, 16)
	switch {
	case strings.HasPrefix(text, "unix:"):
		return "", errors.New(errors.KindInvalid,
			"no other user could open the service's Unix socket: give an address on loopback, such as 127.0.0.1:8080")
	case err != nil || portErr != nil:
		return "", errors.New(errors.KindInvalid, "want :PORT or IP:PORT, such as :8443")
	case port < unprivilegedPortMin:
		return "", errors.New(errors.KindInvalid,
			"the service has no privileges, so it needs a port from %d up; a reverse proxy can serve port 443", unprivilegedPortMin)
	case host != "" && host != "localhost" && net.ParseIP(host) == nil:
		return "", errors.New(errors.KindInvalid, "want an IP address of this machine, or :%d for all of them", port)
	}
	return net.JoinHostPort(host, strconv.FormatUint(port, 10)), nil
}

// validate checks that the settings fit together.
func (s Settings) validate() error {
	switch {
	case s.NoTLS && !parse.IsLoopback(parse.Host(s.WebDAVListen)):
		return errors.New(errors.KindInvalid, "with --no-tls, passwords would cross the network in the clear: "+
			"give --webdav-listen 127.0.0.1:8080 for a reverse proxy, or --no-tls=false")
	case overlap(s.SFTPListen, s.WebDAVListen):
		return errors.New(errors.KindInvalid, "SFTP on %s and WebDAV on %s need different ports", s.SFTPListen, s.WebDAVListen)
	}
	return nil
}

// overlap reports whether a listener on one address keeps another from the other address.
func overlap(a, b string) bool {
	hostA, portA := parse.HostPort(a)
	hostB, portB := parse.HostPort(b)
	return portA == portB && (hostA == hostB || parse.IsWildcard(hostA) || parse.IsWildcard(hostB))
}

// checkPorts fails if the share could not listen. running are the settings of the share that serves now, or nil.
func (s Settings) checkPorts(running *Settings) error {
	for _, flag := range []struct{ name, addr string }{{"sftp-listen", s.SFTPListen}, {"webdav-listen", s.WebDAVListen}} {
		if running != nil && (overlap(flag.addr, running.SFTPListen) || overlap(flag.addr, running.WebDAVListen)) {
			continue
		}
		l, err := net.Listen("tcp", flag.addr)
		if err != nil {
			return errors.New(errors.KindOf(err), "%w; choose another address with --%s", err, flag.name)
		}
		_ = l.Close()
	}
	return nil
}

// args returns the arguments of dfs serve. None has a character that systemd would interpret.
func (s Settings) args() string {
	args := []string{"accounts", "--sftp-listen", s.SFTPListen, "--webdav-listen", s.WebDAVListen}
	if s.CertFile != "" {
		args = append(args, "--tls-cert", copiedCertificate, "--tls-key", copiedCertificate)
	}
	if s.NoTLS {
		args = append(args, "--no-tls")
	}
	if s.Prefix != "" {
		args = append(args, "--prefix", s.escapedPrefix())
	}
	for _, proxy := range s.TrustedProxies {
		args = append(args, "--trusted-proxy", proxy.String())
	}
	if s.LegacySSH {
		args = append(args, "--legacy-ssh")
	}
	return strings.Join(args, " ")
}

// escapedPrefix also escapes the characters that a URL's path may have, but a shell or systemd interprets.
func (s Settings) escapedPrefix() string {
	return strings.NewReplacer("%2F", "/", "+", "%20").Replace(url.QueryEscape(s.Prefix))
}

func (s Settings) encode() []byte {
	line, _ := json.Marshal(s) // no field can fail
	return fmt.Appendf(nil, "%s%s\nARGS=%s\n", settingsMark, line, s.args())
}

// decodeSettings returns KindForeign for the file of another share, and KindCorrupt for one that was edited.
func decodeSettings(text []byte) (*Settings, error) {
	rest, marked := bytes.CutPrefix(text, []byte(settingsMark))
	if !marked {
		return nil, errors.New(errors.KindForeign, "dfs share enable did not write %s, and nothing was changed: "+
			"give that share another name than %s, or run: %s", Service.SettingsFile(), Service,
			advice.MoveAside(Service.SettingsFile()))
	}
	line, _, _ := bytes.Cut(rest, []byte("\n"))
	s := new(Settings)
	if json.Unmarshal(line, s) != nil || !bytes.Equal(s.encode(), text) {
		return nil, errors.New(errors.KindCorrupt, "%s was edited, or a newer dfs wrote it, and nothing was changed: "+
			"give its settings as flags, after you have run: %s", Service.SettingsFile(), advice.MoveAside(Service.SettingsFile()))
	}
	return s, nil
}

// readSettings returns nil if there are none.
func readSettings() (*Settings, error) {
	text, err := os.ReadFile(Service.SettingsFile())
	switch {
	case os.IsNotExist(err):
		return nil, nil
	case err != nil:
		return nil, err
	}
	return decodeSettings(text)
}

func (s Settings) write() error { return durable.Replace(Service.SettingsFile(), s.encode(), 0o644) }
