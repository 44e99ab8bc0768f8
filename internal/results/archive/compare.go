package archive

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"coup/checker"
	"coup/checker/record"
	"coup/checker/stats"
	"coup/internal/format"
	"coup/internal/judge"
	"coup/internal/results/rundir"
)

// A Figure is a metric that is measured in each run. Times are in seconds, and shares range from 0 to 1.
type Figure struct {
	Name    string
	More    bool // higher values are better
	IsTime  bool
	IsShare bool
}

// String formats a value of the figure for display.
func (f Figure) String(value float64) string {
	if f.IsTime {
		return format.Latency(time.Duration(value * float64(time.Second)))
	}
	if f.IsShare {
		return fmt.Sprintf("%.0f%%", 100*value)
	}
	return format.Count(int(value + 0.5))
}

// A Row holds the values of one figure in two sets of runs.
type Row struct {
	Figure
	A, B []float64 // one value for each run that has the figure
}

// Change returns the relative change of the median from A to B, where 0.2 means +20%. ok is false if a side has no
// values, or the median of A is zero.
func (r Row) Change() (change float64, ok bool) {
	if len(r.A) == 0 || len(r.B) == 0 || median(r.A) == 0 {
		return 0, false
	}
	return median(r.B)/median(r.A) - 1, true
}

// unlikely is the number of standard deviations by which a rank sum is off by chance only once in a thousand times.
const unlikely = 3.3

// Beyond reports whether the two sets differ by more than the variation within them. It is false for single runs, where
// that is unknown. Small sets must not overlap at all. Larger sets are compared with the Mann-Whitney test, so that one
// outlier cannot hide a change in the other runs.
func (r Row) Beyond() bool {
	if len(r.A) < 2 || len(r.B) < 2 {
		return false
	}
	above := 0.0 // pairs of runs in which B's value is higher; a tie counts half
	for _, a := range r.A {
		for _, b := range r.B {
			above += float64(cmp.Compare(b, a)+1) / 2
		}
	}
	pairs := float64(len(r.A) * len(r.B))
	deviation := math.Sqrt(pairs * float64(len(r.A)+len(r.B)+1) / 12)
	return above == 0 || above == pairs || math.Abs(above-pairs/2) > unlikely*deviation
}

// The results of Assessment for a change that exceeds the variation.
const (
	Better = "better"
	Worse  = "worse"
)

// Assessment classifies the change as Better, Worse or "within the spread". It returns "" if there is no change or too
// little data.
func (r Row) Assessment() string {
	change, known := r.Change()
	switch {
	case !known || change == 0:
		return ""
	case len(r.A) < 2 || len(r.B) < 2:
		return "" // a single run says nothing about the variation
	case !r.Beyond():
		return "within normal variation"
	case change > 0 == r.More:
		return Better
	}
	return Worse
}

// Compare returns the figures of both sets of runs, in display order.
func Compare(a, b []Run) ([]Row, error) {
	var order []Figure
	var sides [2]map[string][]float64
	for i, runs := range [][]Run{a, b} {
		sides[i] = map[string][]float64{}
		for _, r := range runs {
			if err := measure(r, func(f Figure, value float64) {
				if !slices.Contains(order, f) {
					order = append(order, f)
				}
				sides[i][f.Name] = append(sides[i][f.Name], value)
			}); err != nil {
				return nil, err
			}
		}
	}
	// Figures of the whole run come first, followed by those of each fault.
	slices.SortStableFunc(order, func(a, b Figure) int { return cmp.Compare(faultOf(a), faultOf(b)) })
	var rows []Row
	for _, f := range order {
		rows = append(rows, Row{f, sides[0][f.Name], sides[1][f.Name]})
	}
	return rows, nil
}

// faultOf returns the fault that a figure refers to, or "" for a figure of the whole run.
func faultOf(f Figure) string {
	for _, between := range []string{" under ", " from "} {
		if _, fault, found := strings.Cut(f.Name, between); found {
			return fault
		}
	}
	return ""
}

