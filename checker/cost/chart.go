package cost

import (
	"fmt"
	"math"
	"strings"

	"coup/internal/format"
)

// The chart's axes are logarithmic, from 10^4 to 10^7 operations and from 0.1 s to 1000 s.
const (
	left, top, width, height = 70, 30, 480, 260
	fewest, decadesOfOps     = 4, 3
	shortest, decadesOfTime  = -1, 4
)

func across(ops int) int { return left + int(width*(math.Log10(float64(ops))-fewest)/decadesOfOps) }

func down(seconds float64) int {
	return top + int(height*(1-(math.Log10(max(seconds, 0.1))-shortest)/decadesOfTime))
}

// Chart returns an SVG plot of CPU time against history length, for histories with one key and ten clients.
func Chart(rows []Row) string {
	var b strings.Builder
	fmt.Fprintf(&b, `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 %d %d" width="%[1]d" height="%[2]d" role="img">
<title>CPU time by history length</title>
<style>
svg{--paper:#fff;--ink:#1d2733;--line:#e6eaee;--own:#0b5394;--other:#c8322b;background:var(--paper)}
@media(prefers-color-scheme:dark){svg{--paper:#12171d;--ink:#dfe6ee;--line:#222b35;--own:#7db8f0;--other:#ff6b61}}
text{font:12px system-ui,sans-serif;fill:var(--ink)}.e{text-anchor:end}.m{text-anchor:middle}.g{stroke:var(--line)}
polyline{fill:none;stroke-width:2}.own{stroke:var(--own)}.other{stroke:var(--other)}.lost{stroke-dasharray:6 4}
circle.own{fill:var(--own)}circle.other{fill:var(--other)}
</style>
`, left+width+180, top+height+50)
	for i := range decadesOfOps + 1 {
		ops := int(math.Pow10(fewest + i))
		fmt.Fprintf(&b, `<line class="g" x1="%d" x2="%[1]d" y1="%d" y2="%d"/><text class="m" x="%[1]d" y="%[4]d">%s</text>`+
			"\n",
			across(ops), top, top+height, top+height+18, format.Count(ops))
	}
	for i := range decadesOfTime + 1 {
		seconds := math.Pow10(shortest + i)
		fmt.Fprintf(&b, `<line class="g" x1="%d" x2="%d" y1="%d" y2="%[3]d"/><text class="e" x="%[4]d" y="%d">%v s</text>`+
			"\n",
			left, left+width, down(seconds), left-8, down(seconds)+4, seconds)
	}
	fmt.Fprintf(&b, `<text class="m" x="%d" y="%d">operations</text>`+"\n", left+width/2, top+height+38)
	for _, unknown := range []float64{0, 0.05} {
		b.WriteString(line(rows, unknown, "coup check", "own", func(r Row) *Usage { return &r.Own }))
		b.WriteString(line(rows, unknown, "Porcupine", "other", func(r Row) *Usage { return r.Porcupine }))
	}
	b.WriteString("</svg>\n")
	return b.String()
}

// line plots one algorithm's CPU time for the histories with the given fraction of unknown outcomes. The line is dashed
// if that fraction is not zero, and ends where the algorithm gave up.
func line(rows []Row, unknown float64, name, class string, usage func(Row) *Usage) string {
	var points, dots []string
	var x, y int
	note := ""
	for _, r := range rows {
		u := usage(r)
		if r.Keys != 1 || r.Silent || r.Clients != 10 || r.Unknown != unknown || u == nil {
			continue
		}
		x, y = across(r.Ops), down(u.Processor.Seconds())
		points = append(points, fmt.Sprintf("%d,%d", x, y))
		dots = append(dots, fmt.Sprintf(`<circle class="%s" cx="%d" cy="%d" r="3"/>`, class, x, y))
		if u.GaveUp {
			note = " gives up"
			break
		}
	}
	if len(points) == 0 {
		return ""
	}
	lost, offset := "", -4
	if unknown > 0 {
		lost, offset = " lost", 12
	}
	return fmt.Sprintf(`<polyline class="%s%s" points="%s"/>%s<text x="%d" y="%d">%s%s, %.0f %% unknown</text>`+"\n",
		class, lost, strings.Join(points, " "), strings.Join(dots, ""), x+8, y+offset, name, note, 100*unknown)
}
