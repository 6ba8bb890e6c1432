package config

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"dfs/internal/base/parse"
)

// serverKey is a key of the server section. check refuses a value of the wrong form; the node checks ranges.
type serverKey struct {
	name  string
	check func(string) error
	list  bool // the value may be a YAML sequence
}

var trueOrFalse = oneOf("true", "false", "True", "False", "TRUE", "FALSE")

var serverKeys = []serverKey{
	{name: "id", check: anyText},
	{name: "listen", check: parsedBy(parse.ListenAddress)},
	{name: "advertise", check: parsedBy(parse.Address)},
	{name: "data", check: notHomeRelative},
	{name: "disk", check: notHomeRelative},
	{name: "storage", check: trueOrFalse},
	{name: "capacity", check: parsedBy(parse.Size)},
	{name: "checkpoint", check: parsedBy(parse.Size)},
	{name: "keep-log", check: parsedBy(parse.Size)},
	{name: "heartbeat-timeout", check: parsedBy(parse.Duration)},
	{name: "avoid-leading", check: trueOrFalse},
	{name: "erase-after", check: parsedBy(parse.Duration)},
	{name: "raft-log", check: oneOf("seglog", "boltdb")},
	{name: "allow-ids", check: parsedBy(parse.IDs), list: true},
	{name: "log-level", check: oneOf("debug", "info", "warn", "error")},
	{name: "log-format", check: oneOf("text", "json")},
	{name: "http", check: anyText},
}

// ServerKeys lists the keys of the server section.
func ServerKeys() []string {
	var names []string
	for _, key := range serverKeys {
		names = append(names, key.name)
	}
	return names
}

func anyText(string) error { return nil }

func parsedBy[T any](read func(string) (T, error)) func(string) error {
	return func(text string) error {
		_, err := read(text)
		return err
	}
}

func oneOf(words ...string) func(string) error {
	return func(text string) error {
		if !slices.Contains(words, text) {
			return fmt.Errorf("%q is not one of %s", text, strings.Join(words, ", "))
		}
		return nil
	}
}

func notHomeRelative(path string) error {
	if strings.HasPrefix(path, "~") {
		return fmt.Errorf("the ~ in %q is not expanded; write the whole path, such as /srv/dfs", path)
	}
	return nil
}

// decode fills in c from the text of the settings.
func (c *Config) decode(text []byte) error {
	decoder := yaml.NewDecoder(bytes.NewReader(text))
	var document, second yaml.Node
	if err := decoder.Decode(&document); errors.Is(err, io.EOF) {
		return errors.New("the file is empty; it needs at least a line such as cluster: [10.0.0.1:7470]")
	} else if err != nil {
		return explainSyntax(text, err)
	}
	if err := decoder.Decode(&second); err == nil {
		return fmt.Errorf("line %d: a second YAML document begins; remove the ---", second.Line)
	} else if !errors.Is(err, io.EOF) {
		return explainSyntax(text, err)
	}
	return eachEntry(document.Content[0], []string{"cluster", "server"}, func(key, value *yaml.Node) error {
		if key.Value == "server" {
			return eachEntry(value, ServerKeys(), c.decodeSetting)
		}
		list, err := textOf(value, true)
		if err == nil {
			c.Cluster, err = parse.Addresses(list)
		}
		return at(key, err)
	})
}

// explainSyntax adds to a syntax error the likely cause, if that is one of the traces which copying text leaves.
func explainSyntax(text []byte, err error) error {
	for i, line := range strings.Split(string(text), "\n") {
		line, _, _ = strings.Cut(line, "#")
		switch line = strings.TrimLeft(line, " "); {
		case strings.HasPrefix(line, "\t"):
			return fmt.Errorf("line %d is indented with a tab; use spaces (%w)", i+1, err)
		case strings.Contains(line, "\u00a0"):
			return fmt.Errorf("line %d has a no-break space; use an ordinary one (%w)", i+1, err)
		case strings.HasPrefix(line, "```"):
			return fmt.Errorf("line %d is a Markdown fence; remove it (%w)", i+1, err)
		}
	}
	return err
}

// OneDataDirectory is the advice for whoever names several data directories.
const OneDataDirectory = "a node has one data directory: name one, and give further disks to the pool with --disk, " +
	"or combine the disks with LVM, mdadm, btrfs or ZFS"

