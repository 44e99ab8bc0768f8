package report

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"coup/checker"
	"coup/checker/progress"
	"coup/checker/record"
	"coup/checker/stats"
	"coup/history"
	"coup/internal/format"
)

// Operations returns the table of outcomes and latencies by operation type. As in all these tables, the first row is
// the header.
func Operations(s stats.Stats) [][]string {
	rows := [][]string{{"operation", "ok", "fail", "info", "p50", "p99", "max"}}
	for _, op := range s.Ops {
		rows = append(rows, []string{
			op.F.String(), format.Count(op.OK), format.Count(op.Fail), format.Count(op.Info),
			format.Latency(op.P50), format.Latency(op.P99), format.Latency(op.Max),
		})
	}
	return rows
}

// Faults returns the table of fault types, with the operations that succeeded while each was active and the time that
// clients took to recover.
func Faults(r checker.Report) [][]string {
	kinds := slices.DeleteFunc(slices.Clone(operationTypes(r.Coverage.Rows)), func(f history.F) bool {
		return r.Scope != nil && !slices.Contains(r.Scope.Operations, f) &&
			!slices.ContainsFunc(r.Stats.Ops, func(s stats.OpStats) bool { return s.F == f && s.Invoked > 0 })
	})
	rows := [][]string{coveredHeading(kinds...)}
	counts := map[string]checker.FaultCount{}
	for _, c := range r.Faults {
		counts[c.Fault] = c
	}
	recovery := map[string]time.Duration{}
	for _, kind := range r.Recovery {
		recovery[kind.Fault] = kind.Median
	}
	if len(recovery) > 0 {
		rows[0] = append(rows[0], "recovery")
	}
	for _, row := range r.Coverage.Rows {
		c := counts[row.Fault]
		if c.Planned == 0 && c.Installed == 0 && c.Verdict == record.Pass {
			continue // an optional fault of an adaptive run, which the scope lists as skipped
		}
		cells := covered(row, fmt.Sprintf("%d/%d", c.Installed, attempts(c)), kinds...)
		cells[0] = cmp.Or(c.Title, row.Fault)
		if took, known := recovery[row.Fault]; known {
			cells = append(cells, seenAfter(took))
		} else if len(recovery) > 0 {
			cells = append(cells, "-")
		}
		rows = append(rows, cells)
	}
	return rows
}

// attempts returns how often a fault was planned. An adaptive schedule plans a fault just before it injects it.
func attempts(c checker.FaultCount) int {
	return max(c.Planned, c.Installed+c.Skipped+c.Indeterminate+c.Missed)
}

// operationTypes returns the operation types that the rows count.
func operationTypes(rows []progress.CoverageRow) []history.F {
	var all progress.CoverageRow
	for _, row := range rows {
		all.Add(row)
	}
	return all.Kinds()
}

// coveredHeading returns the header for the rows that Covered returns for the same operation types.
func coveredHeading(kinds ...history.F) []string {
	cells := []string{"fault", "injected", "active"}
	for _, f := range kinds {
		cells = append(cells, f.String()+" ok")
	}
	return append(cells, "ok after")
}

// covered returns the table row of the operations that succeeded under a fault.
func covered(row progress.CoverageRow, installed string, kinds ...history.F) []string {
	cells := []string{row.Fault, installed, format.Seconds(row.InForce)}
	for _, f := range kinds {
		c := row.Of(f)
		cells = append(cells, format.Count(c.OK)+"/"+format.Count(c.Invoked))
	}
	return append(cells, format.Count(row.OKAfter))
}

// The maximum number of error rows and fault columns in the table of failures, so that it fits on a page.
const (
	mostFailures = 8
	mostBlamed   = 5
)

// Failures returns the table of errors, broken down by the fault that was active. It returns nil if all operations
// succeeded.
func Failures(s stats.Stats) [][]string {
	if len(s.Failures) == 0 {
		return nil
	}
	hit := map[string]int{}
	for _, f := range s.Failures {
		for fault, n := range f.During {
			hit[fault] += n
		}
	}
	faults := slices.SortedFunc(maps.Keys(hit),
		func(a, b string) int { return cmp.Or(cmp.Compare(hit[b], hit[a]), cmp.Compare(a, b)) })
	faults = faults[:min(len(faults), mostBlamed)]
	rows := [][]string{append([]string{"error", "all", "no fault"}, faults...)}
	others := 0
	for i, f := range s.Failures {
		if i >= mostFailures {
			others += f.Count
			continue
		}
		row := []string{f.Error, format.Count(f.Count), format.Count(f.Calm)}
		for _, fault := range faults {
			row = append(row, format.Count(f.During[fault]))
		}
		rows = append(rows, row)
	}
	if others > 0 {
		rows = append(rows, append([]string{"others", format.Count(others)}, make([]string, len(rows[0])-2)...))
	}
	return rows
}

// Impact returns the table of each fault's effect on clients, or nil if no fault was active.
func Impact(impacts []stats.Impact) [][]string {
	if len(impacts) == 0 {
		return nil
	}
	rows := [][]string{{"fault", "targets", "at", "recovery", "after healing", "p99"}}
	for _, i := range impacts {
		rows = append(rows, []string{i.Fault, strings.Join(i.Targets, " "), format.Seconds(i.At),
			seenAfter(i.Recovery), seenAfter(i.Healed), format.Latency(i.P99)})
	}
	return rows
}

// Recovery returns the table of each fault type's effect on clients, or nil if no fault was active.
func Recovery(kinds []stats.Recovery) [][]string {
	if len(kinds) == 0 {
		return nil
	}
	rows := [][]string{{"fault", "times", "recovery", "longest", "after healing", "p99"}}
	for _, k := range kinds {
		rows = append(rows, []string{k.Fault, format.Count(k.Count), seenAfter(k.Median),
			seenAfter(k.Longest), seenAfter(k.Healed), seenAfter(k.P99)})
	}
	return rows
}

// seenAfter formats the time until an operation succeeded. Zero means that none did.
func seenAfter(d time.Duration) string {
	if d == 0 {
		return "not seen"
	}
	return format.Latency(d)
}
