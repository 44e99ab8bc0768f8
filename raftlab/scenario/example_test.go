package scenario_test

import (
	"fmt"
	"log"

	"coup/raftlab/scenario"
)

// An isolated leader steps down. After the last line, Run heals the partition and checks that the cluster converges.
func ExampleScenario_Run() {
	s, err := scenario.Parse("isolated-leader", `cluster of 3
tick until cluster.hasLeader
let old be leader
isolate old
tick until old.state is not leader
`)
	if err != nil {
		log.Fatal(err)
	}
	result := s.Run(scenario.Options{})
	fmt.Println(result.Passed, result.Error)
	// Output: true
}
