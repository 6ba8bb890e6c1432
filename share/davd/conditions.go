package davd

import (
	"net/http"
	"net/url"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"
)

// The grammar of the header If, from RFC 4918, section 10.4.2.
const conditionPattern = `((?i:not))?\s*(?:<([^>]+)>|\[([^\]]+)\])\s*`

var (
	ifCondition = regexp.MustCompile(conditionPattern)
	ifList      = regexp.MustCompile(`^\s*(?:<([^>]+)>\s*)?\(\s*((?:` + conditionPattern + `)+)\)\s*`)

	errChanged = refusal{http.StatusPreconditionFailed, "the file is not in the state that the request expects"}
)

// conditionList is met if all its conditions are. The header If is met if one of its lists is.
type conditionList struct {
	resource   string // a URL, or "" for the paths of the request
	conditions []condition
}

// condition has either a lock's token or an entity tag.
type condition struct {
	negated     bool
	token, etag string
}

func parseIf(header string) (lists []conditionList, _ error) {
	for resource := ""; header != ""; {
		match := ifList.FindStringSubmatch(header)
		if match == nil {
			return nil, refusal{http.StatusBadRequest, "the header If is not valid"}
		}
		header = header[len(match[0]):]
		if match[1] != "" {
			resource = match[1]
		}
		list := conditionList{resource: resource}
		for _, c := range ifCondition.FindAllStringSubmatch(match[2], -1) {
			list.conditions = append(list.conditions, condition{negated: c[1] != "", token: c[2], etag: c[3]})
		}
		lists = append(lists, list)
	}
	return lists, nil
}

func tokensOf(lists []conditionList) (tokens []string) {
	for _, list := range lists {
		for _, c := range list.conditions {
			if c.token != "" && !c.negated {
				tokens = append(tokens, c.token)
			}
		}
	}
	return tokens
}

// begin checks the locks and the conditional headers, and keeps other requests off the paths until this one ends.
// A request calls it once, before it changes anything.
func (q *request) begin(changes ...change) error {
	lists, err := parseIf(q.http.Header.Get("If"))
	if err != nil {
		return err
	}
	locked := q.locks.begin(changes, q.user.Account, tokensOf(lists))
	if locked == nil {
		q.changes = changes
	}
	if err := q.checkIf(lists, changes); err != nil {
		return err
	}
	if err := q.checkConditions(); err != nil {
		return err
	}
	if locked == errBusy && q.endStalledUpload(changes) {
		return q.begin(changes...)
	}
	return locked
}

func (q *request) checkIf(lists []conditionList, changes []change) error {
	if len(lists) == 0 {
		return nil
	}
	untagged := []string{q.path}
	for _, c := range changes { // clients also send the token of a destination or a directory without its URL
		untagged = append(untagged, c.path, path.Dir(c.path))
	}
	for _, list := range lists {
		paths := untagged
		if list.resource != "" {
			resource, err := url.Parse(list.resource)
			if err != nil {
				continue
			}
			name, ok := q.pathOf(resource)
			if !ok {
				continue
			}
			if name, err = q.storedPath(name); err != nil {
				return err
			}
			paths = []string{name}
		}
		if ok, err := q.isMet(list, paths); ok || err != nil {
			return err
		}
	}
	return errChanged
}

// isMet compares entity tags with the first path, and tokens with all.
func (q *request) isMet(list conditionList, paths []string) (bool, error) {
	for _, c := range list.conditions {
		matches := slices.ContainsFunc(paths, func(name string) bool {
			l, ok := q.ownLock(name)
			return ok && l.token == c.token
		})
		if c.etag != "" {
			stat, err := q.statIfExists(paths[0])
			if err != nil {
				return false, err
			}
			matches = stat != nil && etag(stat) == strings.TrimPrefix(c.etag, "W/")
		}
		if matches == c.negated {
			return false, nil
		}
	}
	return true, nil
}

// checkConditions evaluates HTTP's conditional headers for a change.
func (x *exchange) checkConditions() error {
	header := x.http.Header
	match, noneMatch := strings.Join(header.Values("If-Match"), ","), strings.Join(header.Values("If-None-Match"), ",")
	since, _ := http.ParseTime(header.Get("If-Unmodified-Since"))
	if match == "" && noneMatch == "" && since.IsZero() {
		return nil
	}
	current, err := x.Files.Stat(x.path)
	if err != nil && !isMissing(err) {
		return err
	}
	matches := func(list string) bool {
		return err == nil && slices.ContainsFunc(strings.Split(list, ","), func(tag string) bool {
			tag = strings.TrimSpace(tag)
			return tag == "*" || tag == etag(current)
		})
	}
	modified := err == nil && !since.IsZero() && httpModTime(current).Truncate(time.Second).After(since)
	if match != "" && !matches(match) || match == "" && modified || matches(strings.ReplaceAll(noneMatch, "W/", "")) {
		return errChanged
	}
	return nil
}
