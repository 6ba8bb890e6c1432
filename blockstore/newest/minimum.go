package newest

import (
	"cmp"
	"os"
	"path/filepath"

	"dfs/internal/base/errors"
	"dfs/internal/base/hostfile"
	"dfs/internal/base/hostfile/durable"
	"dfs/internal/base/hostfile/jsonfile"
	"dfs/pool/slot"
)

const minimumName, minimumMagic, minimumVersion = "minimum.json", "dfs-standby-minimum", 1

// Minimum is a file that a node keeps on its pool disks while it works without its standby. It names the least that a
// standby must have. A standby that catches up passes it, so a minimum that stays behind is harmless.
type Minimum struct {
	Timeline slot.Timeline `json:"timeline"`
	Record   uint64        `json:"record"`
}

// Compare orders minimums by what they demand.
func (m Minimum) Compare(other Minimum) int {
	return cmp.Or(cmp.Compare(m.Timeline, other.Timeline), cmp.Compare(m.Record, other.Record))
}

func (m Minimum) outdates(v Version) bool {
	return m.Compare(Minimum{Timeline: v.Timeline, Record: v.Record}) > 0
}

// Write takes the directory that has a disk's copies.
func (m Minimum) Write(dir string) error {
	content, err := jsonfile.Encode(minimumMagic, minimumVersion, m)
	if err != nil {
		return err
	}
	return durable.WriteFile(dir, minimumName, content)
}

// ReadMinimum returns the zero Minimum, which demands nothing, for a disk without one and with an error.
func ReadMinimum(dir string) (m Minimum, _ error) {
	path := filepath.Join(dir, minimumName)
	content, err := hostfile.ReadSmall(path)
	if err == nil {
		err = jsonfile.Decode(content, minimumMagic, minimumVersion, &m)
	}
	if err != nil && !os.IsNotExist(err) {
		return Minimum{}, errors.New(errors.KindOf(err), "the file %s: %w", path, err)
	}
	return m, nil
}
