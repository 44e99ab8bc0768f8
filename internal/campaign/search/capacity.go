package search

import (
	"fmt"
	"math"
	"time"

	"coup/internal/format"
	"coup/nemesis/reconfig"
)

// A Usage is what a cluster takes from the machine, including coup's own process and the clients.
type Usage struct {
	CPUs   float64 // busy on average under faults
	Memory uint64  // bytes
}

// A Room is what the machine has had to spare lately.
type Room struct {
	CPUs    float64 // how many this process may use
	Idle    float64 // how many of them were idle on average
	Memory  uint64  // available bytes; 0 if unknown
	Stalled float64 // the largest share of the time for which a cluster was stalled, or its nodes starved of CPU
}

const (
	// maxAdditional bounds the additional clusters that run at once.
	maxAdditional = 15
	// maxProjects replaces it for a Compose project, whose networks come from the daemon's pool of about thirty.
	maxProjects = 3
	// An additional cluster has smallerNodes nodes, unless the user or the system has chosen their number.
	smallerNodes = 3
	// additionalRate is their part of the rate except in a burst, unless the user has chosen it. Most of an episode is
	// spent waiting for timeouts, so more clusters gain more than more operations do.
	additionalRate = 0.5
	// One additional cluster in largeDataEvery accumulates large values, which make every snapshot expensive.
	largeDataEvery = 3
	// harnessNodes is what coup and its clients cost, in nodes.
	harnessNodes = 2
	// idleCost is the share of a cluster's CPU time that does not depend on the rate, as for heartbeats.
	idleCost = 0.3
	// servingShare is what the workload costs under faults, as a share of its cost without them. Outages save more than
	// bursts add.
	servingShare = 0.75
	// backgroundShare is what an additional cluster costs, as a share of the same work in the first. Its timers are
	// relaxed, and busy CPUs wake each process less often.
	backgroundShare = 0.8
	// lightShare is what a cluster costs under random scripts, as a share of its cost in the opening.
	lightShare = 0.55
	// restartsEvery is how often the restarts of the default run have cost as much as the first start, which also
	// creates the network and the data.
	restartsEvery = 12 * time.Second
	// leastCPUs is the least that a cluster is taken to cost. Faults and checks need CPU time however light the system is.
	leastCPUs = 0.1
	// reservedShare of the CPUs stays free for bursts, restarts and checks.
	reservedShare = 0.1
	// A cluster may later need memoryGrowth times its memory, and checkMemory for the check of its history.
	memoryGrowth = 1.5
	checkMemory  = 80 << 20
	// All clusters together may use memoryPerCPU for each CPU, and leastBudget on any machine that has it.
	memoryPerCPU = 1 << 30
	leastBudget  = 2 << 30

	// What a small server needs at the default rate, and coup's own process beside it.
	nodeCPUs   = 0.13
	nodeMemory = 20 << 20
	coupMemory = 100 << 20

	// The machine is overloaded once a cluster is stalled for stalledShare of the time. Busy CPUs alone do no harm.
	stalledShare = 0.2
)

// A size is what the usage of a cluster depends on.
type size struct {
	nodes int
	rate  float64 // operations per second
}

// A Measurement describes the first cluster of a search that grows, at the end of its warm-up.
type Measurement struct {
	CPUs     float64       // busy on average while it serves without faults
	StartCPU time.Duration // the CPU time that it took to start
	Memory   uint64        // bytes
	Started  time.Duration // how long the environment took to start its nodes
	Formed   time.Duration // how long it took from then until they had a leader
	Reserved time.Duration // the part of its duration that is not for the schedule
	Rate     float64       // the operations per second that it sustains; 0 means those of the plan
	// Removal is what its trial has seen a removed node do. It is nil if that is unknown or doubtful.
	Removal *reconfig.RemovalResult
	Alone   string // why no other cluster may run beside it, as a clause; empty if one may
}

// estimate returns the expected usage under faults of a cluster, which may have another size than the measured one.
func (m Measurement) estimate(measured, of size) Usage {
	nodes := float64(of.nodes+harnessNodes) / float64(measured.nodes+harnessNodes)
	load := idleCost + (1-idleCost)*of.rate/measured.rate
	cpus := servingShare*m.CPUs*load + m.StartCPU.Seconds()/restartsEvery.Seconds()
	return Usage{cpus * nodes, uint64(float64(m.Memory) * nodes)}
}

// carries returns how many more clusters with a usage fit beside the running ones. The CPU time that those are expected
// to need counts even if more is idle now, because a cluster costs little while a fault has stopped it.
func (r Room) carries(each Usage, running ...Usage) int {
	if r.Stalled >= stalledFrom {
		return 0
	}
	cpus, budget, free := r.CPUs, max(leastBudget, r.CPUs*memoryPerCPU), float64(r.Memory)
	for _, u := range running {
		cpus -= u.CPUs
		budget -= u.peakMemory()
		free -= u.peakMemory() - float64(u.Memory)
	}
	if r.Memory > 0 {
		budget = min(budget, free)
	}
	cpus = min(cpus, r.Idle) - reservedShare*r.CPUs
	return max(0, min(each.fitsCPUs(cpus), each.fitsMemory(budget)))
}

// without returns the room that is left once a cluster has started, for which there was room.
func (r Room) without(u Usage) Room {
	r.Idle -= max(leastCPUs, u.CPUs)
	if r.Memory > 0 {
		r.Memory -= u.Memory
	}
	return r
}

// overloaded reports whether the clusters slow each other down.
func (r Room) overloaded() bool {
	return r.Stalled >= stalledShare || r.Memory > 0 && r.Memory < lowMemory
}

// CPUsOfWorker returns how many CPUs coup's own process may keep busy in each worker. It is at least 2, so that a long
// check does not hold up the clients and the nodes' disks.
func (r Room) CPUsOfWorker(workers int) int { return max(2, int(math.Ceil(r.CPUs/float64(workers)))) }

// Warnings returns a sentence for each resource that is unlikely to suffice for clusters of a small server.
func (r Room) Warnings(workers, nodes int) (warnings []string) {
	each := Usage{CPUs: nodeCPUs * float64(nodes+harnessNodes), Memory: coupMemory + uint64(nodes)*nodeMemory}
	lacks := func(resource string, most int) {
		if most = max(most, 1); workers > most {
			warnings = append(warnings, fmt.Sprintf("this machine has %s, enough for about %s of %s. More of them slow "+
				"each other down, and may end inconclusive: consider --workers %d", resource, format.Of(most, "cluster"),
				format.Of(nodes, "node"), most))
		}
	}
	if r.CPUs > 0 {
		lacks(format.Of(int(math.Ceil(r.CPUs)), "CPU"), each.fitsCPUs(r.CPUs))
	}
	if r.Memory > 0 {
		lacks(fmt.Sprintf("%s MiB of free memory", format.Count(int(r.Memory>>20))), each.fitsMemory(float64(r.Memory)))
	}
	return warnings
}

// fitsCPUs and fitsMemory return how many clusters with the usage a resource suffices for.
func (u Usage) fitsCPUs(cpus float64) int { return int(cpus / max(leastCPUs, u.CPUs)) }

func (u Usage) fitsMemory(bytes float64) int { return int(bytes / u.peakMemory()) }

// peakMemory returns the most bytes that the cluster is expected to need.
func (u Usage) peakMemory() float64 { return memoryGrowth*float64(u.Memory) + checkMemory }
