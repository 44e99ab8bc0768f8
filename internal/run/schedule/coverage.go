package schedule

import (
	"time"

	"coup/checker"
	"coup/checker/progress"
	"coup/checker/record"
	"coup/history"
	"coup/internal/judge"
	"coup/nemesis"
)

// coverage counts the operations during each type of fault while a run goes on, as the coverage checker will count them
// afterward.
type coverage struct {
	options    checker.Options
	background bool // there are background faults
	plans      []record.Plan
	rows       map[string]*progress.CoverageRow // by fault
	repeats    map[string]int                   // by fault

	past     record.Evidence                  // the healed faults, the observations, and a sample of the successes
	sampled  map[sample]time.Duration         // completion time of the latest sampled operation of each kind
	progress map[int]*progress.WindowProgress // of the active faults, by ID
}

// A sample is a kind of successful operation. coverage keeps at most one of each kind per pollInterval.
type sample struct {
	node string
	f    history.F
}

func newCoverage(spec Spec, run Run) *coverage {
	c := &coverage{options: run.Coverage, background: spec.Background, plans: spec.Requirements(),
		rows: map[string]*progress.CoverageRow{}, repeats: map[string]int{}, sampled: map[sample]time.Duration{},
		progress: map[int]*progress.WindowProgress{}}
	for _, p := range c.plans {
		c.rows[p.Fault] = &progress.CoverageRow{Fault: p.Fault, KeepsQuorum: p.KeepsQuorum, Under: progress.Tries{}}
	}
	return c
}

// injected counts a fault that has just become active.
func (c *coverage) injected(fault string) {
	row := c.rows[fault]
	row.Windows++
	if row.KeepsQuorum {
		row.Owed++
	}
}

// invoked returns the function that counts an operation which starts now, once it has completed.
func (c *coverage) invoked(lanes []*Lane) func(*history.Op, time.Duration) {
	var during []*Active
	for _, l := range lanes {
		if l.Active != nil && !l.Active.Healing {
			during = append(during, l.Active)
		}
	}
	return func(op *history.Op, _ time.Duration) {
		c.sample(op)
		for _, a := range during {
			c.rows[a.Install.Fault].Met(op, !a.Healing)
			if a.Healing || a.Incomplete || op.Invoke < a.Stepped {
				continue
			}
			if c.progress[a.Install.ID] == nil {
				c.progress[a.Install.ID] = new(progress.WindowProgress)
			}
			c.progress[a.Install.ID].Take(op, true)
		}
	}
}

// sample keeps some of the successful operations, which show when each node served.
func (c *coverage) sample(op *history.Op) {
	if op.Outcome != history.OK {
		return
	}
	if last, any := c.sampled[sample{op.Node, op.F}]; !any || op.Return >= last+pollInterval {
		c.sampled[sample{op.Node, op.F}] = op.Return
		c.past.Ops = append(c.past.Ops, *op)
	}
}

// healed removes a healed fault from the count if the coverage checker will not count it: it missed its target, one of
// its steps failed, or it killed nodes that had not served since their restart.
func (c *coverage) healed(install, heal nemesis.Event) {
	delete(c.progress, install.ID)
	fault := judge.Installed(install)
	fault.To = heal.Start
	c.past.Faults = append(c.past.Faults, fault)
	untested := !c.background && (heal.StepError() != "" || c.past.KilledIdle(fault))
	if !untested && heal.Untested == "" && !judge.Missed(install, c.past.Observations) {
		return
	}
	if row := c.rows[install.Fault]; row.Windows > 1 {
		row.Windows--
	} else {
		*row = progress.CoverageRow{Fault: row.Fault, KeepsQuorum: row.KeepsQuorum, Under: progress.Tries{}}
	}
}

// unmet reports whether the coverage of a fault is not sufficient yet.
func (c *coverage) unmet(p record.Plan) bool { return checker.Unmet(p, *c.rows[p.Fault], c.options) }
