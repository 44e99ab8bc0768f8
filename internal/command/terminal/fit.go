package terminal

import (
	"fmt"
	"slices"
	"strings"

	"coup/internal/format"
)

// A passage is a part of a verdict that can be shortened.
type passage struct {
	lines []string
	least int  // how many lines are always shown; with 0, it is shown whole or not at all
	rank  rank // passages of a lower rank get the spare lines first
	prose bool // it is shortened at its end, because a gap would interrupt a sentence
}

type rank int

const (
	essential rank = iota
	useful
	optional
)

func newPassage(text string, least int, r rank) passage {
	lines := strings.Split(strings.TrimSuffix(text, "\n"), "\n")
	return passage{lines: lines, least: min(least, len(lines)), rank: r}
}

// prose returns a passage that is read from its start, unlike a proof or a traceback.
func prose(text string, least int, r rank) passage {
	p := newPassage(text, least, r)
	p.prose = true
	return p
}

// whole returns a passage that is never shortened.
func whole(text string) passage { return newPassage(text, len(text)+1, essential) }

// fit joins passages, and shortens them to a total of limit lines as far as they allow. It says so if it omits any.
func fit(passages []passage, limit int) string {
	shown := allot(passages, limit)
	if slices.Contains(shown, 0) {
		shown = allot(passages, limit-1)
	}
	var b strings.Builder
	omitted := 0
	for i, p := range passages {
		if shown[i] == 0 {
			omitted++
			continue
		}
		b.WriteString(strings.Join(p.shortened(shown[i]), "\n") + "\n")
	}
	if omitted > 0 {
		fmt.Fprintf(&b, "  The report has %s.\n", format.Of(omitted, "more remark"))
	}
	return b.String()
}

// allot returns how many lines each passage gets.
func allot(passages []passage, limit int) (shown []int) {
	for _, p := range passages {
		shown, limit = append(shown, p.least), limit-p.least
	}
	for r := range optional + 1 {
		for i, p := range passages {
			if lacks := len(p.lines) - p.least; p.rank == r && limit > 0 && (p.least > 0 || lacks <= limit) {
				shown[i], limit = shown[i]+min(lacks, limit), limit-min(lacks, limit)
			}
		}
	}
	return shown
}

// shortened returns n lines. If it can, it omits the middle, because proofs and tracebacks end with what matters most.
func (p passage) shortened(n int) []string {
	if n == len(p.lines) {
		return p.lines
	}
	if p.prose || n <= 3 {
		last := p.lines[n-1]
		if end := strings.LastIndex(last[:max(0, len(last)-3)], " "); end > len(last)/2 &&
			!strings.Contains(last[end:], paintEnds) {
			last = last[:end]
		}
		return append(slices.Clone(p.lines[:n-1]), last+" ...")
	}
	gap := fmt.Sprintf("      ... (%d more lines in the report)", len(p.lines)-n+1)
	return slices.Concat(p.lines[:(n-1)/2], []string{gap}, p.lines[len(p.lines)-n/2:])
}
