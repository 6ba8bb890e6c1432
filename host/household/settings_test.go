package household

import (
	"net/netip"
	"reflect"
	"testing"
)

// Another format would make Enable take the files of earlier versions for edited ones.
func TestSettingsKeepTheirFormat(t *testing.T) {
	const head = "# Written by dfs share enable, which also changes it.\n"
	for text, s := range map[string]Settings{
		`# {"sftp_listen":":2022","webdav_listen":"[::1]:8080","no_tls":true,"prefix":"/a b/$c+'%","trusted_proxies":["::1/128"]}
ARGS=accounts --sftp-listen :2022 --webdav-listen [::1]:8080 --no-tls --prefix /a%20b/%24c%2B%27%25 --trusted-proxy ::1/128
`: {SFTPListen: ":2022", WebDAVListen: "[::1]:8080", NoTLS: true, Prefix: "/a b/$c+'%",
			TrustedProxies: []netip.Prefix{netip.MustParsePrefix("::1/128")}},

		`# {"sftp_listen":":2022","webdav_listen":":8443","tls_cert":"/a\nARGS=b","tls_key":"/c\\"}
ARGS=accounts --sftp-listen :2022 --webdav-listen :8443 --tls-cert copied_certificate.pem --tls-key copied_certificate.pem
`: {SFTPListen: ":2022", WebDAVListen: ":8443", CertFile: "/a\nARGS=b", KeyFile: `/c\`},

		`# {"sftp_listen":":2022","webdav_listen":":8443","legacy_ssh":true}
ARGS=accounts --sftp-listen :2022 --webdav-listen :8443 --legacy-ssh
`: {SFTPListen: ":2022", WebDAVListen: ":8443", LegacySSH: true},
	} {
		if got := string(s.encode()); got != head+text {
			t.Errorf("got\n%swant\n%s", got, head+text)
		}
		if got, err := decodeSettings([]byte(head + text)); err != nil || !reflect.DeepEqual(*got, s) {
			t.Errorf("%s is read as %+v, %v", text, got, err)
		}
	}
}
