package nemesis

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"coup/cluster"
)

// Product is what a system can suffer beside what any process, link, disk and clock can. The system's own package has
// it, and systems.FaultProvider hands it to a run.
type Product struct {
	Faults  []Fault
	Recipes func() []Recipe
	// Events are those at which other faults can happen, too: kill-leader@EVENT.
	Events []Trigger
	// Damages is how files of a dead node are damaged, where the product asks more of its nodes than the common rule does;
	// nil for nodes of other products.
	Damages func(cluster.Cluster) *Damages
}

// Damages install the faults of the group rest.
type Damages struct {
	Spoil   func(context.Context, *Scene, Spoil) (Installed, Outcome)
	OldCopy func(context.Context, *Scene) (Installed, Outcome)
}

var products []Product

// Know has names of a product's faults mean something wherever they are read, such as in records of earlier runs. It is
// for init functions.
func Know(p Product) {
	products = append(products, p)
	every = append(every, p.Faults...)
}

// Trigger is an event at which a fault can happen. The leader is held there until the fault is in
// force.
type Trigger struct {
	Event   string
	Summary string // when it happens, for users
	Cause   string // what makes it happen, for users
	// At returns the fault that happens at this event.
	At func(Fault) Fault
}

// Triggers are all events.
func Triggers() (all []Trigger) {
	for _, p := range products {
		all = append(all, p.Events...)
	}
	return all
}

// At returns the fault at an event. It refuses faults that cannot act while a node is held.
func At(f Fault, event string) (Fault, error) {
	var names []string
	i := slices.IndexFunc(Triggers(), func(t Trigger) bool {
		names = append(names, string(t.Event))
		return string(t.Event) == event
	})
	if i < 0 {
		return Fault{}, fmt.Errorf("%s@%s: there is no such event; there are %s", f.Name, event, strings.Join(names, ", "))
	}
	if !f.Instant {
		return Fault{},
			fmt.Errorf("%s@%s: only faults that are in force at once can happen at an event: those that kill, pause or cut links",
				f.Name, event)
	}
	return Triggers()[i].At(f), nil
}
