package sweep

import (
	"cmp"
	"math"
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

// Enough is the fewest runs of which a sweep requires any event.
const Enough = 100

// mostFalseAlarms bounds the probability that a sweep of a correct node misses any required event by chance.
const mostFalseAlarms = 1e-4

// Lower bounds on the share of runs in which an event occurs, with the default settings of a sweep. Each is well below
// the measured shares, and TestEventsAreAsFrequentAsAssumed checks them.
const (
	commonShare   = 0.2
	uncommonShare = 0.04
	rareShare     = 0.005
)

// infrequent has the share of each event that is not common.
var infrequent = map[string]float64{
	"disks lost":         rareShare,
	"flipped bits found": rareShare,
	"accompanied":        uncommonShare,
	"exits":              uncommonShare,
	"expired":            uncommonShare,
	"failed syncs":       uncommonShare,
	"full disks":         uncommonShare,
	"hand overs":         uncommonShare,
	"lives ended":        uncommonShare,
	"refused":            uncommonShare,
	"snapshots resumed":  uncommonShare,
	"too late":           uncommonShare,
	"torn writes":        uncommonShare,
}

// share returns a lower bound on the share of runs in which the named event occurs.
func share(event string) float64 { return cmp.Or(infrequent[event], commonShare) }

// chanceOfMissing returns an upper bound on the probability that none of the runs reaches the named event.
func chanceOfMissing(event string, runs int) float64 { return math.Pow(1-share(event), float64(runs)) }

// Missing returns the names of the counters that stayed at zero although chance cannot explain that. These are coverage
// gaps, even if every run passed. It returns nil unless the sweep had at least Enough runs, and everything is set: the
// shares of the events are known only for the default settings.
func (r Result) Missing(everything bool) []string {
	if !everything || r.Runs < Enough {
		return nil
	}
	counters := Counters(r.Reached)
	limit := mostFalseAlarms / float64(len(counters))
	var missing []string
	for _, c := range counters {
		if c.Count == 0 && chanceOfMissing(c.Name, r.Runs) < limit {
			missing = append(missing, c.Name)
		}
	}
	return missing
}
