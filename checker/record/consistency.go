package record

import (
	"cmp"
	"path"
	"slices"
	"time"
)

// Consistency holds what a run measured for a guarantee that is weaker than linearizability. The figures are what the
// history proves, so the true ones may be higher.
type Consistency struct {
	Guarantee string `json:"guarantee"` // as declared, in canonical form
	// Held lists the stronger guarantees that the history also satisfies.
	Held []string `json:"held,omitempty"`
	// StaleReads counts the reads that missed a write which had taken effect before they began, and was not lost.
	// Staleness is the longest time between such a write and read.
	StaleReads int           `json:"stale_reads"`
	Staleness  time.Duration `json:"staleness_ns"`
	// Losses has an entry for each failover or power loss at which the guarantee allows a loss, even if there was none. A
	// verdict that combines several runs keeps only the first 200 entries that lost something.
	Losses []Loss `json:"losses,omitempty"`
	// LostWrites is the sum of the writes that were lost as the guarantee allows. LargestLoss lost the most of them, and
	// LongestLoss is the longest Period.
	LostWrites  int           `json:"lost_writes"`
	LargestLoss Loss          `json:"largest_loss,omitzero"`
	LongestLoss time.Duration `json:"longest_loss_ns"`
}

// A Loss describes a failover or a power loss, or several that overlap, and the writes that it undid.
type Loss struct {
	Span           // when it happened, as closely as the record shows
	Failover  bool `json:"failover,omitempty"`
	PowerLoss bool `json:"power_loss,omitempty"`
	// Assumed is true if no status shows the failover, because nodes report no roles or the record ends too early.
	Assumed   bool   `json:"assumed,omitempty"`
	OldLeader string `json:"old_leader,omitempty"`
	NewLeader string `json:"new_leader,omitempty"`
	Faults    []int  `json:"faults,omitempty"` // the IDs of the faults that were active
	// Writes counts the acknowledged writes that are provably gone. Period is the time from the oldest to the newest of
	// them, and Examples lists the first ones.
	Writes   int           `json:"writes"`
	Period   time.Duration `json:"period_ns"`
	Examples []Operation   `json:"examples,omitempty"`
	// In is the directory of the run that the times refer to, if the verdict combines several runs.
	In string `json:"in,omitempty"`
}

// Cause returns a noun phrase for what happened, without an article.
func (l Loss) Cause() string {
	failover := "failover"
	if l.Assumed {
		failover = "assumed failover"
	}
	switch {
	case l.Failover && l.PowerLoss:
		return failover + " and power loss"
	case l.Failover:
		return failover
	}
	return "power loss"
}

// in returns a copy of c whose losses name the directory of their run. It returns nil if c is nil.
func (c *Consistency) in(dir string) *Consistency {
	if c == nil {
		return nil
	}
	located := *c
	located.Losses = slices.Clone(c.Losses)
	for i, l := range located.Losses {
		located.Losses[i].In = path.Join(dir, l.In)
	}
	if c.LostWrites > 0 {
		located.LargestLoss.In = path.Join(dir, c.LargestLoss.In)
	}
	return &located
}

// maxLosses bounds Consistency.Losses, which would otherwise grow with the length of a soak.
const maxLosses = 200

func mergeConsistency(a, b *Consistency) *Consistency {
	if a == nil || b == nil {
		return cmp.Or(a, b)
	}
	sum := *a
	sum.Held = Intersection(a.Held, b.Held)
	sum.StaleReads, sum.Staleness = a.StaleReads+b.StaleReads, max(a.Staleness, b.Staleness)
	sum.LostWrites, sum.LongestLoss = a.LostWrites+b.LostWrites, max(a.LongestLoss, b.LongestLoss)
	if b.LargestLoss.Writes > a.LargestLoss.Writes {
		sum.LargestLoss = b.LargestLoss
	}
	sum.Losses = slices.DeleteFunc(slices.Concat(a.Losses, b.Losses), func(l Loss) bool { return l.Writes == 0 })
	sum.Losses = sum.Losses[:min(len(sum.Losses), maxLosses)]
	return &sum
}
