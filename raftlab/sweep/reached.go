package sweep

import (
	"reflect"
	"strings"

	"coup/raftlab/sim"
)

// sum adds two sets of counters, field by field.
func sum(a, b sim.Reached) sim.Reached {
	to, from := reflect.ValueOf(&a).Elem(), reflect.ValueOf(b)
	for i := range to.NumField() {
		to.Field(i).SetInt(to.Field(i).Int() + from.Field(i).Int())
	}
	return a
}

// A Counter is one named field of sim.Reached.
type Counter struct {
	Name  string // for example, "leaders killed in joint"
	Count int
}

// Counters returns the counters of r in declaration order.
func Counters(r sim.Reached) []Counter {
	var all []Counter
	of := reflect.ValueOf(r)
	for i := range of.NumField() {
		name, _, _ := strings.Cut(of.Type().Field(i).Tag.Get("json"), ",")
		all = append(all, Counter{strings.ReplaceAll(name, "_", " "), int(of.Field(i).Int())})
	}
	return all
}

// Enough is the number of runs after which every counter is expected to be nonzero.
const Enough = 100

// rare overrides Enough for rare events. For example, the snapshot of a small state has only one chunk, so its transfer
// cannot be resumed.
var rare = map[string]int{"snapshots resumed": 10 * Enough}

// Missing returns the names of the counters that stayed at zero. These are coverage gaps, even if every run passed. It
// returns nil unless the sweep had everything enabled and at least Enough runs.
func (r Result) Missing(everything bool) []string {
	if !everything || r.Runs < Enough {
		return nil
	}
	var missing []string
	for _, c := range Counters(r.Reached) {
		if c.Count == 0 && r.Runs >= rare[c.Name] {
			missing = append(missing, c.Name)
		}
	}
	return missing
}
