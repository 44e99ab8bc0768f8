package batch

import (
	"cmp"
	"fmt"
	"time"

	"coup/internal/format"
	"coup/internal/run/schedule"
)

const (
	// forStories is the fraction of the budget that is reserved for minimizing failures.
	forStories = 0.15
	// mostForStories caps that reserve, so that a soak of several days keeps most of its time.
	mostForStories = time.Hour
	// leastSlot is the minimum time for a cell. In less time, no fault would be injected.
	leastSlot = 40 * time.Second
)

// needed returns the least time for all cells.
func (p Profile) needed() time.Duration {
	slot := leastSlot
	for _, c := range p.Cells {
		slot = max(slot, c.Least*3/2) // see overhead
	}
	fixed, sharing := taken(p.Cells)
	return fixed + slot*time.Duration(sharing)
}

// forReplays returns the time for the replays of earlier failures: a quarter of the budget, if the cells can spare it.
func (p Profile) forReplays() time.Duration { return max(0, min(p.Budget/4, p.Budget-p.needed())) }

// overheadOfInterrupt returns how much of its time a replay needs after an interrupt, to check and to clean up.
func overheadOfInterrupt(slot time.Duration) time.Duration { return min(slot/10, 15*time.Second) }

// Fits returns an error if the budget is too short for the cells.
func (p Profile) Fits() error {
	if needed := p.needed(); needed > p.Budget-p.forStories() {
		least := time.Duration(float64(needed)/(1-forStories)).Round(time.Minute) + time.Minute
		return fmt.Errorf("%v is too short for %s: use %v, or fewer cells", p.Budget, format.Of(len(p.Cells), "cell"), least)
	}
	return nil
}

func (p Profile) forStories() time.Duration {
	return min(time.Duration(forStories*float64(p.Budget)), mostForStories)
}

// taken returns the total time of the cells with a fixed duration, and the number of cells that share the remaining
// time.
func taken(cells []Cell) (fixed time.Duration, sharing int) {
	for _, c := range cells {
		if c.Missing != "" {
			continue
		}
		if fixed += c.ownSlot(); c.Lasts == 0 {
			sharing++
		}
	}
	return fixed, sharing
}

// ownSlot returns the time for a cell with a fixed duration, including overhead, and 0 for any other cell.
func (c Cell) ownSlot() time.Duration { return c.Lasts * 3 / 2 } // see overhead

// slot returns the time for cells[0], given the remaining cells and the remaining time.
func (p Profile) slot(cells []Cell, left time.Duration) time.Duration {
	if own := cells[0].ownSlot(); own > 0 {
		return min(own, left)
	}
	fixed, sharing := taken(cells)
	// Cells take priority over minimization: on a slow machine, the last cells may use the reserve.
	return max((left-p.forStories()-fixed)/time.Duration(sharing), min(leastSlot, left/time.Duration(len(cells))))
}

// overhead returns the time that a command needs beyond its workload: to start the nodes, do the final reads, check and
// clean up.
func overhead(command string, slot time.Duration) time.Duration {
	switch command {
	case "sweep":
		return min(5*time.Second, slot/10)
	case "soak": // it checks as it goes
		return min(slot/3, time.Minute)
	}
	return min(slot/3, 15*time.Second+slot/20)
}

// duration returns the duration or budget with which the cell's command ends within a slot.
func (c Cell) duration(slot time.Duration) time.Duration {
	d := slot - overhead(c.Command[0], slot)
	if c.CrashPoints && d > schedule.LongRun { // the first start and the crash images each add an eighth
		d = max(d*4/5, schedule.LongRun)
	}
	return cmp.Or(c.Lasts, d.Truncate(time.Second))
}

// limit returns the time after which a cell is interrupted, given its slot and the remaining time of the batch.
// A product may need minutes to start or recover, however short its slot is, so a long batch allows a longer overrun.
func (p Profile) limit(slot, left time.Duration) time.Duration {
	return slot + max(slot/5, min(p.forStories()/6, left-slot))
}
