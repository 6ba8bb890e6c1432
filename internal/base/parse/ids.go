package parse

import (
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// IDSet is a set of user or group ids. The zero value is empty.
type IDSet []idRange

// idRange includes both of its ends.
type idRange struct{ first, last uint32 }

// Contains reports whether id is in the set.
func (s IDSet) Contains(id uint32) bool {
	return slices.ContainsFunc(s, func(r idRange) bool { return r.first <= id && id <= r.last })
}

var spacedDash = regexp.MustCompile(`\s*-\s*`)

// IDs reads "all", or ids and ranges separated by commas or white space, such as 0,1000-2000. An empty text is the
// empty set.
func IDs(text string) (IDSet, error) {
	const form = "want all, or numbers and ranges such as 0,1000-2000"
	if strings.EqualFold(strings.TrimSpace(text), "all") {
		return IDSet{{0, math.MaxUint32}}, nil
	}
	var set IDSet
	for _, item := range items(spacedDash.ReplaceAllString(text, "-")) {
		from, to, isRange := strings.Cut(item, "-")
		if !isRange {
			to = from
		}
		first, firstErr := strconv.ParseUint(from, 10, 32)
		last, lastErr := strconv.ParseUint(to, 10, 32)
		switch {
		case firstErr != nil || lastErr != nil:
			return nil, invalid("%q is not an id from 0 to %d or a range of two; %s", item, uint32(math.MaxUint32), form)
		case first > last:
			return nil, invalid("the range %q ends before it begins; want %d-%d", item, last, first)
		}
		set = append(set, idRange{uint32(first), uint32(last)})
	}
	return set, nil
}
