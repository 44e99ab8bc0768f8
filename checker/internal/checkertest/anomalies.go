package checkertest

import (
	"cmp"
	"fmt"
	"strings"

	"coup/checker/record"
)

// Facts lists the anomalies of a finding in a form that does not depend on their wording, such as
// "two-leaders n1 n2 at 51ms; missed-write n1 k at 1s". It is empty only if the finding has no violation.
func Facts(f record.Finding) string {
	var all []string
	for _, r := range record.TimedReasons(record.Violation, f) {
		a := cmp.Or(r.Anomaly, &record.Anomaly{Kind: "no anomaly"})
		text := fmt.Sprintln(a.Kind, a.Rule, strings.Join(a.Nodes, " "), a.Key, "at", a.At)
		all = append(all, strings.Join(strings.Fields(text), " "))
	}
	return strings.Join(all, "; ")
}
