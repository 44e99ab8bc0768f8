package failure

import (
	"fmt"
	"strings"

	"coup/internal/format"
	"coup/nemesis"
)

// addCombination adds what a combination has done, which only its heal event records.
func (f *fault) addCombination(heal *nemesis.Event) {
	c := heal.Combination
	f.Combination, f.Links, f.Crashes, f.killedLater = c, heal.Links, heal.Crashes, false
	heal.Processes = c.Killed
	if heal.Connections != nil {
		f.catches = heal.Connections.Catches
	}
}

// removed returns the member that the fault may have removed as a part of a combination, or "".
func (f *fault) removed() string {
	if f.Combination == nil {
		return ""
	}
	return f.Combination.Removed
}

// operation returns the name of the maintenance operation that the fault performs, or "".
func (f *fault) operation() string {
	if f.Combination != nil {
		return f.Combination.Set().Operation
	}
	return nemesis.Recorded(f.Event).Maintenance()
}

// combinationAction describes a combination, without the final period.
func (f *fault) combinationAction() string {
	c := f.Combination
	if len(c.Observed) == 0 {
		removal := ""
		if c.Removed != "" {
			removal = ", which asked to remove the member " + c.Removed
		}
		return fmt.Sprintf("%s was the target of a combination from %s%s (%s=%s)", f.names(f.Targets),
			format.Time(f.begun), removal, f.Fault, c.Requested)
	}
	var clauses []string
	for _, o := range c.Observed {
		clauses = append(clauses, o.Evidence)
	}
	if n := len(clauses); n > 1 {
		clauses[n-1] = "and " + clauses[n-1]
	}
	return fmt.Sprintf("At %s, %s (%s=%s)", format.Time(c.Peak), strings.Join(clauses, ", "), f.Fault, c.Requested)
}