func (c *Config) decodeSetting(key, value *yaml.Node) error {
	if key.Value == "data" && value.Kind == yaml.SequenceNode && len(value.Content) > 1 {
		return at(key, errors.New(OneDataDirectory))
	}
	values := []*yaml.Node{value}
	if key.Value == "disk" && value.Kind == yaml.SequenceNode { // a path may hold a comma, so the items stay apart
		values = value.Content
	}
	for _, value := range values {
		if err := c.decodeValue(key, value); err != nil {
			return err
		}
	}
	return nil
}

func (c *Config) decodeValue(key, value *yaml.Node) error {
	rule := serverKeys[slices.Index(ServerKeys(), key.Value)]
	text, err := textOf(value, rule.list)
	if err != nil || text == "" { // "" stands for the default
		return at(key, err)
	}
	if err := rule.check(text); err != nil {
		return at(key, err)
	}
	if (key.Value == "data" || key.Value == "disk") && !filepath.IsAbs(text) {
		text = filepath.Join(c.Dir, text)
	}
	c.Server = append(c.Server, Setting{Key: key.Value, Value: text, Line: key.Line})
	return nil
}

// eachEntry calls visit for the entries of a mapping. It refuses unknown and repeated keys.
func eachEntry(mapping *yaml.Node, known []string, visit func(key, value *yaml.Node) error) error {
	if mapping.Kind != yaml.MappingNode {
		return fmt.Errorf("line %d: want lines of the form \"key: value\", with the keys %s", mapping.Line, strings.Join(known, ", "))
	}
	lines := map[string]int{}
	for entry := range slices.Chunk(mapping.Content, 2) {
		key := entry[0]
		if !slices.Contains(known, key.Value) {
			advice := "the keys here are " + strings.Join(known, ", ")
			if slices.Contains(ServerKeys(), key.Value) {
				advice = "indent it below \"server:\""
			}
			return fmt.Errorf("line %d: unknown key %q; %s", key.Line, key.Value, advice)
		}
		if first, repeated := lines[key.Value]; repeated {
			return fmt.Errorf("line %d: the key %q is in line %d already; keep one", key.Line, key.Value, first)
		}
		lines[key.Value] = key.Line
		if err := visit(key, entry[1]); err != nil {
			return err
		}
	}
	return nil
}

// textOf returns a value as it would be given to a flag. The items of a list are joined by commas.
func textOf(value *yaml.Node, list bool) (string, error) {
	switch {
	case value.Kind == yaml.AliasNode && value.Alias.Kind == yaml.ScalarNode:
		return textOf(value.Alias, false)
	case value.Kind == yaml.SequenceNode && list:
		items := make([]string, len(value.Content))
		for i, item := range value.Content {
			var err error
			if items[i], err = textOf(item, false); err != nil {
				return "", err
			}
		}
		return strings.Join(items, ","), nil
	case value.Kind != yaml.ScalarNode:
		return "", errors.New("want a single value; put one that has brackets or ends in a colon in quotes, such as \"[fd00::1]:7470\"")
	case value.ShortTag() == "!!null":
		return "", errors.New("the value is missing; give one, or remove the line")
	}
	return strings.TrimSpace(value.Value), nil
}

// at adds a key and its line to an error, if there is one.
func at(key *yaml.Node, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("line %d: %s: %w", key.Line, key.Value, err)
}

// Encode returns the settings as YAML that Load reads back.
func (c *Config) Encode() ([]byte, error) {
	root := &yaml.Node{Kind: yaml.MappingNode}
	if len(c.Cluster) > 0 {
		list := &yaml.Node{Kind: yaml.SequenceNode}
		for _, addr := range c.Cluster {
			list.Content = append(list.Content, scalar(addr))
		}
		root.Content = append(root.Content, scalar("cluster"), list)
	}
	if c.IsNode() {
		section := &yaml.Node{Kind: yaml.MappingNode}
		disks := &yaml.Node{Kind: yaml.SequenceNode}
		for _, s := range c.Server {
			if s.Key == "disk" {
				disks.Content = append(disks.Content, scalar(s.Value))
			} else {
				section.Content = append(section.Content, scalar(s.Key), scalar(s.Value))
			}
		}
		if len(disks.Content) > 0 {
			section.Content = append(section.Content, scalar("disk"), disks)
		}
		root.Content = append(root.Content, scalar("server"), section)
	}
	var text bytes.Buffer
	encoder := yaml.NewEncoder(&text)
	encoder.SetIndent(2)
	err := errors.Join(encoder.Encode(root), encoder.Close())
	return text.Bytes(), err
}

func scalar(text string) *yaml.Node {
	return &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: text}
}
