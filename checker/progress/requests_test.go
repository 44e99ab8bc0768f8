package progress

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/checker/requests"
	"coup/history"
)

// steadyWrites returns a minute of writes to three keys at two nodes. errorOf decides which of them fail.
func steadyWrites(errorOf func(op *history.Op) string, faults ...record.Fault) record.Evidence {
	e := record.Evidence{Faults: faults, Timeline: record.Timeline{End: time.Minute}}
	for i := range 1200 {
		op := history.Op{Index: int64(2 * i), Completion: int64(2*i + 1), F: history.Write, Key: fmt.Sprint("k", i%3),
			Asked: fmt.Sprint("n", i%2), Forms: fmt.Sprint("f", i%5), Outcome: history.OK, Invoke: at(50 * i),
			Return: at(50*i + 1)}
		if op.Error = errorOf(&op); op.Error != "" {
			op.Outcome = history.Fail
		}
		e.Ops = append(e.Ops, op)
	}
	return e
}

func activeFault(from, to int, routine bool) []record.Fault {
	return []record.Fault{{Name: "f", Attempt: record.Installed, Begun: at(from), Cleared: at(to), Routine: routine}}
}

func TestAKindMustNotOnlyFail(t *testing.T) {
	key := func(op *history.Op) bool { return op.Key == "k1" }
	form := func(op *history.Op) bool { return op.Forms == "f1" }
	keyAtNode := func(op *history.Op) bool { return key(op) && op.Asked == "n1" }
	for name, c := range map[string]struct {
		fails           func(*history.Op) bool
		from, to        int
		faults          []record.Fault
		broken, unknown int
	}{
		"a key":                    {key, 10_000, 35_000, nil, 1, 0},
		"a key, within the limit":  {key, 10_000, 29_000, nil, 0, 0},
		"a key, under a fault":     {key, 10_000, 35_000, activeFault(10_000, 20_000, false), 0, 0},
		"a key, beyond the fault":  {key, 10_000, 45_000, activeFault(10_000, 20_000, false), 1, 0},
		"a form":                   {form, 10_000, 60_000, nil, 1, 0},
		"a form that never worked": {form, 0, 60_000, nil, 0, 1},
		"a key at one node":        {keyAtNode, 10_000, 60_000, nil, 1, 0},
		"a former leader":          {func(op *history.Op) bool { return op.Asked == "n1" }, 10_000, 60_000, nil, 0, 0},
		"a leader for each key": {func(op *history.Op) bool { return key(op) == (op.Asked == "n1") }, 0, 60_000,
			nil, 0, 0},
	} {
		a := newAvailability(steadyWrites(func(op *history.Op) string {
			return map[bool]string{true: "no"}[c.fails(op) && op.Invoke >= at(c.from) && op.Invoke < at(c.to)]
		}, c.faults...), Options{})
		enforceTable(a)
		require.Len(t, a.found.Broken, c.broken, name)
		require.Len(t, a.found.Unknown, c.unknown, name)
		require.Equal(t, "no", a.found.Refusals.MostFrequent, name)
	}
}

// Catches a doubt that rests on a moment of overload or on an election, and a pass although keys keep being refused.
func TestRefusalsThatWereNeverRepeated(t *testing.T) {
	instant := activeFault(9990, 9991, false) // no request overlaps it
	for name, c := range map[string]struct {
		bursts  []int // when the refusals of another key begin
		lasts   int
		faults  []record.Fault
		unknown int
	}{
		"briefly":                {bursts: []int{10_000}, lasts: 300},
		"for longer":             {bursts: []int{10_000}, lasts: 2000, unknown: 1},
		"briefly, but many keys": {bursts: []int{10_000, 20_000, 30_000, 40_000, 50_000}, lasts: 300, unknown: 1},
		"after a brief fault":    {bursts: []int{10_000}, lasts: 2000, faults: instant},
	} {
		e := steadyWrites(func(op *history.Op) string {
			for _, from := range c.bursts {
				if op.Invoke >= at(from) && op.Invoke < at(from+c.lasts) {
					op.Key = fmt.Sprint("retired", from)
					return "too busy"
				}
			}
			return ""
		}, c.faults...)
		e.Timeline.Quiet = time.Minute
		e.Timeline.Final = time.Minute
		a := newAvailability(e, Options{})
		enforceTable(a)
		require.Empty(t, a.found.Broken, name)
		require.Len(t, a.found.Unknown, c.unknown, name)
	}
}

