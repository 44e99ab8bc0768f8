package record

import "maps"

// Combinations counts the scripts that a run has played, and the situations in which their faults overlapped.
type Combinations struct {
	Episodes int `json:"episodes,omitempty"` // playings with a proven action
	// Reached counts the episodes that had each situation. A key has the form "crash+partition".
	Reached map[string]int `json:"reached,omitempty"`
}

func mergeCombinations(a, b *Combinations) *Combinations {
	if a == nil {
		return b
	} else if b == nil {
		return a
	}
	merged := &Combinations{Episodes: a.Episodes + b.Episodes, Reached: map[string]int{}}
	maps.Copy(merged.Reached, a.Reached)
	for situation, count := range b.Reached {
		merged.Reached[situation] += count
	}
	return merged
}
