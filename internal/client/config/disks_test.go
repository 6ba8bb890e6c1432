package config

import (
	"slices"
	"strings"
	"testing"
)

func TestDisksInTheSettings(t *testing.T) {
	for text, want := range map[string][]string{
		"disk: /srv/a,b":           {"/srv/a,b"},
		"disk: ['/srv/a,b', near]": {"/srv/a,b", "/etc/dfs/near"},
		"disk: []":                 nil,
	} {
		c, again := &Config{Dir: SystemDir}, new(Config)
		if err := c.decode([]byte("server:\n  listen: box4:7470\n  storage: True\n  " + text)); err != nil {
			t.Fatal(err)
		}
		encoded, err := c.Encode()
		if err == nil {
			err = again.decode(encoded)
		}
		if err != nil || !slices.Equal(again.Disks(), want) {
			t.Errorf("%s: got %q, %v", text, again.Disks(), err)
		}
		if again.Owns([]string{"box4:7470"}) {
			t.Error("a storage node's address counts as a member's")
		}
	}
	for _, text := range []string{"disk:", "disk: [~/a]", "disk: [[/a]]", "disk: {a: b}", "storage: maybe"} {
		if err := new(Config).decode([]byte("server:\n  " + text)); err == nil || !strings.Contains(err.Error(), "line 2") {
			t.Errorf("%s: %v", text, err)
		}
	}
}
