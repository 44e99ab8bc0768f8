package replay

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"coup/cluster/crashpoint"
	"coup/internal/format"
	"coup/nemesis"
	"coup/nemesis/catalogue"
)

// A Step is one fault or one crash point hit, described for a person who does not know coup.
type Step struct {
	ID    int    `json:"id"`    // of the fault in the recorded run
	Fault string `json:"fault"` // its name
	// Replaces is the recorded fault, if Fault is a simpler one that does a part of it.
	Replaces string `json:"replaces,omitempty"`
	Point    string `json:"point,omitempty"` // the crash point
	Text     string `json:"text"`            // in complete sentences
}

// Steps describes faults. own lists the system's custom faults, and powerLoss says whether a killed node loses its
// unsynced data.
func Steps(faults []nemesis.Planned, own []nemesis.Fault, powerLoss bool) []Step {
	steps := []Step{}
	for i, p := range faults {
		follows := i > 0 && p.Follows == faults[i-1].ID
		hits := Hits(p)
		for n, hit := range hits {
			steps = append(steps, Step{ID: p.ID, Fault: p.Fault, Point: hit.Hit.Point, Text: describeHit(p, hit, n > 0)})
		}
		if len(hits) > 0 {
			continue
		}
		for _, line := range p.Steps().Lines() {
			steps = append(steps, Step{ID: p.ID, Fault: p.Fault, Text: line})
		}
		if p.Script != "" {
			continue
		}
		fault, _ := catalogue.Find(p.Fault)
		if at := slices.IndexFunc(own, func(f nemesis.Fault) bool { return f.Name == p.Fault }); at >= 0 {
			fault = own[at]
		}
		// A summary ends with how the fault is healed, which the step says more exactly.
		action, _, _ := strings.Cut(cmp.Or(fault.Summary, "inject "+p.Fault), "; ")
		action = strings.TrimSuffix(action, ", whether or not there is a leader")
		text := capitalize(when(p, follows) + action + target(p, fault, follows))
		kills := slices.Contains(fault.Wants(), nemesis.OfDeath) || fault.Kills()
		if kills && powerLoss {
			text += ", and discard unsynced data as in a power loss"
		}
		steps = append(steps, Step{ID: p.ID, Fault: p.Fault, Text: text + ". " + healing(p, fault, kills)})
	}
	return steps
}

func when(p nemesis.Planned, follows bool) string {
	switch {
	case p.State == nil:
		return fmt.Sprintf("at %.1f s, ", p.At.Seconds())
	case !follows:
		return ""
	case p.State.Served:
		return roughly(p.State.Delay) + " after it serves requests again, "
	}
	return roughly(p.State.Delay) + " later, before it has recovered, "
}

func target(p nemesis.Planned, fault nemesis.Fault, follows bool) string {
	switch {
	case p.State == nil || p.State.Target == "" || fault.Role.Is != "" || !strings.Contains(fault.Summary, "one node"):
		return ""
	case follows:
		return " (the same node)"
	case p.State.Target == nemesis.RoleLeader:
		return " (the leader)"
	}
	return " (a follower)"
}

func healing(p nemesis.Planned, fault nemesis.Fault, kills bool) string {
	verb := "Undo that"
	if fault.HoldsMessages {
		verb = "Deliver the held messages"
	} else if fault.Scenario == nemesis.UnderLoad {
		verb = "Stop"
	} else if kills {
		verb = "Restart what is down"
	}
	switch s := p.State; {
	case s == nil:
		return fmt.Sprintf("%s after %s.", verb, roughly(p.HealAt-p.At))
	case s.Writes > 0 && s.Tail < s.Held/2:
		return fmt.Sprintf("%s once clients have completed %s.", verb, format.Of(s.Writes, "write"))
	case s.Held < 50*time.Millisecond:
		return verb + " at once."
	}
	return fmt.Sprintf("%s after %s.", verb, roughly(p.State.Held))
}

func roughly(d time.Duration) string {
	if d.Round(10*time.Millisecond) < time.Second {
		return fmt.Sprintf("%d ms", max(10, d.Round(10*time.Millisecond).Milliseconds()))
	}
	return fmt.Sprintf("%.1f s", d.Seconds())
}

var triggers = map[crashpoint.Trigger]string{
	crashpoint.Lag:        "While a follower that has fallen behind catches up",
	crashpoint.Restart:    "While a node restarts",
	crashpoint.Election:   "During an election",
	crashpoint.Stop:       "While a node shuts down",
	crashpoint.Serve:      "While the leader brings a follower up to date",
	crashpoint.FirstStart: "While the cluster starts on empty disks",
}

// modes completes a sentence about a hit. The first %s is the nodes, and the second the crash point.
var modes = map[crashpoint.Mode]string{
	crashpoint.After:   "cut the power of %s just after %s",
	crashpoint.Before:  "cut the power of %s just before %s",
	crashpoint.Names:   "cut the power of %s just after %s, so that new file names survive and unsynced data does not",
	crashpoint.Torn:    "cut the power of %s during %s, so that only a part of the unsynced data survives",
	crashpoint.Process: "kill %s with SIGKILL just after %s",
	crashpoint.Later:   "cut the power of %s shortly after %s",
	crashpoint.Undone:  "cut the power of %s shortly after %s, before new file names are durable",
	crashpoint.Fail:    "make %[2]s fail with EIO, and cut the power of %[1]s a second later",
	crashpoint.Hold:    "pause or partition %s at %s",
	crashpoint.Stall:   "block the disk of %s at %s, while the rest of the node runs",
}

func describeHit(p nemesis.Planned, hit *nemesis.CrashPoint, later bool) string {
	situation := cmp.Or(triggers[hit.Trigger], "While clients work")
	if f, _ := catalogue.Find(p.Fault); f.Maintenance != "" {
		situation = "While a node runs " + f.Maintenance
	}
	if later && slices.Contains(p.CrashHits.Install.Hits(), hit) {
		situation = "At the same time, on another node"
	} else if later {
		situation = "While it recovers"
	}
	nodes := cmp.Or(map[crashpoint.Scope]string{crashpoint.All: "all nodes", crashpoint.Majority: "a majority"}[hit.Scope],
		"one node")
	action := fmt.Sprintf(cmp.Or(modes[hit.Hit.Mode], "stop %s at %s"), nodes, fmt.Sprintf("%q", hit.Hit.Point))
	if hit.Hit.Mode == crashpoint.Hold || hit.Hit.Mode == crashpoint.Stall {
		return fmt.Sprintf("%s, %s. Undo that after %s.", situation, action, roughly(p.HealAt-p.At))
	}
	return fmt.Sprintf("%s, %s. Restart what is down.", situation, action)
}

func capitalize(text string) string {
	if text[0] < 'a' || text[0] > 'z' {
		return text
	}
	return strings.ToUpper(text[:1]) + text[1:]
}
