package config

import (
	"slices"
	"testing"
)

// releasedSettings has every key of the server section that a release has accepted, with each word that it could have.
// Release 0.1 had no configuration. A key stays here even after it has lost its effect.
var releasedSettings = map[string][]string{
	"0.2": {
		"id: a", "listen: :7470", "advertise: 10.0.0.1:7470", "data: /srv/dfs", "capacity: 100G", "capacity: 1.500G",
		"checkpoint: 256M", "keep-log: 128M", "heartbeat-timeout: 800ms", "raft-log: seglog", "raft-log: boltdb",
		"allow-ids: all", "allow-ids: [0, 1000-2000]", "log-level: debug", "log-level: info", "log-level: warn",
		"log-level: error", "log-format: text", "log-format: json", "http: :7480",
	},
	"0.3": {"disk: /srv/disk1", "disk: [/srv/disk1]", "storage: true", "storage: False"},
	"0.7": {"avoid-leading: true", "erase-after: 10m"},
}

func TestTheSettingsOfEveryReleaseLoad(t *testing.T) {
	for release, lines := range releasedSettings {
		for _, line := range lines {
			c, err := Load(writeSettings(t, t.TempDir(), "cluster: [10.0.0.1:7470]\nserver:\n  "+line+"\n"))
			if err != nil || len(c.Server) != 1 || !slices.Equal(c.Cluster, []string{"10.0.0.1:7470"}) {
				t.Errorf("%q, accepted since release %s: %+v, %v", line, release, c, err)
			}
		}
	}
}
