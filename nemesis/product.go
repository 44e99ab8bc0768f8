package nemesis

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"coup/cluster"
)

// A Product holds the faults that are specific to one system, in addition to the generic process, network, disk and
// clock faults. The system's package defines it, and a run obtains it through systems.FaultProvider.
type Product struct {
	Faults  []Fault
	Recipes func() []Recipe
	// Events lists the events at which other faults can be injected, as in kill-leader@EVENT.
	Events []Trigger
	// Damages returns the system's own implementation of the corruption faults, if it has stricter requirements than
	// the generic one. It returns nil for a cluster that runs another system.
	Damages func(cluster.Cluster) *Damages
}

// Damages holds a system's implementations of the faults in the group "corruption".
type Damages struct {
	Spoil   func(context.Context, *Scene, Spoil) (Installed, Outcome)
	OldCopy func(context.Context, *Scene) (Installed, Outcome)
}

var (
	products      []Product
	productFaults []Fault
)

// Know registers a product, so that the names of its faults are recognized everywhere, including in the records of
// earlier runs. Call it only from an init function.
func Know(p Product) {
	products = append(products, p)
	productFaults = append(productFaults, p.Faults...)
}

// ProductFaults returns the faults of all registered products. The caller must not modify them.
func ProductFaults() []Fault { return productFaults }

// ProductRecipes returns the recipes of all registered products.
func ProductRecipes() (all []Recipe) {
	for _, p := range products {
		all = append(all, p.Recipes()...)
	}
	return all
}

// A Trigger is an event at which a fault can be injected. The leader is held at the event until the fault is active.
type Trigger struct {
	Event   string
	Summary string // describes when the event occurs
	Cause   string // describes what causes it
	// At returns a variant of the given fault that is injected at this event.
	At func(Fault) Fault
}

// Triggers returns the events of all registered products.
func Triggers() (all []Trigger) {
	for _, p := range products {
		all = append(all, p.Events...)
	}
	return all
}

// At returns a variant of f that is injected at the named event. f must be Instant, so that it can take effect while
// the node is held.
func At(f Fault, event string) (Fault, error) {
	var names []string
	i := slices.IndexFunc(Triggers(), func(t Trigger) bool {
		names = append(names, string(t.Event))
		return string(t.Event) == event
	})
	if i < 0 {
		return Fault{}, fmt.Errorf("%s@%s: there is no such event; use one of %s", f.Name, event, strings.Join(names, ", "))
	}
	if !f.Instant {
		return Fault{},
			fmt.Errorf("%s@%s: only faults that take effect immediately can be injected at an event: kills, pauses and "+
				"partitions",
				f.Name, event)
	}
	return Triggers()[i].At(f), nil
}

// A Spoil returns a corrupted copy of content, which must not be empty, and a description of the corruption.
type Spoil func(content []byte, rng Rand) (changed []byte, what string)

// SystemDamages returns the system's own implementation of the corruption faults, or nil if the generic one applies.
func SystemDamages(c cluster.Cluster) *Damages {
	for _, p := range products {
		if p.Damages != nil && p.Damages(c) != nil {
			return p.Damages(c)
		}
	}
	return nil
}
