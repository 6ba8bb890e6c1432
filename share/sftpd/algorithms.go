package sftpd

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"golang.org/x/crypto/ssh"
)

// LegacyFlag is the name of the flag that sets Options.Legacy.
const LegacyFlag = "legacy-ssh"

// legacy has the weak algorithms that old scanners and cameras need. RC4 is left out, since they all have CBC too.
var legacy = ssh.Algorithms{
	KeyExchanges: []string{
		ssh.InsecureKeyExchangeDH14SHA1, ssh.InsecureKeyExchangeDHGEXSHA1, ssh.InsecureKeyExchangeDH1SHA1},
	Ciphers:        []string{ssh.InsecureCipherAES128CBC, ssh.InsecureCipherTripleDESCBC},
	MACs:           []string{ssh.InsecureHMACSHA196},
	HostKeys:       []string{ssh.KeyAlgoRSA},
	PublicKeyAuths: []string{ssh.KeyAlgoRSA},
}

// chooseAlgorithms sets all but those of the host keys.
func (s *Server) chooseAlgorithms() {
	c, safe := &s.config, ssh.SupportedAlgorithms()
	c.KeyExchanges, c.MACs, c.PublicKeyAuthAlgorithms = safe.KeyExchanges, safe.MACs, safe.PublicKeyAuths
	// OpenSSH prefers ChaCha20 if it is offered, for which x/crypto has no assembly on amd64.
	c.Ciphers = []string{ssh.CipherAES128GCM, ssh.CipherAES256GCM, ssh.CipherAES128CTR, ssh.CipherAES256CTR}
	if s.opt.Legacy {
		c.KeyExchanges = append(c.KeyExchanges, legacy.KeyExchanges...)
		c.Ciphers = append(c.Ciphers, legacy.Ciphers...)
		c.MACs = append(c.MACs, legacy.MACs...)
		c.PublicKeyAuthAlgorithms = append(c.PublicKeyAuthAlgorithms, legacy.PublicKeyAuths...)
	}
}

// adviseLegacy adds the flag to the error of a login that has failed for want of a legacy algorithm.
func (s *Server) adviseLegacy(err error) error {
	name := refusedLegacy(err)
	if name == "" || s.opt.Legacy {
		return err
	}
	return fmt.Errorf("the client needs the weak algorithm %s: to admit it, give the share --%s (%w)", name, LegacyFlag, err)
}

// refusedLegacy returns the legacy algorithm that a failed login has asked for, or "".
func refusedLegacy(err error) string {
	if mismatch, ok := errors.AsType[*ssh.AlgorithmNegotiationError](err); ok {
		for _, name := range slices.Concat(legacy.KeyExchanges, legacy.Ciphers, legacy.MACs, legacy.HostKeys) {
			if slices.Contains(mismatch.RequestedAlgorithms, name) {
				return name
			}
		}
	}
	for _, name := range legacy.PublicKeyAuths {
		if strings.Contains(err.Error(), fmt.Sprintf("algorithm %q not accepted", name)) { // this error has no type
			return name
		}
	}
	return ""
}
