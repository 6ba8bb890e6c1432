package main

import (
	"bytes"
	"fmt"
	"html"
	"math"
)

// dotPlot has one line for each row, and ratios on a logarithmic axis.
type dotPlot struct {
	title, axis string
	series      []series
	rows        []rowResult
}

// series is one kind of mark.
type series struct {
	name  string
	shape string // an SVG element around the origin
	ratio func(rowResult) (float64, bool)
}

// The marks differ in shape as well as in colour.
const (
	blueDot       = `<circle r="5.5" fill="#0072b2"/>`
	orangeDiamond = `<path d="M0-6 6 0 0 6-6 0z" fill="#e69f00"/>`
)

func peersPlot(rows []rowResult) dotPlot {
	against := func(peer, shape string) series {
		return series{"against " + systemTitles[peer], shape, func(r rowResult) (float64, bool) { return r.ratio(systemPool, peer) }}
	}
	return dotPlot{
		title:  "Three nodes against their peers, each with three copies",
		axis:   "speed of dfs ÷ speed of the peer; right of 1, dfs is faster",
		rows:   rows,
		series: []series{against(systemMooseFS, blueDot), against(systemGlusterFS, orangeDiamond)},
	}
}

// The layout, in pixels.
const (
	plotWidth      = 970
	plotLeft       = 440
	plotRight      = plotWidth - 30
	plotTop        = 62
	plotLineHeight = 24
	plotBottomEdge = 54
)

// ticks returns the values 1, 2, 5, 10, … that enclose 0.5, 2 and all marks.
func (p dotPlot) ticks() []float64 {
	least, most := 0.5, 2.0
	for _, row := range p.rows {
		for _, s := range p.series {
			if ratio, ok := s.ratio(row); ok {
				least, most = min(least, ratio), max(most, ratio)
			}
		}
	}
	var ticks []float64
	for exponent := int(math.Floor(math.Log10(least))); ; exponent++ {
		for _, digit := range []float64{1, 2, 5} {
			tick := digit * math.Pow10(exponent)
			if tick <= least {
				ticks = nil
			}
			if ticks = append(ticks, tick); tick >= most {
				return ticks
			}
		}
	}
}

func (p dotPlot) svg() []byte {
	var out bytes.Buffer
	line := func(format string, args ...any) { fmt.Fprintf(&out, format+"\n", args...) }
	text := func(x, y float64, anchor, words string) {
		line(`<text x="%.1f" y="%.1f" text-anchor="%s">%s</text>`, x, y+4, anchor, html.EscapeString(words))
	}
	mark := func(x, y float64, shape string) { line(`<g transform="translate(%.1f %.1f)">%s</g>`, x, y, shape) }
	ticks := p.ticks()
	xOf := func(ratio float64) float64 {
		return plotLeft + (plotRight-plotLeft)*math.Log(ratio/ticks[0])/math.Log(ticks[len(ticks)-1]/ticks[0])
	}
	bottom := plotTop + len(p.rows)*plotLineHeight

	line(`<svg xmlns="http://www.w3.org/2000/svg" width="%d" height="%d" viewBox="0 0 %[1]d %[2]d" font-family="sans-serif" font-size="12">`,
		plotWidth, bottom+plotBottomEdge)
	line(`<rect width="100%%" height="100%%" fill="#fff"/>`)
	line(`<text x="%d" y="24" font-size="15" font-weight="bold">%s</text>`, plotLeft, html.EscapeString(p.title))
	for i, s := range p.series {
		x := float64(plotLeft + 6 + i*(plotRight-plotLeft)/len(p.series))
		mark(x, 45, s.shape)
		text(x+12, 45, "start", s.name)
	}
	for i := 0; i < len(p.rows); i += 2 {
		line(`<rect y="%d" width="100%%" height="%d" fill="#f3f3f3"/>`, plotTop+i*plotLineHeight, plotLineHeight)
	}
	for _, tick := range ticks {
		colour := "#ddd"
		if tick == 1 {
			colour = "#888"
		}
		line(`<path d="M%.1f %dV%d" stroke="%s"/>`, xOf(tick), plotTop, bottom, colour)
		text(xOf(tick), float64(bottom+12), "middle", fmt.Sprintf("%.4g", tick))
	}
	text((plotLeft+plotRight)/2, float64(bottom+34), "middle", p.axis)
	for i, row := range p.rows {
		y := plotTop + (float64(i)+0.5)*plotLineHeight
		text(plotLeft-14, y, "end", row.Title)
		for j := range p.series {
			s := p.series[len(p.series)-1-j] // the first series lies on top
			if ratio, ok := s.ratio(row); ok {
				mark(xOf(ratio), y, s.shape)
			}
		}
	}
	line(`</svg>`)
	return out.Bytes()
}