func TestARepetitionMustSucceed(t *testing.T) {
	e := steadyWrites(func(*history.Op) string { return "" })
	require.Empty(t, Availability(e, Options{}).Unknown)
	e.Incidents = []record.Incident{{Kind: record.IncidentDeadline, Goal: GoalRepeated}}
	require.Len(t, Availability(e, Options{}).Unknown, 1)
}

func TestAnInternalErrorNeedsAnExcuse(t *testing.T) {
	for name, c := range map[string]struct {
		faults   []record.Fault
		expected string
		class    string
		excuse   string
	}{
		"no fault":                  {},
		"a fault":                   {faults: activeFault(9000, 11_000, false), excuse: "active-fault"},
		"just healed":               {faults: activeFault(9000, 9990, false), excuse: "resuming"},
		"the node has served again": {faults: activeFault(9000, 9500, false)},
		"maintenance":               {faults: activeFault(9000, 11_000, true)},
		"an audit beside maintenance": {faults: activeFault(9000, 11_000, true), class: "audit",
			excuse: "audit-beside-maintenance"},
		"an audit":            {class: "audit"},
		"declared":            {expected: "open relation", excuse: "expected-error"},
		"another is declared": {expected: "busy"},
	} {
		a := newAvailability(steadyWrites(func(op *history.Op) string {
			op.Class = c.class
			return map[bool]string{true: "could not open relation (XX000)"}[op.Invoke == at(10_000)]
		}, c.faults...), Options{ExpectedErrors: []string{c.expected}})
		a.internalErrors()
		if require.Equal(t, c.excuse == "", len(a.found.Unknown) == 1, name); c.excuse != "" {
			require.Equal(t, c.excuse, a.found.Excuses[0].Rule, name)
		}
	}
}

func TestTheFailoverLimitHoldsForWritesWithoutAFault(t *testing.T) {
	for name, c := range map[string]struct {
		to, outages int
		faults      []record.Fault
		change      func(*history.Op)
	}{
		"beyond the limit":  {to: 22_000, outages: 1},
		"within the limit":  {to: 11_900},
		"under a fault":     {to: 22_000, faults: activeFault(10_000, 21_000, false)},
		"under maintenance": {to: 22_000, faults: activeFault(10_000, 21_000, true)},
		"a pause of the writers": {to: 22_000, change: func(op *history.Op) {
			if op.Invoke > at(11_000) && op.Invoke < at(21_000) {
				op.F = history.Read
			}
		}},
		"a held lock, and a follower": {to: 22_000, change: func(op *history.Op) {
			if op.F = history.Acquire; op.Asked == "n1" {
				op.Error = history.ErrorHeld
			}
		}},
	} {
		a := newAvailability(steadyWrites(func(op *history.Op) string {
			if op.Index%10 == 0 { // reads keep working
				op.F = history.Read
			} else if op.Invoke >= at(10_000) && op.Invoke < at(c.to) {
				if op.Error = "no leader"; c.change != nil {
					c.change(op)
				}
			}
			return op.Error
		}, c.faults...), Options{Failover: 2 * time.Second})
		enforceTable(a)
		require.Len(t, a.found.Broken, c.outages, name)
	}
}

func TestAnInternalErrorOfAStatusRequestNeedsAnExcuse(t *testing.T) {
	for name, c := range map[string]struct {
		first, expected string
		faults          []record.Fault
		unknown         int
	}{
		"no fault":      {unknown: 1},
		"not yet ready": {first: "HTTP 500"},
		"declared":      {expected: "no role"},
		"recovering":    {faults: activeFault(8000, 9000, false)},
	} {
		e := steadyWrites(func(*history.Op) string { return "" }, c.faults...)
		e.Observations = []record.Observation{{Node: "n1", Asked: at(1000), Time: at(1001), Error: c.first},
			{Node: "n1", Asked: at(10_000), Time: at(10_001), Error: "HTTP 500: no role"}}
		a := newAvailability(e, Options{ExpectedErrors: []string{c.expected}})
		a.internalErrors()
		require.Len(t, a.found.Unknown, c.unknown, name)
	}
}

func TestOnlyFinalMembersMustServeEachKind(t *testing.T) {
	for member, broken := range map[string]int{"n1": 1, "n2": 0} {
		e := steadyWrites(func(op *history.Op) string {
			return map[bool]string{true: "no"}[op.Key == "k1" && op.Asked == "n1" && op.Invoke > at(10_000)]
		})
		e.Timeline.Again = at(1000)
		e.Incidents = []record.Incident{{Kind: record.IncidentMembers, Nodes: []string{"n0", member}}}
		a := newAvailability(e, Options{Troubled: true})
		enforceTable(a)
		require.Len(t, a.found.Broken, broken, member)
	}
}

