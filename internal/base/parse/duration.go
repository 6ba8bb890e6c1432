package parse

import (
	"math"
	"regexp"
	"strings"
	"time"
)

// durationUnit is a multiple of a unit that time.ParseDuration knows.
type durationUnit struct {
	base   string
	factor time.Duration
}

var durationUnits = map[string]durationUnit{
	"ns": {"ns", 1}, "us": {"us", 1}, "µs": {"us", 1}, "μs": {"us", 1}, "usec": {"us", 1}, "ms": {"ms", 1}, "msec": {"ms", 1},
	"s": {"s", 1}, "sec": {"s", 1}, "secs": {"s", 1}, "second": {"s", 1}, "seconds": {"s", 1},
	"m": {"m", 1}, "min": {"m", 1}, "mins": {"m", 1}, "minute": {"m", 1}, "minutes": {"m", 1},
	"h": {"h", 1}, "hr": {"h", 1}, "hrs": {"h", 1}, "hour": {"h", 1}, "hours": {"h", 1},
	"d": {"h", 24}, "day": {"h", 24}, "days": {"h", 24},
	"w": {"h", 7 * 24}, "week": {"h", 7 * 24}, "weeks": {"h", 7 * 24},
}

var durationTerm = regexp.MustCompile(`^(\d+\.?\d*|\.\d+)\s*(\pL*)\s*`)

// Duration reads a span of time, such as 500ms, 1min, 1h 30m or 1d. A bare number is seconds, as in sleep(1) and
// systemd. Whatever time.ParseDuration accepts has the same value here, negative spans included.
func Duration(text string) (time.Duration, error) {
	rest := strings.TrimSpace(text)
	if d, err := time.ParseDuration(rest); err == nil {
		return d, nil
	}
	bad := func(cause string) (time.Duration, error) {
		return 0, invalid("duration %q %s; want seconds, or a number with ms, s, min, h or d such as 30s or 1h30min", text, cause)
	}
	switch {
	case strings.HasPrefix(rest, "-"):
		return bad("is negative")
	case strings.Contains(rest, ","):
		return bad("is ambiguous: a comma may mark decimals or thousands")
	}
	var sum time.Duration
	for first := true; first || rest != ""; first = false {
		term := durationTerm.FindStringSubmatch(rest)
		if term == nil {
			return bad("is not a number with a unit")
		}
		rest = rest[len(term[0]):]
		unit, known := durationUnits[strings.ToLower(term[2])]
		switch {
		case term[2] == "" && first && rest == "":
			unit = durationUnits["s"]
		case term[2] == "":
			return bad("is ambiguous: " + term[1] + " has no unit")
		case term[2] == "M":
			return bad("is ambiguous: M may be minutes or months")
		case !known:
			return bad("has the unknown unit " + term[2])
		}
		d, err := time.ParseDuration(term[1] + unit.base)
		if err != nil || d > (math.MaxInt64-sum)/unit.factor {
			return bad("is too long")
		}
		sum += d * unit.factor
	}
	return sum, nil
}
