package overview

import (
	"cmp"
	_ "embed"
	"fmt"
	"html/template"
	"maps"
	"slices"
	"strings"

	"coup/internal/format"
	"coup/internal/results/failurerecord"
	"coup/internal/results/report"
	"coup/internal/secret"
)

//go:embed overview.html
var text string

var section = template.Must(template.New("").Funcs(
	template.FuncMap{"visible": format.Visible, "code": report.WithCode}).Parse(text))

// HTML returns the overview as a part of a page that defines coup's colors.
func (o *Overview) HTML() (template.HTML, error) {
	o = format.AllTexts(o, secret.Named)
	var page strings.Builder
	err := section.Execute(&page, format.Texts(o, format.Readable))
	return template.HTML(page.String()), err
}

// Markdown returns the overview as sections of a summary.
func (o *Overview) Markdown() string {
	o = format.AllTexts(o, secret.Named)
	var b strings.Builder
	text := report.InMarkdown
	fmt.Fprintf(&b, "## Failures: %s\n", o.Counts())
	for _, f := range o.Failures {
		fmt.Fprintf(&b, "\n### %s: %s\n\n", strings.ToUpper(string(f.State)), text(f.Title))
		for _, fact := range append([][]string{{"system", cmp.Or(f.System, "not recorded")}}, f.Facts...) {
			if f.State != failurerecord.Fixed || fact[0] == "system" || strings.HasPrefix(fact[0], "fixed") {
				fmt.Fprintf(&b, "- %s: %s\n", fact[0], text(fact[1]))
			}
		}
		for _, block := range f.Blocks() {
			if f.State != failurerecord.Fixed {
				fmt.Fprintf(&b, "\n%s:\n\n%s\n", block[0], report.CodeBlock(block[1]))
			}
		}
	}
	if len(o.Coverage) > 0 {
		b.WriteString("\n## Never tested\n")
	}
	for _, c := range o.Coverage {
		fmt.Fprintf(&b, "\n%s\n\n", text(c.Line()))
		names := c.ByReason()
		for _, reason := range slices.Sorted(maps.Keys(names)) {
			fmt.Fprintf(&b, "- %s: %s\n", text(names[reason]), text(reason))
		}
	}
	return b.String()
}

// Blocks returns the texts that are shown verbatim, each after its label.
func (f Failure) Blocks() [][2]string {
	all := [][2]string{{"Minimized", f.Steps}, {"To reproduce", f.Command},
		{"To list the commits in between", f.Commits.Log()}, {"To find the one that broke it", f.Commits.Bisect()},
		{"To list it as known", f.Listing}}
	return slices.DeleteFunc(all, func(block [2]string) bool { return block[1] == "" })
}

// A Chart shows one total of the record after each round, the oldest first.
type Chart struct {
	Name, Class string
	Now, Most   int
	Bars        []Bar
}

// A Bar is a rectangle in a chart of 300 by 62 units.
type Bar struct {
	X, Y, Width, Height float64
	Title               string
}

// Charts returns the trends that have something to show.
func (o *Overview) Charts() (charts []Chart) {
	add := func(name, class string, value func(failurerecord.Round) int) {
		c := Chart{Name: name, Class: class}
		for _, round := range o.trend {
			c.Now, c.Most = value(round), max(c.Most, value(round))
		}
		if c.Most == 0 || len(o.trend) < 2 {
			return
		}
		step := 300 / float64(max(len(o.trend), 30))
		for i, round := range o.trend {
			height := max(1, 58*float64(value(round))/float64(c.Most))
			c.Bars = append(c.Bars, Bar{float64(i) * step, 62 - height, 0.8 * step, height,
				fmt.Sprint(round.Began.UTC().Format(minute), ": ", value(round))})
		}
		charts = append(charts, c)
	}
	add("unlisted failures", "open", func(r failurerecord.Round) int { return r.Unlisted })
	add("known failures", "known", func(r failurerecord.Round) int { return r.Known })
	add("fixed failures", "fixed", func(r failurerecord.Round) int { return r.Fixed })
	add("fault types tested", "faults", func(r failurerecord.Round) int { return r.Faults })
	return charts
}