func TestEarlyRefusalsAndThoseOfMaintenanceAreCounted(t *testing.T) {
	e := steadyWrites(func(op *history.Op) string { // n1 is a follower
		return map[bool]string{true: "no"}[op.Asked == "n1" || op.Invoke < at(300)]
	}, activeFault(9000, 11_000, true)...)
	e.Faults[0].Maintenance = []record.MaintenanceCall{{From: at(9100), To: at(9200), Error: "busy"}}
	a := newAvailability(e, Options{})
	require.Equal(t, &record.Refusals{Count: 4, Times: 3, MostFrequent: "no"}, a.found.Refusals)
}

func TestWatchingExcusesInternalErrorsOnlyNearADisturbance(t *testing.T) {
	for name, c := range map[string]struct{ until, failover, timeout, unknown int }{
		"no sign":          {until: 10_000, unknown: 1},
		"an outage":        {until: 12_000},
		"a failover":       {until: 10_000, failover: 12_000},
		"a later failover": {until: 10_000, failover: 30_000, unknown: 1},
		"a timeout":        {until: 10_000, timeout: 9000},
	} {
		e := steadyWrites(func(op *history.Op) string {
			return map[bool]string{true: "XX000"}[op.Invoke >= at(10_000) && op.Invoke <= at(c.until)]
		})
		e.Endpoints, e.Ops[c.timeout/50].Outcome = []record.Endpoint{{Node: "n0"}}, history.Info
		e.Observations = []record.Observation{{Server: "a"}, {Server: "b", Asked: at(c.failover), Time: at(c.failover)}}
		a := newAvailability(e, Options{})
		a.internalErrors()
		require.Len(t, a.found.Unknown, c.unknown, name)
	}
}

func TestARepeatedValueMustBeAccepted(t *testing.T) {
	for process, unknown := range map[int]int{0: 0, requests.FirstRepeatProcess: 1} {
		a := newAvailability(steadyWrites(func(op *history.Op) string {
			op.Process, op.In = process, history.Int(op.Index%7)
			return map[bool]string{true: "no"}[op.In == history.Int(3)]
		}), Options{})
		enforceTable(a)
		require.Len(t, a.found.Unknown, unknown)
	}
}

func TestEachKeyMustSurviveTheLossOfOneNode(t *testing.T) {
	kill := record.Fault{Name: "kill", Attempt: record.Installed, Begun: at(5000), From: at(5000), To: at(50_000),
		Cleared: at(50_000), Down: []string{"n2"}, Halted: []string{"n2"}}
	for until, want := range map[int]int{25_000: 0, 50_000: 1} {
		e := steadyWrites(func(op *history.Op) string {
			if op.Key == "k1" && op.Invoke > kill.From && op.Invoke < at(until) {
				return "no owner"
			}
			return ""
		}, kill)
		e.Plan = []record.Plan{{Fault: "kill", KeepsQuorum: true}}
		a := newAvailability(e, Options{Members: []string{"n0", "n1", "n2"}})
		enforceTable(a)
		require.Len(t, a.found.Broken, want)
	}
}

func TestAKeyThatHitsARateLimitIsInDoubt(t *testing.T) {
	a := newAvailability(steadyWrites(func(op *history.Op) string {
		return map[bool]string{true: "rate limit exceeded"}[op.Key == "k1" && op.Invoke >= at(10_000)]
	}), Options{})
	enforceTable(a)
	require.Empty(t, a.found.Broken)
	require.Len(t, a.found.Unknown, 1)
}

// Catches a limit on the size of values that is blamed on the key to which the probe keeps writing a large one.
func TestAKeyThatGetsOnlyLargeValuesIsInDoubtUnlessOneWasAccepted(t *testing.T) {
	for name, c := range map[string]struct {
		large  func(op *history.Op) bool
		broken int
	}{
		"none was accepted":     {func(op *history.Op) bool { return op.Outcome != history.OK }, 0},
		"some were accepted":    {func(*history.Op) bool { return true }, 1},
		"small ones failed too": {func(op *history.Op) bool { return op.Outcome != history.OK && op.Index%20 == 0 }, 1},
	} {
		e := steadyWrites(func(op *history.Op) string {
			return map[bool]string{true: "refused"}[op.Key == "k1" && op.Invoke >= at(10_000)]
		})
		for i := range e.Ops {
			if c.large(&e.Ops[i]) {
				e.Ops[i].Class = largeValues
			}
		}
		a := newAvailability(e, Options{})
		enforceTable(a)
		require.Len(t, a.found.Broken, c.broken, name)
		require.NotZero(t, a.findings(), name)
	}
}
