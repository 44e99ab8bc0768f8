package terminal

import (
	"coup/checker/stats"
	"coup/internal/format"
	"coup/internal/results/report"
)

// mostFailovers is the number of failovers that the terminal shows.
const mostFailovers = 12

// failovers prints the table of a run on endpoints.
func (t *Terminal) failovers(all []stats.Failover) {
	if len(all) == 0 {
		return
	}
	t.Printf("%s", t.Table(report.Failovers(all[:min(len(all), mostFailovers)])))
	if more := len(all) - mostFailovers; more > 0 {
		t.Printf("  The report lists %s.\n", format.Of(more, "more failover"))
	}
	t.Printf("\n")
}
