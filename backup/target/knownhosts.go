package target

import (
	"cmp"
	"crypto/hmac"
	"crypto/sha1"
	"encoding/base64"
	"os"
	"path"
	"slices"
	"strings"

	"golang.org/x/crypto/ssh"
	"golang.org/x/crypto/ssh/knownhosts"

	"dfs/internal/base/parse"
)

// knownKeys returns the keys that known_hosts files accept for host:port. Like OpenSSH, and unlike knownhosts.New, it
// skips what it cannot read, and uses the lines for the bare host if there is none with the port.
func knownKeys(address string, files []string) (keys [][]byte, unread error) {
	host, _ := parse.HostPort(address)
	var bare [][]byte
	revoked := map[string]bool{}
	for _, file := range files {
		text, err := os.ReadFile(file)
		unread = cmp.Or(unread, unlessMissing(err))
		for line := range strings.Lines(parse.Pasted(string(text))) {
			switch marker, patterns, key, _, _, err := ssh.ParseKnownHosts([]byte(line)); {
			case err != nil:
			case marker == "revoked":
				if certificate, ok := key.(*ssh.Certificate); ok {
					key = certificate.Key
				}
				revoked[string(key.Marshal())] = true
			case marker != "":
			case listsHost(patterns, knownhosts.Normalize(address)):
				keys = append(keys, key.Marshal())
			case listsHost(patterns, host):
				bare = append(bare, key.Marshal())
			}
		}
	}
	if len(keys) == 0 {
		keys = bare
	}
	keys = slices.DeleteFunc(keys, func(key []byte) bool { return revoked[string(key)] })
	if len(keys) == 0 {
		return nil, unread
	}
	return keys, nil
}

func listsHost(patterns []string, host string) (listed bool) {
	for _, pattern := range patterns {
		if pattern, negated := strings.CutPrefix(pattern, "!"); matchesHost(pattern, host) {
			if negated {
				return false
			}
			listed = true
		}
	}
	return listed
}

// onlyWildcards leaves * and ? as the only special characters for path.Match.
var onlyWildcards = strings.NewReplacer(`\`, `\\`, `[`, `\[`)

func matchesHost(pattern, host string) bool {
	if hashed, ok := strings.CutPrefix(pattern, "|1|"); ok {
		encodedSalt, sum, _ := strings.Cut(hashed, "|")
		salt, err := base64.StdEncoding.DecodeString(encodedSalt)
		mac := hmac.New(sha1.New, salt)
		mac.Write([]byte(host))
		return err == nil && base64.StdEncoding.EncodeToString(mac.Sum(nil)) == sum
	}
	matches, err := path.Match(onlyWildcards.Replace(knownhosts.Normalize(strings.ToLower(pattern))), host)
	return err == nil && matches
}
