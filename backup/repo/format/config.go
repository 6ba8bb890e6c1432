package format

import (
	"regexp"

	"dfs/internal/base/errors"
	"dfs/internal/base/hostfile/jsonfile"
)

// ConfigMagic is in the text of every config.
const ConfigMagic = "dfs-backup-repository"

// Config is what never changes about a repository.
type Config struct {
	ID         string   `json:"id"`         // in the names of the repository's snapshots
	Recipients []string `json:"recipients"` // age public keys; none: no encryption
}

var configID = regexp.MustCompile(`^[0-9a-f]{8}$`)

// IsID reports whether text can be the ID of a config.
func IsID(text string) bool { return configID.MatchString(text) }

// Encode returns the object.
func (c Config) Encode() ([]byte, error) { return jsonfile.Encode(ConfigMagic, version, c) }

// DecodeConfig is the reverse of Config.Encode.
func DecodeConfig(b []byte) (c Config, _ error) {
	if err := jsonfile.Decode(b, ConfigMagic, version, &c); err != nil {
		return Config{}, errors.New(errors.KindOf(err), "the config cannot be used: %w", err)
	}
	if !IsID(c.ID) {
		return Config{}, errors.New(errors.KindCorrupt, "the config has an invalid id")
	}
	return c, nil
}
