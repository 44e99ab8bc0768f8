package runner

import (
	"fmt"
	"slices"
	"time"

	"coup/cluster"
	"coup/nemesis"
	"coup/nemesis/catalogue"
)

// noteLapses adds to the heal event of a fault the periods in which a supervisor's restart of a node suspended it.
func (w *realtime) noteLapses(install nemesis.Event, heal *nemesis.Event) {
	supervised, ok := w.cluster.(cluster.Supervised)
	if !ok {
		return
	}
	heal.Lapses = lapsesOf(install, *heal, w.start, supervised.Lapses(w.start.Add(install.End)))
	if slices.ContainsFunc(heal.Lapses, func(l nemesis.Lapse) bool { return l.From < heal.Start }) {
		heal.Notes = append(heal.Notes, fmt.Sprintf("A restart by Kubernetes interrupted %s, which counts as active "+
			"only until then.", heal.Fault))
	} else if len(heal.Lapses) > 0 {
		heal.Notes = append(heal.Notes, fmt.Sprintf("During %s, a new pod ran for a moment before its packet rules were "+
			"in place. That time does not count as partitioned.", heal.Fault))
	}
}

// lapsesOf returns the cluster's lapses that concern a fault, on the clock that began at zero.
func lapsesOf(install, heal nemesis.Event, zero time.Time, all []cluster.Lapse) (found []nemesis.Lapse) {
	for _, l := range all {
		lapse := nemesis.Lapse{Node: l.Node, From: l.From.Sub(zero), Why: l.Why}
		if !l.Until.IsZero() {
			lapse.Until = l.Until.Sub(zero)
		}
		target := slices.Contains(install.Targets, l.Node)
		filtered := target && install.ControlPlane != nil || slices.ContainsFunc(install.Links,
			func(link cluster.Link) bool { return link.From == l.Node || link.To == l.Node })
		halted := target && catalogue.Recorded(install).Halts
		if l.Network && filtered && lapse.From < heal.End || l.Process && halted && lapse.From < heal.Start {
			found = append(found, lapse)
		}
	}
	return found
}

// supervise makes the time in which coup cannot reach supervised nodes count as a stall.
func (w *realtime) supervise() {
	if supervised, ok := w.cluster.(cluster.Supervised); ok {
		w.stalls.alsoWhile(supervised.Unreachable)
	}
}

// noteSupervised adds the limits of a supervised cluster to the notes of the verdict.
func (r *running) noteSupervised() {
	if supervised, ok := r.cluster.(cluster.Supervised); ok {
		r.info.Scope.Note(supervised.Notes()...)
	}
}
