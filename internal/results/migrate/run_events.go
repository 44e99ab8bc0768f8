package migrate

import (
	"cmp"
	"encoding/json"
	"regexp"
	"slices"
	"strings"

	"coup/checker/record"
	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/nemesis/player"
	"coup/nemesis/strategy"
)

// Faults returns today's form of the lines of faults.jsonl.
func (r Run) Faults(stored []Event) []nemesis.Event {
	events := slices.Grow([]nemesis.Event(nil), len(stored))
	for i, line := range stored {
		events = append(events, line.current())
		if r.version == RunVersion {
			continue
		}
		e := &events[i]
		addKind(e)
		e.Fault = r.faultName(e.Fault)
		e.FirstStart = e.FirstStart || e.ID < 0
		readSentences(&e.Outcome)
		if e.Phase == nemesis.Install {
			e.Effect = catalogue.EffectOf(*e)
			e.Load = loadOf(nemesis.Planned{Fault: e.Fault, Brief: e.Brief, Follows: e.Follows, Load: e.Load})
		}
	}
	return events
}

// addKind gives a kind to a custom fault that only the output of its proof command marks as such.
func addKind(e *nemesis.Event) {
	if e.Kind != nil || e.Shown == nil {
		return
	}
	if f, builtIn := catalogue.Find(e.Fault); !builtIn || !slices.Contains(f.Evidence, nemesis.OfCommand) {
		e.Kind = &nemesis.Kind{Class: nemesis.ClassOperator}
	}
}

var (
	hungShutdownText = regexp.MustCompile(`it was still running \S+ after SIG\w+, and was killed`)
	// noRollbackTexts introduce the part of a healed upgrade's reason that is not the error of a step.
	noRollbackTexts = []string{
		"the upgrade cannot be rolled back, so all nodes keep the second program: ",
		"there is no way back, so all nodes stay with the second program: ",
	}
)

// readSentences sets the facts of an outcome that only its reason states.
func readSentences(o *nemesis.Outcome) {
	if o.HungShutdown == nil && hungShutdownText.MatchString(o.Reason) {
		o.HungShutdown = new(true)
	}
	for _, text := range noRollbackTexts {
		if step, _, found := strings.Cut(o.Reason, text); found && o.FailedStep == nil {
			o.FailedStep = new(strings.TrimSuffix(step, "; "))
		}
	}
}

// openingLoads holds the loads under which episodes began when runs did not record them. All others were steady.
var openingLoads = map[string]strategy.Load{
	"kill-isolated-leader": strategy.Focus, "deposed-candidate": strategy.Focus, "kill-all-stalled": strategy.Focus,
	"kill-all-syncing": strategy.Burst, "kill-node": strategy.Burst, "crash-point": strategy.Burst,
	"stall-point": strategy.Burst, player.ChangeRoles: strategy.Burst,
	"torn-write": strategy.Lull, "fail-fsync": strategy.Lull,
}

func loadOf(p nemesis.Planned) string {
	if !p.Brief || p.Follows != 0 || p.Load != "" {
		return p.Load
	}
	return string(cmp.Or(openingLoads[p.Fault], strategy.Steady))
}

// addLoads adds the missing loads to a stored schedule, in place.
func addLoads(schedule []nemesis.Planned) {
	for i, p := range schedule {
		schedule[i].Load = loadOf(p)
	}
}

// Incidents converts the lines of incidents.jsonl, in place.
func (r Run) Incidents(incidents []record.Incident) {
	if r.version == RunVersion {
		return
	}
	for _, incident := range incidents {
		for i, injection := range incident.Injecting {
			if !injection.Custom {
				incident.Injecting[i].Fault = r.faultName(injection.Fault)
			}
		}
	}
}

// An Observation is a line of nodes/status.jsonl of any version.
type Observation struct {
	record.Observation
	State storedHash `json:"state"`
}

// Observations returns today's form of the lines of nodes/status.jsonl.
func Observations(stored []Observation) []record.Observation {
	all := slices.Grow([]record.Observation(nil), len(stored))
	for _, o := range stored {
		o.Observation.State = record.StateHash(o.State)
		all = append(all, o.Observation)
	}
	return all
}

// A storedHash is a text or, up to version 2, possibly a number. The number 0 means no hash.
type storedHash string

// UnmarshalJSON implements json.Unmarshaler.
func (h *storedHash) UnmarshalJSON(data []byte) error {
	var number uint64
	if json.Unmarshal(data, &number) != nil {
		return json.Unmarshal(data, (*string)(h))
	}
	if number != 0 {
		*h = storedHash(record.NumericHash(number))
	}
	return nil
}
