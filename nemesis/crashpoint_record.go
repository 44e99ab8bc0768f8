package nemesis

import "coup/cluster/crashpoint"

// A CrashPoint records one attempt to stop a node at a crash point.
type CrashPoint struct {
	Node    string             `json:"node"` // the node that was armed or, if all were, hit
	Trigger crashpoint.Trigger `json:"trigger"`
	Scope   crashpoint.Scope   `json:"scope,omitempty"`
	// Situation is set for a hit in a round.
	Situation crashpoint.Situation `json:"situation,omitempty"`
	// Long is set if the trigger kept a node down for longer than usual.
	Long bool `json:"long,omitempty"`
	// Everywhere is set if all nodes were armed.
	Everywhere bool `json:"everywhere,omitempty"`
	// Also is the hit of another node in the same attempt, and may have a further one.
	Also *CrashPoint `json:"also,omitempty"`
	// Hit is the node's report. It is nil if no armed point was reached, and the fault then acted at an arbitrary time.
	Hit *crashpoint.Hit `json:"hit,omitempty"`
	// Image is set if the hit was simulated with a crash image, after the workload had ended.
	Image bool `json:"image,omitempty"`
	// Missed is set if a particular point was wanted and not reached. It completes a sentence that starts with "it".
	Missed string `json:"missed,omitempty"`
	// Then is the next hit, during the recovery from this one. Only hits in a heal event have one.
	Then *CrashPoint `json:"then,omitempty"`
}

// Chain returns c and the hits that followed it. c may be nil.
func (c *CrashPoint) Chain() (all []*CrashPoint) {
	for ; c != nil; c = c.Then {
		all = append(all, c)
	}
	return all
}

// Hits returns a record for each node that was hit in this attempt and in those that followed it. c may be nil.
func (c *CrashPoint) Hits() (all []*CrashPoint) {
	for _, attempt := range c.Chain() {
		all = append(all, attempt.AttemptHits()...)
	}
	return all
}

// AttemptHits returns a record for each node that was hit in this attempt.
func (c *CrashPoint) AttemptHits() (all []*CrashPoint) {
	for ; c != nil && c.Hit != nil; c = c.Also {
		all = append(all, c)
	}
	return all
}

// FailedCall reports whether a call was failed with EIO. c may be nil.
func (c *CrashPoint) FailedCall() bool {
	return c != nil && c.Hit != nil && c.Hit.Mode == crashpoint.Fail
}

// AtFirstStart reports whether the attempt was made before the workload began. c may be nil.
func (c *CrashPoint) AtFirstStart() bool { return c != nil && c.Trigger == crashpoint.FirstStart }

// CrashHits are the attempts of one recorded fault, which a replay repeats.
type CrashHits struct {
	Install  *CrashPoint `json:"install"`
	Recovery *CrashPoint `json:"recovery,omitempty"` // while the node recovered from the first hit
}
