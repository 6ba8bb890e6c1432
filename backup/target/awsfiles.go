package target

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"gopkg.in/ini.v1"

	"dfs/internal/base/errors"
	"dfs/internal/base/parse"
)

// awsFiles is the content of the config file and the credentials file of AWS.
type awsFiles struct {
	profileName          string
	configPath, keysPath string
	sections             []awsSection // later ones override earlier ones
	unread               error        // why a file that may name the server was left out
}

// awsSection is a section such as [profile work] or [services home]. A heading without a kind is a profile's.
type awsSection struct {
	path, heading string
	kind, name    string
	settings      map[string]string // a nested setting is named like s3.endpoint_url
}

const (
	profileKind  = "profile"
	servicesKind = "services"
)

var (
	// groupStart matches a line such as "s3 =".
	groupStart = regexp.MustCompile(`^([\w-]+)[\s\pZ]*[=:][\s\pZ]*([#;].*)?$`)
	// endpointLike matches the names under which people try to give the S3 server.
	endpointLike = regexp.MustCompile(`^\W*(aws.|s3.|s3api.)*endpoint(.?url)?(.s3)?(\W.*)?$`)
)

func readAWSFiles(dir string, getenv func(string) string) (*awsFiles, error) {
	f := &awsFiles{
		profileName: cmp.Or(strings.TrimSpace(getenv("AWS_PROFILE")), "default"),
		configPath:  cmp.Or(getenv("AWS_CONFIG_FILE"), filepath.Join(dir, "config")),
		keysPath:    cmp.Or(getenv("AWS_SHARED_CREDENTIALS_FILE"), filepath.Join(dir, "credentials")),
	}
	for _, path := range []string{f.configPath, f.keysPath} {
		text, err := os.ReadFile(path)
		if unlessMissing(err) != nil && getenv("AWS_ACCESS_KEY_ID") == "" {
			return nil, err
		}
		if _, unseen := os.Lstat(path); unseen == nil || path == getenv("AWS_CONFIG_FILE") {
			f.unread = cmp.Or(f.unread, err)
		}
		if err := f.add(path, string(text)); err != nil {
			return nil, err
		}
	}
	return f, nil
}

func (f *awsFiles) add(path, text string) error {
	options := ini.LoadOptions{InsensitiveKeys: true, SpaceBeforeInlineComment: true, IgnoreContinuation: true}
	file, err := ini.LoadSources(options, flatten(parse.Pasted(text)))
	if err != nil { // the parser's error quotes the line
		return errors.New(errors.KindInvalid, "%s must be UTF-8 with lines of [profile] or name = value", path)
	}
	for _, section := range file.Sections() {
		s := awsSection{path: path, heading: section.Name(), kind: profileKind, settings: section.KeysHash()}
		words := strings.Fields(s.heading)
		if len(words) > 1 && (words[0] == profileKind || words[0] == servicesKind) {
			s.kind, words = words[0], words[1:]
		}
		s.name = strings.Trim(strings.Join(words, " "), `"'`)
		f.sections = append(f.sections, s)
	}
	return nil
}

// flatten puts the name of a group before each setting that is indented below it. The nesting of the INI parser
// ignores the depth, so it fails if a whole section is indented.
func flatten(text string) (flat []byte) {
	group, groupIndent := "", 0
	for line := range strings.Lines(text) {
		indent := strings.IndexFunc(line, func(r rune) bool { return !unicode.IsSpace(r) })
		line = strings.TrimSpace(line)
		if line == "" || line[0] == '#' || line[0] == ';' {
			continue
		}
		if indent <= groupIndent || line[0] == '[' {
			group = ""
		}
		flat = append(flat, group+line+"\n"...)
		if start := groupStart.FindStringSubmatch(line); start != nil && group == "" {
			group, groupIndent = start[1]+".", indent
		}
	}
	return flat
}

func (f *awsFiles) settings(kind, name string) (merged map[string]string, found bool) {
	merged = map[string]string{}
	for _, s := range f.sections {
		if s.kind == kind && s.name == name {
			maps.Copy(merged, s.settings)
			found = true
		}
	}
	return merged, found
}

func (f *awsFiles) profile() map[string]string {
	settings, _ := f.settings(profileKind, f.profileName)
	return settings
}

// endpoint returns the profile's S3 server, or "". The groups within a profile are those of awscli-plugin-endpoint.
func (f *awsFiles) endpoint() string {
	profile := f.profile()
	services, _ := f.settings(servicesKind, profile[servicesKind])
	return cmp.Or(services["s3.endpoint_url"], profile["s3.endpoint_url"], profile["s3api.endpoint_url"],
		profile["endpoint_url"])
}

// checkMeansAmazon is for a profile without an endpoint. It fails at any sign that the user meant to give one.
func (f *awsFiles) checkMeansAmazon() error {
	if f.unread != nil {
		return f.unread
	}
	profile, found := f.settings(profileKind, f.profileName)
	if !found && f.profileName != "default" {
		return fmt.Errorf("AWS_PROFILE is %q, and %s has no such profile", f.profileName, f.configPath)
	}
	services := profile[servicesKind]
	if _, found := f.settings(servicesKind, services); !found && services != "" {
		return fmt.Errorf("%s has no section %q", f.configPath, "[services "+services+"]")
	}
	for _, s := range f.sections {
		for name, value := range s.settings {
			if value != "" && endpointLike.MatchString(name) && !f.isForAnotherProfile(s) {
				return s.unusedEndpoint(f.profileName)
			}
		}
	}
	return nil
}

func (s awsSection) unusedEndpoint(profile string) error {
	place := fmt.Sprintf("under %q", "["+s.heading+"]")
	if s.heading == ini.DefaultSection {
		place = "outside any profile"
	}
	need := "endpoint_url = URL in its own section"
	if s.kind == servicesKind {
		need = fmt.Sprintf(`the line %q, and endpoint_url must be indented below "s3 ="`, "services = "+s.name)
	}
	return fmt.Errorf("the endpoint %s in %s has no effect: the profile %q needs %s", place, s.path, profile, need)
}

func (f *awsFiles) isForAnotherProfile(s awsSection) bool {
	if s.kind == servicesKind {
		used := slices.ContainsFunc(f.sections, func(p awsSection) bool { return p.settings[servicesKind] == s.name })
		return used && f.profile()[servicesKind] != s.name
	}
	name := strings.TrimPrefix(strings.ToLower(s.name), profileKind)
	name = strings.TrimFunc(name, func(r rune) bool { return unicode.IsSpace(r) || unicode.IsPunct(r) })
	resemblesOurs := s.name == f.profileName || strings.EqualFold(name, f.profileName)
	return !resemblesOurs && s.heading != ini.DefaultSection
}