// measure calls addFigure with each figure of a run. If its verdict lacks the faults' impact, it computes
// that from their records.
func measure(r Run, addFigure func(Figure, float64)) error {
	v, err := rundir.LoadVerdict(r.Dir)
	if err != nil {
		return err
	}
	if v.Recovery == nil && slices.ContainsFunc(v.Faults,
		func(f checker.FaultCount) bool { return f.Installed > 0 }) {
		_, evidence, err := judge.Load(r.Dir)
		if err != nil {
			return err
		}
		v.Recovery = stats.Recoveries(stats.Impacts(evidence))
	}
	timed := func(name string, d time.Duration) {
		if d > 0 {
			addFigure(Figure{Name: name, IsTime: true}, d.Seconds())
		}
	}
	if len(v.Stats.Ops) > 0 { // a sweep records only counts
		addFigure(Figure{Name: "throughput", More: true}, v.Stats.Throughput)
	}
	for _, op := range v.Stats.Ops {
		timed("p50 "+string(op.F), op.P50)
		timed("p99 "+string(op.F), op.P99)
	}
	timed("gap", v.Stats.Gap.Length())
	installed := 0
	for i, kind := range v.Recovery {
		if i == 0 {
			installed = kind.Count
			timed("recovery", kind.Median)
			continue
		}
		timed("recovery from "+kind.Fault, kind.Median)
		timed("p99 under "+kind.Fault, kind.P99)
	}
	addFigure(Figure{Name: "faults in force", More: true}, float64(installed))
	for _, row := range v.Coverage.Rows {
		asked, ok := 0, 0
		for _, f := range row.Kinds() {
			asked, ok = asked+row.Of(f).Invoked, ok+row.Of(f).OK
		}
		if asked > 0 {
			addFigure(Figure{Name: "ok under " + row.Fault, More: true, IsShare: true}, float64(ok)/float64(asked))
		}
	}
	return nil
}

// A Condition is a test that makes a comparison fail if it holds, such as "recovery > +20%" or "gap > 5s".
type Condition struct {
	text, figure string
	above        bool
	bound        float64
	relative     bool // bound is a relative change, not a value of B
}

var conditionForm = regexp.MustCompile(`^\s*([^<>]+?)\s*([<>])\s*([+-]?[0-9.]+)\s*(%|[a-zµ]*)\s*$`)

// ParseCondition parses a condition. The error shows valid examples.
func ParseCondition(text string) (Condition, error) {
	parts := conditionForm.FindStringSubmatch(text)
	wrong := fmt.Errorf("%q is not a valid condition: use 'recovery > +20%%', 'throughput < -10%%' or 'gap > 5s'", text)
	if parts == nil {
		return Condition{}, wrong
	}
	c := Condition{text: text, figure: parts[1], above: parts[2] == ">"}
	var err error
	switch parts[4] {
	case "%":
		c.relative = true
		c.bound, err = strconv.ParseFloat(parts[3], 64)
		c.bound /= 100
	case "":
		c.bound, err = strconv.ParseFloat(parts[3], 64)
	default:
		var d time.Duration
		d, err = time.ParseDuration(parts[3] + parts[4])
		c.bound = d.Seconds()
	}
	if err != nil {
		return Condition{}, wrong
	}
	return c, nil
}

// String returns the condition as it was written.
func (c Condition) String() string { return c.text }

// Holds reports whether the condition holds, and returns the measured value. It returns an error if the runs lack the
// figure.
func (c Condition) Holds(rows []Row) (holds bool, value string, err error) {
	i := slices.IndexFunc(rows, func(r Row) bool { return r.Name == c.figure })
	if i < 0 {
		var names []string
		for _, r := range rows {
			names = append(names, r.Name)
		}
		return false, "", fmt.Errorf("%s: neither run has %q; the available figures are %s", c.text, c.figure, strings.Join(names, ", "))
	}
	got, known := rows[i].Change()
	value = fmt.Sprintf("%+.0f%%", 100*got)
	if !c.relative {
		if known = len(rows[i].B) > 0; known {
			got, value = median(rows[i].B), rows[i].String(median(rows[i].B))
		}
	}
	if !known {
		return false, "", fmt.Errorf("%s: only one side has %s", c.text, c.figure)
	}
	if c.above {
		return got > c.bound, value, nil
	}
	return got < c.bound, value, nil
}

// A Fact is a setting or result, with its value in set A and in set B.
type Fact struct{ Name, A, B string }

