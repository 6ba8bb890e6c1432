package config

import (
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"dfs/internal/base/errors"
)

const sample = `# a node
cluster:
  - 10.0.0.1:7470
  - boxb
server:
  id: "007"
  listen: :7470
  advertise: 10.0.0.3
  data: /srv/dfs
  allow-ids: [0, 1000-2000]
`

func writeSettings(t *testing.T, dir, text string) string {
	t.Helper()
	if err := os.MkdirAll(filepath.Join(dir, "credentials"), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, FileName), []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	return dir
}

func load(t *testing.T, dir, text string) *Config {
	t.Helper()
	c, err := Load(writeSettings(t, dir, text))
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func TestSavedFormsReadTheSame(t *testing.T) {
	dir := t.TempDir()
	want := &Config{Dir: dir, Cluster: []string{"10.0.0.1:7470", "boxb:7470"}, Server: []Setting{
		{"id", "007", 6}, {"listen", ":7470", 7}, {"advertise", "10.0.0.3", 8}, {"data", "/srv/dfs", 9}, {"allow-ids", "0,1000-2000", 10}}}
	crlf := strings.ReplaceAll(sample, "\n", "\r\n")
	for name, text := range map[string]string{
		"as written":       sample,
		"CRLF":             crlf,
		"byte order mark":  "\ufeff" + sample,
		"both":             "\ufeff" + crlf,
		"UTF-16":           "\xff\xfe" + strings.Join(strings.Split(crlf, ""), "\x00") + "\x00",
		"no final newline": strings.TrimSpace(sample),
		"unquoted number":  strings.ReplaceAll(sample, `"`, ""),
	} {
		if got := load(t, dir, text); !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %+v, want %+v", name, got, want)
		}
	}
}

func TestEncodeReadsBack(t *testing.T) {
	want := &Config{Dir: t.TempDir(), Cluster: []string{"[fd00::1]:7470"}, Server: []Setting{
		{"id", "null", 4}, {"listen", "[::]:7470", 5}, {"data", "/srv/a: b #c", 6},
		{"disk", strings.Repeat("/My Passport", 10), 7}, {"disk", "/srv/last", 7}}}
	text, err := want.Encode()
	if err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(string(text), "\n    - "+want.Disks()[0]+"\n") {
		t.Errorf("a long path is not on one line:\n%s", text)
	}
	if got := load(t, want.Dir, string(text)); !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v from:\n%s", got, text)
	}
}

// Version 4 of the YAML library refuses this, and a node with such a file would not start after an upgrade.
func TestACommentNeedsNoSpaceBeforeIt(t *testing.T) {
	c := load(t, t.TempDir(), "cluster: [box:7470]#the old box\nserver:\n  data: \"/srv/dfs\"#the SSD\n")
	if !slices.Equal(c.Cluster, []string{"box:7470"}) || c.ServerValue("data") != "/srv/dfs" {
		t.Errorf("got %+v", c)
	}
}

func TestRelativeDataIsBelowTheDirectory(t *testing.T) {
	c := load(t, t.TempDir(), "server: {data: blocks}")
	if got := c.ServerValue("data"); got != filepath.Join(c.Dir, "blocks") {
		t.Errorf("data is %s", got)
	}
}

func TestBadSettings(t *testing.T) {
	for text, want := range map[string]string{
		sample + "colour: red\n":             `line 11: unknown key "colour"; the keys here are cluster, server`,
		sample + "  capacty: 1G\n":           `line 11: unknown key "capacty"; the keys here are id, listen`,
		sample + "capacity: 1G\n":            `line 11: unknown key "capacity"; indent it below "server:"`,
		sample + "  id: b\n":                 `line 11: the key "id" is in line 6 already`,
		sample + "  capacity: 1,5G\n":        `line 11: capacity: size "1,5G" is ambiguous`,
		sample + "  capacity:\n":             `line 11: capacity: the value is missing`,
		sample + "  capacity: [1G]\n":        `line 11: capacity: want a single value`,
		sample + "  log-level: loud\n":       `line 11: log-level: "loud" is not one of debug`,
		sample + "\tcapacity: 1G\n":          `line 11 is indented with a tab`,
		"server:\n  id:\u00a0a\n  data: b\n": `line 2 has a no-break space`,
		"```yaml\n" + sample:                 `line 1 is a Markdown fence`,
		sample + "---\ncluster: [a]\n":       `line 11: a second YAML document`,
		"server:\n  data: ~/dfs\n":           `line 2: data: the ~ in "~/dfs" is not expanded`,
		"cluster: [a:b]\n":                   `line 1: cluster: node address "a:b"`,
		"cluster: &x [*x]\n":                 `line 1: cluster: want a single value`,
		"cluster=a\n":                        `line 1: want lines of the form "key: value"`,
		"# nothing\n":                        `the file is empty`,
		strings.Repeat("#\n", 1<<19) + "#":   `larger than 1 MiB`,
	} {
		dir := writeSettings(t, t.TempDir(), text)
		if _, err := Load(dir); err == nil || !strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), dir) {
			t.Errorf("got %v, want the file's name and %s", err, want)
		}
	}
}

func TestMissingConfiguration(t *testing.T) {
	dir := t.TempDir()
	if _, err := Find(dir); !errors.Is(err, errors.KindNotExist) {
		t.Errorf("an empty directory: %v", err)
	}
	file := filepath.Join(writeSettings(t, dir, sample), FileName)
	if _, err := Find(file); err == nil || !strings.Contains(err.Error(), "name the directory") {
		t.Errorf("the file in place of its directory: %v", err)
	}
}

func TestRememberedMembersAddToTheSettings(t *testing.T) {
	c := load(t, t.TempDir(), sample)
	for _, members := range [][]string{{"gone:1"}, {"BOXB:7470", "new:1"}} {
		if err := c.RememberMembers(members); err != nil {
			t.Fatal(err)
		}
	}
	if got, want := c.Addresses(), []string{"10.0.0.3:7470", "BOXB:7470", "new:1", "10.0.0.1:7470"}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func FuzzDecode(f *testing.F) {
	f.Add([]byte(sample))
	f.Add([]byte("cluster: &a b\nserver: {id: *a}"))
	f.Fuzz(func(t *testing.T, text []byte) {
		c := &Config{Dir: "/c"}
		if c.decode(text) != nil {
			return
		}
		encoded, err := c.Encode()
		if err != nil {
			return // not UTF-8
		}
		again := &Config{Dir: "/c"}
		if err := again.decode(encoded); err != nil || !slices.Equal(again.Addresses(), c.Addresses()) {
			t.Errorf("%q does not read back: %v", encoded, err)
		}
	})
}
