package sweep

import (
	"fmt"
	"hash/fnv"
	"math/rand/v2"
	"time"

	"coup/cluster"
	"coup/internal/run/runner"
	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/systems/raftnode"
	"coup/workload"
)

// Real configures a sweep on real nodes. Such runs are slow, and each one samples a subset of the possible faults and
// settings.
type Real struct {
	Environment string
	MinNodes    int
	MaxNodes    int
	Faults      []nemesis.Fault                 // each run uses a subset
	Ops         int                             // approximate number of operations per run
	Workload    string                          // empty means workload.Default
	DryRun      func(nodes int) cluster.Cluster // returns an unstarted cluster for capability queries
}

// realFaults is the maximum number of fault types in a run on real nodes. Each fault takes seconds, and a run lasts
// only a minute or two.
const realFaults = 6

// Draw returns the run for a seed, like Options.Draw. In some runs the nodes keep a short log and use small chunks, to
// force snapshot transfers. Other runs use the defaults.
func (s Real) Draw(seed uint64) Run {
	h := fnv.New64a()
	_, _ = h.Write([]byte("real sweep"))
	random := rand.New(rand.NewPCG(seed, h.Sum64()))
	r := runner.Defaults()
	r.Name, r.Environment, r.Seed = fmt.Sprintf("sweep-%d", seed), s.Environment, seed
	r.Nodes = s.MinNodes + random.IntN(s.MaxNodes-s.MinNodes+1)
	r.Rate = pick(random, 60, 100, 200.0)
	r.Keys = pick(random, 2, 4, 8, 16)
	r.Concurrency = pick(random, 6, 10, 16)
	r.OpTimeout = pick(random, time.Second, 1500*time.Millisecond, 2500*time.Millisecond)
	r.Interval = pick(random, 4500*time.Millisecond, 6*time.Second, 9*time.Second)
	r.API = pick(random, raftnode.HTTP, raftnode.GRPC)
	r.Duration = max(r.WarmUp+2*r.Interval, time.Duration(float64(s.Ops)/r.Rate)*time.Second)
	r.Reads = pick(random, workload.Linearizable, workload.Follower, workload.Mixed)
	r.Sessions = random.IntN(2) == 0
	r.ActionLog = random.IntN(2) == 0
	if random.IntN(2) == 0 {
		r.NodeFlags = append(r.NodeFlags, fmt.Sprintf("--snapshot-every=%d", pick(random, 200, 1000)),
			"--snapshot-keep=50", "--snapshot-chunk-bytes=4096")
	}
	if random.IntN(3) == 0 {
		r.NodeFlags = append(r.NodeFlags, "--max-append-bytes=200")
	}
	if random.IntN(3) == 0 {
		r.NodeFlags = append(r.NodeFlags, "--max-leader-ticks=100") // the leader then steps down
	}
	if r.Workload = s.Workload; r.Workload != "" && r.Workload != workload.Default {
		r.Reads, r.Sessions = workload.Linearizable, false // other workloads support only these
	}
	faults := s.draw(random, r.Nodes)
	for len(faults) > 0 && r.Validate(faults) != nil {
		faults = faults[:len(faults)-1]
	}
	if r.Overlap = random.IntN(4) == 0; r.Overlap && r.Validate(faults) != nil {
		r.Overlap = false // the run is too short for overlapping faults
	}
	if random.IntN(3) == 0 {
		// This lets clients see a node's response to a request that timed out.
		r.NodeFlags = append(r.NodeFlags, "--request-timeout=500ms")
	}
	if r.Workload == "" && random.IntN(8) == 0 {
		r.ValueSize, r.Rate = pick(random, 1000, 50_000), 60
	}
	r.Faults = []string{}
	for _, f := range faults {
		r.Faults = append(r.Faults, catalogue.Spell(f))
	}
	run := Run{Options: r, Faults: faults}
	run.Options.Repeat = run.Options.Description(nil).Line("coup run")
	return run
}

// draw chooses a random subset of the faults that a cluster of the given size supports.
func (s Real) draw(random *rand.Rand, nodes int) (faults []nemesis.Fault) {
	world := s.DryRun(nodes)
	most := 2 + random.IntN(realFaults-1)
	for _, i := range random.Perm(len(s.Faults)) {
		if len(faults) < most && s.Faults[i].Check(world) == nil {
			faults = append(faults, s.Faults[i])
		}
	}
	return faults
}

// Arguments returns the coup command-line arguments that perform the run on real nodes.
func (r Run) Arguments() []string { return r.Options.Description(nil).Args() }
