package console

import (
	"encoding/json"
	"strings"
	"testing"

	"dfs/admin"
)

func TestEncryptionViewHasNoPath(t *testing.T) {
	s := &admin.Status{Encryption: &admin.Encryption{Mode: admin.ModePeers, Recovery: "age1x", Directories: []admin.Directory{
		{Address: "a:1", Encryption: "encrypted", State: "locked"},
		{Node: "b", Disk: "3fa9", Path: "/secret", Encryption: "encrypted", State: "unlocked", Recovery: "age1x"}}}}
	text, err := json.Marshal(viewer{}.status(s))
	for _, want := range []string{`{"node":"a:1","disk":"","state":"encrypted, locked"`, `"openers":"the leader, the recovery key"`} {
		if err != nil || !strings.Contains(string(text), want) || strings.Contains(string(text), "secret") {
			t.Errorf("want %s and no path: %s, %v", want, text, err)
		}
	}
}
