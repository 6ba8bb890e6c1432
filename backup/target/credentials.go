package target

import (
	"cmp"
	"net/url"
	"path/filepath"
	"strings"

	"golang.org/x/crypto/ssh"

	"dfs/internal/base/errors"
	"dfs/internal/base/parse"
)

const amazonEndpoint = "https://s3.amazonaws.com"

// Credentials is all that Open needs to reach one target. It can be stored as JSON, and must be kept secret.
type Credentials struct {
	Endpoint     string `json:"endpoint,omitempty"` // the URL of the S3 server
	Region       string `json:"region,omitempty"`
	AccessKey    string `json:"access_key,omitempty"`
	SecretKey    string `json:"secret_key,omitempty"`
	SessionToken string `json:"session_token,omitempty"`
	CABundle     []byte `json:"ca_bundle,omitempty"` // PEM; empty: the system's authorities

	SSHKeys  [][]byte `json:"ssh_keys,omitempty"`  // private key files without a passphrase
	HostKeys [][]byte `json:"host_keys,omitempty"` // accepted from the SFTP server, in SSH's wire format
	Agent    string   `json:"-"`                   // the socket of an SSH agent
}

// String keeps the secrets out of logs.
func (Credentials) String() string { return "(credentials)" }

func (c Credentials) parseEndpoint() (*url.URL, error) {
	u, err := url.Parse(c.Endpoint)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" || u.User != nil || len(u.Path) > 1 {
		return nil, errors.New(errors.KindInvalid,
			"AWS_ENDPOINT_URL or the profile's endpoint_url must look like https://host or http://host:port")
	}
	return u, nil
}

// DescribeEndpoint names the S3 server, which an Address does not show. It returns "" for other targets, and for an
// endpoint that Open would refuse, because that may contain a secret. It uses no network.
func (c Credentials) DescribeEndpoint() string {
	u, err := c.parseEndpoint()
	if err != nil {
		return ""
	}
	text := "the S3 endpoint is " + u.Scheme + "://" + u.Host
	if c.Endpoint == amazonEndpoint {
		text += " (Amazon); for another provider, set AWS_ENDPOINT_URL"
	}
	return text
}

// FindCredentials reads the user's variables and files. It uses no network and runs no program.
func FindCredentials(a Address, getenv func(string) string) (Credentials, error) {
	home := cmp.Or(getenv("HOME"), "/root") // systemd sets no HOME for root's services
	switch a.Scheme {
	case S3:
		return findAWS(filepath.Join(home, ".aws"), getenv)
	case SFTP:
		return findSSH(a, filepath.Join(home, ".ssh"), getenv)
	}
	return Credentials{}, nil
}

func findAWS(dir string, getenv func(string) string) (Credentials, error) {
	files, err := readAWSFiles(dir, getenv)
	if err != nil {
		return Credentials{}, err
	}
	env := func(name string) string { return strings.TrimSpace(getenv("AWS_" + name)) }
	profile := files.profile()
	c := Credentials{
		Endpoint: cmp.Or(env("ENDPOINT_URL_S3"), env("ENDPOINT_URL"), files.endpoint()),
		Region:   cmp.Or(env("REGION"), env("DEFAULT_REGION"), profile["region"]),
	}
	c.AccessKey, c.SecretKey, c.SessionToken = env("ACCESS_KEY_ID"), env("SECRET_ACCESS_KEY"), env("SESSION_TOKEN")
	if c.AccessKey == "" && c.SecretKey == "" {
		c.AccessKey, c.SecretKey = profile["aws_access_key_id"], profile["aws_secret_access_key"]
		c.SessionToken = profile["aws_session_token"]
	}
	if c.AccessKey == "" || c.SecretKey == "" {
		return Credentials{}, errors.New(errors.KindAccess, "there are no credentials for S3: set AWS_ACCESS_KEY_ID "+
			"and AWS_SECRET_ACCESS_KEY, or put both under [%s] in %s", files.profileName, files.keysPath)
	}
	if c.Endpoint == "" {
		if err := files.checkMeansAmazon(); err != nil {
			return Credentials{}, errors.New(errors.KindInvalid, "the S3 server is in doubt: %w. Correct that, "+
				"or set AWS_ENDPOINT_URL (for Amazon, to %s)", err, amazonEndpoint)
		}
		c.Endpoint = amazonEndpoint
	}
	if path := cmp.Or(env("CA_BUNDLE"), profile["ca_bundle"]); path != "" {
		c.CABundle, err = readPEM(path)
	}
	return c, err
}

func readPEM(path string) ([]byte, error) {
	clean, err := parse.ReadPEM(path)
	if err == nil && len(clean) == 0 { // an empty CABundle would mean the system's authorities
		return nil, errors.New(errors.KindInvalid, "%s is empty; it must be a file in PEM format", path)
	}
	return clean, err
}

func findSSH(a Address, dir string, getenv func(string) string) (c Credentials, err error) {
	paths := []string{getenv("DFS_SSH_KEY")}
	if strings.Contains(paths[0], "PRIVATE KEY") {
		return c, errors.New(errors.KindInvalid, "DFS_SSH_KEY must be the path of a key file, not its content")
	} else if paths[0] == "" {
		paths = []string{dir + "/id_ed25519", dir + "/id_ecdsa", dir + "/id_rsa"}
		c.Agent = getenv("SSH_AUTH_SOCK")
	}
	for _, path := range paths {
		key, _ := readPEM(path) // an unreadable key does not parse
		if _, err := ssh.ParsePrivateKey(key); err == nil {
			c.SSHKeys = append(c.SSHKeys, key)
		}
	}
	if len(c.SSHKeys) == 0 && c.Agent == "" {
		return c, errors.New(errors.KindAccess, "there is no readable SSH key without a passphrase in %s; "+
			"make one with ssh-keygen, or set DFS_SSH_KEY to its path", strings.Join(paths, ", "))
	}
	files := []string{dir + "/known_hosts", "/etc/ssh/ssh_known_hosts"}
	if path := getenv("DFS_SSH_KNOWN_HOSTS"); path != "" {
		files = []string{path}
	}
	if c.HostKeys, err = knownKeys(a.Host, files); err == nil && len(c.HostKeys) == 0 {
		err = errors.New(errors.KindAccess, "%s has no host key of %s; connect once and check the fingerprint: %s",
			files[0], a.Host, sshCommand("sftp -P", a))
	}
	return c, err
}
