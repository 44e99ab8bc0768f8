package record

import (
	"cmp"
	"maps"
	"slices"
	"time"
)

// Disruptions counts the events that a cluster went through, including those that were parts of larger faults.
type Disruptions struct {
	// Kills counts the actions that killed nodes, and LeaderKills those among them that hit a node whose latest status
	// said that it was the leader.
	Kills       int `json:"kills"`
	LeaderKills int `json:"leader_kills"`
	// LeaderExits counts the leaders that exited at their leadership limit.
	LeaderExits int `json:"leader_exits"`
	// Partitions counts the actions that were proven to cut links between nodes.
	Partitions int `json:"partitions"`
	// Elections counts the times that a new leader was seen after the workload had begun, whatever the reason.
	Elections int `json:"elections,omitempty"`
	// Failovers counts the completed failovers that left a majority, by their length in milliseconds. One lasts from
	// the leader's exit, or the action that took it away, until a new read and a new write have succeeded.
	Failovers map[int64]int `json:"failovers_by_ms,omitempty"`
	// Stalled is the total time in which coup itself or its machine did not run, and LongestStall the longest such period.
	Stalled      time.Duration `json:"stalled_ns,omitempty"`
	LongestStall time.Duration `json:"longest_stall_ns,omitempty"`
}

// AddFailover counts a failover, unless its length is 0, which means that its end was not seen.
func (d *Disruptions) AddFailover(length time.Duration) {
	if length <= 0 {
		return
	}
	if d.Failovers == nil {
		d.Failovers = map[int64]int{}
	}
	d.Failovers[max(1, length.Round(time.Millisecond).Milliseconds())]++
}

// FailoverTimes returns the number of completed failovers, their lower median, and the longest.
func (d *Disruptions) FailoverTimes() (count int, median, longest time.Duration) {
	for _, n := range d.Failovers {
		count += n
	}
	shorter := 0
	for _, ms := range slices.Sorted(maps.Keys(d.Failovers)) {
		longest = time.Duration(ms) * time.Millisecond
		if shorter <= (count-1)/2 {
			median = longest
		}
		shorter += d.Failovers[ms]
	}
	return count, median, longest
}

func mergeDisruptions(a, b *Disruptions) *Disruptions {
	if a == nil || b == nil {
		return cmp.Or(a, b)
	}
	sum := &Disruptions{Kills: a.Kills + b.Kills, LeaderKills: a.LeaderKills + b.LeaderKills,
		LeaderExits: a.LeaderExits + b.LeaderExits, Partitions: a.Partitions + b.Partitions,
		Elections: a.Elections + b.Elections, Stalled: a.Stalled + b.Stalled,
		LongestStall: max(a.LongestStall, b.LongestStall)}
	if len(a.Failovers)+len(b.Failovers) > 0 {
		sum.Failovers = map[int64]int{}
	}
	maps.Copy(sum.Failovers, a.Failovers)
	for ms, n := range b.Failovers {
		sum.Failovers[ms] += n
	}
	return sum
}
