// Package config reads and writes a machine's configuration directory, and decides which cluster a program talks to.
//
//	DIR/dfs.yaml              the settings; everybody may read them, and only people change them
//	DIR/credentials/          keys and certificates (package pki); only the owner may enter
//	DIR/credentials/members   the members' addresses as last seen, one to a line
//
// A configuration always describes a cluster that uses TLS. Every command and posixclient find their cluster through
// Resolve, which holds the rule for choosing between TLS and plain connections.
package config

import (
	"cmp"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"dfs/internal/base/errors"
	"dfs/internal/base/hostfile/subdir"
)

const (
	// Variable is the environment variable that names the configuration directory.
	Variable = "DFS_CONFIG"
	// None, in place of a directory, means that no configuration is used.
	None = "none"
	// SystemDir is the configuration directory of root and of the systemd service.
	SystemDir = "/etc/dfs"
	// FileName is the name of the settings in a configuration directory.
	FileName = "dfs.yaml"

	fileBytesMax = 1 << 20
)

// Config is the content of a configuration directory.
type Config struct {
	Dir string // absolute
	// Explicit is set if a flag, an option or the environment named the directory.
	Explicit bool
	// Cluster lists addresses of some nodes, as host:port.
	Cluster []string
	// Server holds the settings of the machine's node, in the file's order. It is empty on other machines.
	Server []Setting
}

// Setting is a value for the flag of dfs server that has the name Key. Only the key disk may be repeated.
type Setting struct {
	Key, Value string
	Line       int // in the file; 0 if the setting was not read from one
}

// File returns the path of the settings.
func (c *Config) File() string { return filepath.Join(c.Dir, FileName) }

// CredentialsDir returns the directory of the keys and certificates.
func (c *Config) CredentialsDir() string { return filepath.Join(c.Dir, "credentials") }

// IsNode reports whether the configuration describes a node.
func (c *Config) IsNode() bool { return len(c.Server) > 0 }

// ServerValue returns the value of a server setting, or "" if it is not set.
func (c *Config) ServerValue(key string) string {
	if i := slices.IndexFunc(c.Server, func(s Setting) bool { return s.Key == key }); i >= 0 {
		return c.Server[i].Value
	}
	return ""
}

// DataDir returns the node's data directory, or "". It may wait for that disk.
func (c *Config) DataDir() string { return subdir.Store.Follow(c.ServerValue("data")) }

// IsStorage reports whether the configuration describes a storage node.
func (c *Config) IsStorage() bool { return strings.EqualFold(c.ServerValue("storage"), "true") }

// Disks returns the pool disks that the settings list. The node may remember more.
func (c *Config) Disks() (dirs []string) {
	for _, s := range c.Server {
		if s.Key == "disk" {
			dirs = append(dirs, s.Value)
		}
	}
	return dirs
}

// Find loads the configuration in dir, or in $DFS_CONFIG if dir is empty. If both are empty, it loads the first default
// directory that has one. It returns nil if there is no such directory, or if the name is None.
func Find(dir string) (*Config, error) {
	switch dir = cmp.Or(dir, os.Getenv(Variable)); dir {
	case None:
		return nil, nil
	case "":
		for _, candidate := range defaultDirs() {
			if _, err := os.Stat(filepath.Join(candidate, FileName)); err == nil {
				return Load(candidate)
			}
		}
		return nil, nil
	}
	c, err := Load(dir)
	if err == nil {
		c.Explicit = true
	}
	return c, err
}

// DirToWrite returns the absolute directory for a new configuration: dir, else $DFS_CONFIG, else the caller's default.
func DirToWrite(dir string) (string, error) {
	dir = cmp.Or(dir, os.Getenv(Variable), defaultDirs()[0])
	if dir == None {
		return "", errors.New(errors.KindInvalid, "the configuration is switched off with %q: name a directory with --config DIR", None)
	}
	return filepath.Abs(dir)
}

// UserDir returns the calling user's own configuration directory, or "" if the user has no home.
func UserDir() string {
	base, err := os.UserConfigDir()
	if err != nil {
		return ""
	}
	return filepath.Join(base, "dfs")
}

// defaultDirs lists the directories that are searched when none is named. The caller's own comes first.
func defaultDirs() []string {
	switch user := UserDir(); {
	case user == "":
		return []string{SystemDir}
	case os.Geteuid() == 0:
		return []string{SystemDir, user}
	default:
		return []string{user, SystemDir}
	}
}

// Load reads the settings in dir. A directory without settings is KindNotExist.
func Load(dir string) (*Config, error) {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return nil, err
	}
	c := &Config{Dir: dir}
	text, err := readFile(c.File())
	switch {
	case errors.Is(err, errors.KindNotExist):
		return nil, errors.New(errors.KindNotExist, "there is no configuration in %s (no %s): dfs init, dfs join or dfs login writes one",
			dir, FileName)
	case errors.Is(err, errors.KindNotDir):
		return nil, errors.New(errors.KindNotDir, "%s is not a directory: name the directory that holds %s, such as %s",
			dir, FileName, SystemDir)
	case err != nil:
		return nil, errors.New(errors.KindOf(err), "reading the configuration: %w", err)
	}
	if err := c.decode(text); err != nil {
		return nil, errors.New(errors.KindInvalid, "%s: %w", c.File(), err)
	}
	return c, nil
}

func readFile(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	text, err := io.ReadAll(io.LimitReader(f, fileBytesMax+1))
	if len(text) > fileBytesMax {
		return nil, errors.New(errors.KindFileTooBig, "%s is larger than %d MiB", path, fileBytesMax>>20)
	}
	return text, err
}
