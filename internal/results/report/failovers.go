package report

import (
	"cmp"
	"fmt"
	"strings"

	"coup/checker/record"
	"coup/checker/stats"
	"coup/internal/format"
)

// Failovers returns the table of the failovers of a run on endpoints, or nil if it saw none.
func Failovers(all []stats.Failover) [][]string {
	if len(all) == 0 {
		return nil
	}
	rows := [][]string{{"at", "cause", "primary", "write outage", "lost commits"}}
	for _, f := range all {
		primary, outage := "no change seen", format.Latency(f.Outage)
		if f.To != "" {
			primary = strings.TrimSpace(f.From + " -> " + f.To)
		}
		if f.Unfinished {
			outage = "at least " + outage
		}
		rows = append(rows, []string{format.Seconds(f.At), cmp.Or(f.Fault, "unknown"), primary, outage, lostCommits(f)})
	}
	return rows
}

func lostCommits(f stats.Failover) string {
	count := format.Count(f.Lost)
	if f.Lost > 1 {
		count += fmt.Sprintf(" in %s", format.Latency(f.LostSpan))
	}
	switch {
	case f.Counted == stats.CountedAll:
		return count
	case f.Counted == stats.CountedNone:
		return "not counted"
	case f.Lost == 0:
		return "none seen"
	}
	return "at least " + count
}

// endpointsTable returns the table of the URLs behind the names of the nodes, or nil if they are not endpoints.
func endpointsTable(all []record.Endpoint) (rows [][]string) {
	if len(all) > 0 {
		rows = append(rows, []string{"node", "used as", "URL"})
	}
	for _, e := range all {
		use := "writer"
		if e.Reader {
			use = "reader"
		}
		rows = append(rows, []string{e.Node, use, e.URL})
	}
	return rows
}
