package parse

import (
	"fmt"
	"math/big"
	"regexp"
	"strings"
)

// maxSize leaves room to add two sizes in an int64.
const maxSize = 1 << 62

var sizePattern = regexp.MustCompile(`^([+-]?(?:\d+\.?\d*|\.\d+))\s*([KMGTP]?)I?B?$`)

// Size reads a number of bytes, such as 4096, 256M or 1.5GiB. K, M, G, T and P are powers of 1024, in either case and
// with or without B or iB. A fraction of a unit is rounded down to whole bytes.
func Size(text string) (int64, error) {
	bad := func(cause string) (int64, error) {
		return 0, invalid("size %q %s; want a number of bytes, or one with K, M, G or T such as 256M or 1.5G", text, cause)
	}
	match := sizePattern.FindStringSubmatch(strings.ToUpper(strings.TrimSpace(text)))
	switch {
	case match == nil && strings.Contains(text, ","):
		return bad("is ambiguous: a comma may mark decimals or thousands")
	case match == nil:
		return bad("is not a number with a known unit")
	}
	number, ok := new(big.Rat).SetString(match[1])
	switch unit := match[2]; {
	case !ok:
		return bad("has too many digits")
	case number.Sign() < 0:
		return bad("is negative")
	case unit != "":
		number.Mul(number, big.NewRat(1<<(10*(1+strings.Index("KMGTP", unit))), 1))
	case strings.Contains(match[1], "."):
		return bad("has a decimal point but no unit")
	}
	bytes := new(big.Int).Quo(number.Num(), number.Denom())
	if bytes.Cmp(big.NewInt(maxSize)) > 0 {
		return bad("is too large")
	}
	return bytes.Int64(), nil
}

// SizeText shows bytes for people, in a form that Size reads.
func SizeText(n uint64) string {
	units := []string{"B", "KiB", "MiB", "GiB", "TiB", "PiB", "EiB"}
	f, i := float64(n), 0
	for f >= 1024 && i < len(units)-1 {
		f, i = f/1024, i+1
	}
	if i == 0 {
		return fmt.Sprintf("%d B", n)
	}
	return fmt.Sprintf("%.1f %s", f, units[i])
}
