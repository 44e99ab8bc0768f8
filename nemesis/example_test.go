package nemesis_test

import (
	"fmt"
	"log"
	"math/rand/v2"
	"time"

	"coup/nemesis"
	"coup/nemesis/catalogue"
)

// Parse accepts the argument of --faults. Here one fault has a weight, and another has a parameter.
func ExampleParse() {
	faults, err := catalogue.Parse("kill-leader:3,loss=35%")
	if err != nil {
		log.Fatal(err)
	}
	for _, f := range faults {
		fmt.Printf("%s (%s)\n", catalogue.Spell(f), f.Class)
	}
	// Unordered output:
	// kill-leader:3 (process)
	// loss=35% (network)
}

// A schedule depends only on the seed. Each fault is healed before the next one is injected, and every selected fault
// gets a turn before any is repeated.
func ExamplePlan() {
	faults, err := catalogue.Parse("kill-leader,isolate-leader")
	if err != nil {
		log.Fatal(err)
	}
	plan := nemesis.Plan(rand.New(rand.NewPCG(1, 0)), faults, nemesis.Timing{Start: 5 * time.Second, End: time.Minute})
	fmt.Println(plan[0].Fault)
	fmt.Println(plan[1].Fault)
	fmt.Println("overlap:", plan[0].HealAt > plan[1].At)
	// Unordered output:
	// kill-leader
	// isolate-leader
	// overlap: false
}

// These links partition n1 from the other two nodes.
func ExampleBetween() {
	for _, link := range nemesis.Between([]string{"n1"}, []string{"n2", "n3"}) {
		fmt.Println(link.From, "->", link.To)
	}
	// Unordered output:
	// n1 -> n2
	// n1 -> n3
	// n2 -> n1
	// n3 -> n1
}
