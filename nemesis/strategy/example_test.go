package strategy_test

import (
	"fmt"
	"math/rand/v2"
	"time"

	"coup/nemesis/strategy"
)

// This strategy partitions the leader until its successor has accepted a write, and then cuts the power to all nodes
// while the former leader rejoins.
func Example() {
	rejoin := strategy.Strategy{
		Name:  "power loss during a rejoin",
		First: []strategy.Move{{Fault: "isolate-leader", Hold: strategy.Hold{Writes: 1}}},
		Episode: func(d strategy.Dice, first strategy.Move) []strategy.Move {
			return []strategy.Move{first, {Fault: "kill-all", After: strategy.WhenHealed, Delay: d.UpTo(time.Second)}}
		},
	}
	for _, move := range rejoin.Episode(strategy.Dice{Rand: rand.New(rand.NewPCG(1, 2))}, rejoin.First[0]) {
		fmt.Println(move.Fault)
	}
	// Output:
	// isolate-leader
	// kill-all
}