// Facts returns the names and verdicts of both sets, followed by every other setting or result in which they differ,
// including the runs' options.
func Facts(a, b []Run) []Fact {
	facts := []Fact{{"runs", named(a), named(b)}, both("verdict", a, b, func(r Run) string { return r.Verdict })}
	differ := func(f Fact) {
		if f.A != f.B {
			facts = append(facts, f)
		}
	}
	for _, fact := range []struct {
		name string
		of   func(Run) string
	}{
		{"why", func(r Run) string { return format.FirstSentence(r.Why) }},
		{"system", Run.Called},
		{"version", func(r Run) string { return r.Version }},
		{"program", func(r Run) string { return r.program }},
		{"environment", func(r Run) string { return r.Environment }},
		{"workload", func(r Run) string { return r.Workload }},
		{"nodes", func(r Run) string { return fmt.Sprint(r.Nodes) }},
	} {
		differ(both(fact.name, a, b, fact.of))
	}
	differ(besides("faults", a, b, func(r Run) []string { return r.Faults }))
	options := map[string]bool{}
	for _, r := range slices.Concat(a, b) {
		for name := range r.settings() {
			options[name] = true
		}
	}
	for _, name := range slices.Sorted(maps.Keys(options)) {
		differ(besides(name, a, b, func(r Run) []string { return r.settings()[name] }))
	}
	differ(both("seed", a, b, func(r Run) string { return fmt.Sprint(r.Seed) }))
	return facts
}

func named(runs []Run) string {
	if len(runs) == 1 {
		return runs[0].Name
	}
	return format.Of(len(runs), "run")
}

// both returns a Fact with the distinct values of each set.
func both(name string, a, b []Run, of func(Run) string) Fact {
	side := func(runs []Run) string {
		return cmp.Or(strings.Join(valuesOf(runs, func(r Run) []string { return []string{of(r)} }), ", "), "-")
	}
	return Fact{name, side(a), side(b)}
}

// besides returns a Fact with the values that occur in only one of the sets.
func besides(name string, a, b []Run, of func(Run) []string) Fact {
	inA, inB := valuesOf(a, of), valuesOf(b, of)
	only := func(all, others []string) string {
		left := slices.DeleteFunc(slices.Clone(all), func(v string) bool { return slices.Contains(others, v) })
		return cmp.Or(strings.Join(left, ", "), "-")
	}
	f := Fact{name, only(inA, inB), only(inB, inA)}
	if len(inA) > 1 || len(inB) > 1 {
		f.Name += " on one side only"
	}
	return f
}

func valuesOf(runs []Run, of func(Run) []string) (all []string) {
	for _, r := range runs {
		for _, v := range of(r) {
			if v != "" && !slices.Contains(all, v) {
				all = append(all, v)
			}
		}
	}
	return all
}

// omittedOptions lists the options that settings omits, because they are derived or are already fields of Run.
var omittedOptions = []string{"name", "environment", "system", "workload", "nodes", "faults", "seed",
	"repeat", "schedule", "key_prefix", "overtime_ns"}

// settings returns the run's other options, formatted for display.
func (r Run) settings() map[string][]string {
	var options map[string]any
	if json.Unmarshal(r.options, &options) != nil {
		return nil // the run has no options
	}
	all := map[string][]string{}
	for name, value := range options {
		if slices.Contains(omittedOptions, name) {
			continue
		}
		values, isList := value.([]any)
		if !isList {
			values = []any{value}
		}
		name, isTime := strings.CutSuffix(name, "_ns")
		name = strings.ReplaceAll(name, "_", " ")
		for _, v := range values {
			text := fmt.Sprint(v)
			if number, ok := v.(float64); ok && isTime {
				text = format.Short(time.Duration(number))
			}
			if v != nil && text != "0" && text != "0s" && text != "false" { // zero values count as unset
				all[name] = append(all[name], text)
			}
		}
	}
	return all
}

// Evaluate returns Violation if a condition holds, Inconclusive if one cannot be decided, and otherwise Pass. If there
// are conditions, it first checks the verdicts of the runs in B, because the measurements of a failed run mean nothing.
func Evaluate(conditions []Condition, rows []Row, runsOfB []Run) (verdict record.Verdict, reasons []string) {
	for _, r := range runsOfB {
		if len(conditions) == 0 || r.Verdict == string(record.Pass) {
			continue
		}
		reasons = append(reasons, fmt.Sprintf("%s did not pass: %s", r.Name, r.Verdict))
		if v := record.Verdict(r.Verdict); v == record.Violation || v == record.Unavailable {
			return record.Violation, reasons
		}
	}
	for _, c := range conditions {
		if holds, value, err := c.Holds(rows); err != nil {
			reasons = append(reasons, err.Error())
		} else if holds {
			return record.Violation, append(reasons, fmt.Sprintf("%s: it is %s", c, value))
		}
	}
	if len(reasons) > 0 {
		return record.Inconclusive, reasons
	}
	return record.Pass, nil
}
