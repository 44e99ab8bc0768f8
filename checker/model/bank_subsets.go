package model

import (
	"slices"

	"coup/checker/internal/hist"
	"coup/checker/record"
	"coup/history"
)

const (
	// mostUncertain is how many additions may be uncertain for a read whose balance is checked by enumeration.
	mostUncertain = 14
	// lastReadsChecked is how many of an account's last reads are checked that way.
	lastReadsChecked = 30
)

// checkLastBalances is the fallback for an account that has too many linearizations to search. It checks the last reads
// one by one: a balance must be the sum of all additions acknowledged before the read, and of some of those that were
// concurrent or of unknown outcome. It reports whether it could check any read.
func checkLastBalances(j *objectCheck) (checked bool) {
	left := lastReadsChecked
	for _, read := range slices.Backward(j.ops) {
		if read.F != history.Read || read.Outcome != history.OK {
			continue
		}
		if left--; left < 0 {
			break
		}
		var certain history.Int
		var uncertain []history.Int
		for _, op := range j.ops {
			switch amount, _ := op.In.(history.Int); {
			case op.F != history.Add || op.Outcome == history.Fail || op.Invoke > read.Return:
			case op.Return < read.Invoke:
				certain += amount
			default:
				uncertain = append(uncertain, amount)
			}
		}
		if len(uncertain) > mostUncertain {
			continue
		}
		checked = true
		possible := []history.Int{certain}
		for _, amount := range uncertain {
			for _, sum := range possible {
				possible = append(possible, sum+amount)
			}
		}
		if held, _ := read.Out.(history.Int); !slices.Contains(possible, held) {
			j.addViolation(record.AnomalyWrongBalance, read, 0,
				"%s read %d in %s at %s, but the acknowledged transfers add up to %d, and no subset of the "+
					"%d concurrent or unacknowledged ones explains the difference.", subject(read), held, j.key,
				hist.Time(read.Return), certain, len(uncertain))
			break
		}
	}
	return checked
}
