package migrate

import (
	"encoding/json"

	"coup/checker/record"
	"coup/checker/stats"
	"coup/nemesis"
	"coup/nemesis/catalogue"
)

// impactSummary holds the fields of a verdict from which its disruptions can be counted in part.
type impactSummary struct {
	Impact   []stats.Impact
	Recovery []stats.Recovery
}

// disruptions returns the leader exits and the failovers whose recovery was timed. Releases before 0.10.0 counted
// nothing else.
func (s impactSummary) disruptions() *record.Disruptions {
	d := new(record.Disruptions)
	for _, took := range s.Recovery {
		if took.Fault == stats.LeaderExit {
			d.LeaderExits = took.Count
		}
	}
	for _, i := range s.Impact {
		fault, _ := catalogue.Find(i.Fault)
		if i.Fault == stats.LeaderExit || fault.Kills() && fault.Role.Is == nemesis.RoleLeader {
			d.AddFailover(i.Recovery)
		}
	}
	return d
}

// addDisruptions completes a scope that does not count them. The scope may be nil.
func addDisruptions(scope jsonObject, s impactSummary) {
	if scope != nil && scope["disruptions"] == nil {
		scope["disruptions"] = s.disruptions()
		scope["undercounted"] = true
	}
}

// addDisruptionsTo applies addDisruptions to an object of a campaign, if it is a verdict with a scope.
func addDisruptionsTo(o jsonObject) {
	scope := valueAt[jsonObject](o, "scope")
	if o["verdict"] == nil || scope == nil || scope["disruptions"] != nil {
		return
	}
	var s impactSummary
	text, _ := json.Marshal(jsonObject{"impact": o["impact"], "recovery": o["recovery"]}) // it was read from JSON
	_ = json.Unmarshal(text, &s)                                                          // the reader reports damage
	addDisruptions(scope, s)
}

// completeCounts adds the recovery times and the disruptions that a verdict.json lacks.
func completeCounts(f *runFile) {
	var s impactSummary
	convertField(f, "impact", func(impact *[]stats.Impact) { s.Impact = *impact })
	convertField(f, "recovery", func(recovery *[]stats.Recovery) { s.Recovery = *recovery })
	if s.Recovery == nil && s.Impact != nil {
		s.Recovery = stats.Recoveries(s.Impact)
		f.fields["recovery"], _ = json.Marshal(s.Recovery) // numbers and strings cannot fail
	}
	convertField(f, "scope", func(scope *jsonObject) { addDisruptions(*scope, s) })
}
