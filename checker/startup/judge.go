package startup

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"coup/checker/record"
	"coup/internal/format"
)

// Name is the checker that reports setup errors.
const Name = "setup"

// Patience is how long the sign of a mistake must last before coup stops waiting.
const Patience = 6 * time.Second

// Even after the time for a start, nodes that have only just begun to respond get electionTime to form a cluster, and a
// cluster that has only just formed gets servingTime to serve. A declared failover time adds to both.
const (
	electionTime = 10 * time.Second
	servingTime  = 15 * time.Second
)

// A diagnosis is the most likely explanation of some facts.
type diagnosis struct {
	node    string // whose log is quoted
	symptom string
	err     string // in the client's words; may be empty
	remedy  string
	lasting bool // it shows a mistake, and has done so for Patience
	final   bool // see mistake.final
}

// IsSetupError reports whether the setup is to blame if the cluster never works, and not a fault.
func (f Facts) IsSetupError() bool {
	m := mistakeIn(f.Error.Text)
	return !f.Crashed || m != nil && !m.damage
}

// Hopeless reports whether it is pointless to wait any longer. Without the sign of a mistake it never is before the
// time for a start is over, because the nodes may only be slow.
func (f Facts) Hopeless() bool {
	d := f.diagnose()
	return f.Waited >= f.Ready && f.IsSetupError() && (d.lasting && (d.final || f.Waited >= f.Grace) || f.overdue())
}

// overdue reports whether all nodes respond, but have got no further in the time for a start. The steps of a run each
// have a deadline of their own, which would add up to a multiple of that time.
func (f Facts) overdue() bool {
	grace := electionTime
	if f.Formed {
		grace = servingTime
	}
	return f.Limit > 0 && f.Waited >= f.Limit && f.Unchanged >= grace+f.Failover && !f.Crashed && len(f.Nodes) > 0 &&
		!slices.ContainsFunc(f.Nodes, func(n Node) bool { return n.Error.Count > 0 })
}

// Symptom describes in one line what the run is waiting for, and the remedy if that looks like a mistake.
func (f Facts) Symptom() string {
	d := f.diagnose()
	text := strings.TrimSuffix(d.symptom+": "+format.Shorten(strings.Join(strings.Fields(d.err), " "), 200), ": ")
	if d.lasting {
		text = strings.TrimSuffix(text, ".") + ". This may be a setup error. " + d.remedy
	}
	return text
}

// A HopelessError ends a wait for nodes whose facts are [Facts.Hopeless].
type HopelessError struct{ Facts Facts }

func (e *HopelessError) Error() string { return e.Facts.Symptom() }

// Judge returns the harness error for a cluster that coup has given up on. log returns the last lines of a node's log.
func Judge(f Facts, log func(node string) []string) record.Reason {
	d := f.diagnose()
	text := fmt.Sprintf("After %v, %s.", f.Waited.Round(time.Second), d.symptom)
	if d.err != "" {
		text += "\nThe error: " + d.err
	}
	text += "\n" + d.remedy + " If the nodes only need more time, set `ready` in the system file."
	reason := record.Reason{Verdict: record.Harness, Checker: Name, Text: text}
	for _, line := range log(d.node) {
		reason.Details = append(reason.Details, d.node+" logged: "+line)
	}
	return reason
}

func (f Facts) diagnose() diagnosis {
	var all []diagnosis
	first := ""
	port := fmt.Sprintf(" If %d is not its port for clients, set `port`.", f.Port)
	for _, n := range f.Nodes {
		first = cmp.Or(first, n.ID)
		if d, wrong := f.wrongAddress(n); wrong && mistakeIn(f.Error.Text) == nil {
			all = append(all, d)
		} else if n.Error.Count > 0 && f.Operations == 0 {
			all = append(all, n.Error.diagnose(n.ID, n.ID+" does not serve",
				"Check that the server stays in the foreground, listens on {address} and {port}, "+
					"and reaches its peers."+port))
		}
	}
	if f.ServesReads {
		all = append(all, f.Error.diagnose(first, "reads succeed, but none of "+format.Of(f.Operations, "write")+" has",
			"Check that the client sends writes correctly. "+f.peersRemedy()+
				" If the setup is right, the system has a bug."))
	} else if f.Operations > 0 {
		all = append(all, f.Error.diagnose(first, "none of "+format.Of(f.Operations, "operation")+" has succeeded",
			"Check that the nodes form a cluster, and that the client speaks the server's protocol."+port))
	}
	all = append(all, diagnosis{node: first,
		symptom: "the cluster has not formed: " + cmp.Or(f.Lack, "the nodes do not agree on a leader"),
		remedy: `Check that the client reports the role "leader", in that word, for exactly one node. ` +
			f.peersRemedy()})
	return all[max(0, slices.IndexFunc(all, func(d diagnosis) bool { return d.lasting }))]
}

// peersRemedy returns the advice for nodes that may not have formed a cluster.
func (f Facts) peersRemedy() string {
	if f.Attached {
		return "Check that each node is given its peers, or joins them."
	}
	return "Check that `start` passes {peers} in the server's format, and set `omit_self = true` if the server " +
		"expects only the other nodes."
}

// diagnose explains a symptom by the error. remedy applies unless the error shows a known mistake.
func (e Error) diagnose(node, symptom, remedy string) diagnosis {
	d := diagnosis{node: node, symptom: symptom, err: e.Text, remedy: remedy}
	if m := mistakeIn(e.Text); m != nil {
		d.remedy, d.final, d.lasting = m.remedy, m.final, e.Last-e.First >= Patience
	}
	return d
}

// wrongAddress explains a node that listens, but not where its clients connect.
func (f Facts) wrongAddress(n Node) (d diagnosis, wrong bool) {
	var addresses []string
	var local, udp bool
	for _, s := range n.Sockets {
		if addresses = append(addresses, s.String()); int(s.Address.Port()) != f.Port {
			continue
		}
		if s.Reachable() {
			return d, false
		}
		local, udp = local || s.Address.Addr().IsLoopback(), udp || s.UDP
	}
	d = diagnosis{node: n.ID, err: cmp.Or(n.Error.Text, f.Error.Text), lasting: n.Quiet >= Patience,
		symptom: fmt.Sprintf("%s listens only on %s", n.ID, strings.Join(addresses[:min(len(addresses), 8)], ", "))}
	switch {
	case local:
		d.remedy = "Clients cannot reach a node's localhost: make the server listen on {address} or 0.0.0.0."
	case udp:
		d.remedy = "For a server without TCP, the client must answer the request `ready` once the node responds."
		d.lasting = d.lasting && !f.ReadyRequest
	case n.ServesOn > 0:
		d.symptom = fmt.Sprintf("%s serves on port %d, and not on port %d", n.ID, n.ServesOn, f.Port)
		d.remedy, d.final = fmt.Sprintf("Pass {port} to the server, or set `port = %d`.", n.ServesOn), true
	default: // many servers open the port for their peers long before the one for their clients
		d.symptom += fmt.Sprintf(", and not on port %d", f.Port)
		d.remedy, d.lasting = "Pass {address} and {port} to the server, or set `port` to its port for clients.", false
	}
	return d, len(addresses) > 0
}
