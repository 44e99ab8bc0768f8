// Package guarantee describes what a system's registers and sets guarantee if they are not linearizable. Users declare
// it as a comma-separated list of terms, such as "stale-reads=5s,failover-loss". docs/guides/guarantees.md defines
// the terms.
package guarantee

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"coup/internal/format"
	"coup/internal/plaintext"
)

// Linearizable is the name of the strictest guarantee, which is the default.
const Linearizable = "linearizable"

// An Allowance is a deviation from linearizability that a system may declare.
type Allowance struct {
	Allowed bool
	Bound   time.Duration // 0 if there is none
}

// A Guarantee is a parsed declaration. The zero value is linearizability.
type Guarantee struct {
	// StaleReads lets a read return the state of an earlier moment. Writes remain linearizable.
	StaleReads Allowance
	// Eventual lets replicas apply writes independently. Its bound is the time that they may take to converge.
	Eventual Allowance

	// MonotonicReads and ReadYourWrites restrict stale reads within a session.
	MonotonicReads, ReadYourWrites bool
	// Sticky ends a session when its process turns to another node or gets an error. Otherwise a session is a process.
	Sticky bool

	// FailoverLoss and UnsyncedLoss let a failover or a power loss undo the latest writes. Their bounds limit the
	// period in which those were acknowledged.
	FailoverLoss, UnsyncedLoss Allowance
}

// A term is one word of a declaration.
type term struct {
	name  string
	set   *bool
	bound *time.Duration // nil if it takes none
}

func (g *Guarantee) terms() []term {
	return []term{
		{"eventual", &g.Eventual.Allowed, &g.Eventual.Bound},
		{"stale-reads", &g.StaleReads.Allowed, &g.StaleReads.Bound},
		{"monotonic-reads", &g.MonotonicReads, nil},
		{"read-your-writes", &g.ReadYourWrites, nil},
		{"sticky", &g.Sticky, nil},
		{"failover-loss", &g.FailoverLoss.Allowed, &g.FailoverLoss.Bound},
		{"unsynced-loss", &g.UnsyncedLoss.Allowed, &g.UnsyncedLoss.Bound},
	}
}

// maxBound is the largest bound. The runner may wait that long for the replicas.
const maxBound = time.Hour

// Parse parses a declaration. An empty one means Linearizable.
func Parse(text string) (Guarantee, error) {
	var g Guarantee
	if text = strings.TrimSpace(text); text == "" || plaintext.Canonical(text, Linearizable) == Linearizable {
		return g, nil
	}
	for word := range strings.SplitSeq(text, ",") {
		if err := g.add(word); err != nil {
			return Guarantee{}, err
		}
	}
	switch sessions := g.MonotonicReads || g.ReadYourWrites; {
	case g.Sticky && !sessions:
		return Guarantee{}, errors.New("sticky only limits sessions: add monotonic-reads or read-your-writes")
	case g.Eventual.Allowed && g.AllowsLoss():
		return Guarantee{}, errors.New("eventual has no single order of writes whose suffix could be lost: " +
			"use stale-reads with failover-loss or unsynced-loss")
	case sessions || g.Eventual.Allowed:
		g.StaleReads.Allowed = true
	}
	return g, nil
}

// add adds one term.
func (g *Guarantee) add(word string) error {
	name, bound, bounded := strings.Cut(word, "=")
	terms, names := g.terms(), []string{Linearizable}
	for _, t := range terms {
		names = append(names, t.name)
	}
	name, bound = plaintext.Canonical(strings.TrimSpace(name), names...), strings.TrimSpace(bound)
	at := slices.IndexFunc(terms, func(t term) bool { return t.name == name })
	switch {
	case name == Linearizable:
		return errors.New("linearizable stands alone: omit it, since it applies wherever no other term allows less")
	case at < 0:
		return fmt.Errorf("there is no guarantee %q: use %s", format.Truncate(name, 40), strings.Join(names, ", "))
	case *terms[at].set:
		return fmt.Errorf("%s appears twice", name)
	case bounded && terms[at].bound == nil:
		return fmt.Errorf("%s takes no bound", name)
	}
	if *terms[at].set = true; !bounded {
		return nil
	}
	d, err := plaintext.ParseDuration(bound)
	if err != nil || d <= 0 || d > maxBound {
		return fmt.Errorf("%s: %q is not a valid bound: use a duration above 0 and up to 1h, such as 5s", name,
			format.Truncate(bound, 40))
	}
	*terms[at].bound = d
	return nil
}

// String returns the declaration in a canonical form that Parse accepts.
func (g Guarantee) String() string {
	if !g.Weak() {
		return Linearizable
	}
	if g.Eventual.Allowed && g.StaleReads.Bound == 0 {
		g.StaleReads.Allowed = false // it is implied
	}
	var words []string
	for _, t := range g.terms() {
		if *t.set && t.bound != nil && *t.bound > 0 {
			words = append(words, t.name+"="+format.Short(*t.bound))
		} else if *t.set {
			words = append(words, t.name)
		}
	}
	return strings.Join(words, ",")
}

// Weak reports whether g is weaker than linearizability.
func (g Guarantee) Weak() bool { return g != Guarantee{} }

// AllowsLoss reports whether an acknowledged write may be lost.
func (g Guarantee) AllowsLoss() bool { return g.FailoverLoss.Allowed || g.UnsyncedLoss.Allowed }

// CatchUp returns how long replicas may take to converge once faults and writes have ended. If the declaration does
// not say, it returns otherwise.
func (g Guarantee) CatchUp(otherwise time.Duration) time.Duration {
	if declared := max(g.Eventual.Bound, g.StaleReads.Bound); declared > 0 {
		return declared
	}
	return otherwise
}

// AppliesTo reports whether a declaration applies to the objects of a model.
func AppliesTo(model string) bool { return model == "" || model == "register" || model == "set" }

// For returns the guarantee for the objects of a model. Only registers and sets can be weaker than their model. The
// result is linearizability if the declaration is invalid, so validate it first.
func For(declaration, model string) Guarantee {
	if !AppliesTo(model) {
		return Guarantee{}
	}
	g, _ := Parse(declaration)
	return g
}
