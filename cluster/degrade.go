package cluster

import (
	"context"
	"fmt"
	"time"
)

// A Disturbance is a way to degrade a link without cutting it.
type Disturbance string

const (
	Loss      Disturbance = "loss"      // a fraction of the packets is dropped
	Duplicate Disturbance = "duplicate" // a fraction of the packets arrives twice
	Corrupt   Disturbance = "corrupt"   // a fraction is corrupted, and fails the receiver's checksum
	Limit     Disturbance = "limit"     // packets above a rate limit are dropped
	Delay     Disturbance = "delay"     // all packets are delayed
	Reorder   Disturbance = "reorder"   // a fraction is held back, so that later packets overtake it
	Silence   Disturbance = "silence"   // established connections hang, and new ones are refused
	Refuse    Disturbance = "refuse"    // established connections keep working, and new ones are refused
)

// A Degradation is a Disturbance with its parameters. Only the fields that apply to Kind are set.
type Degradation struct {
	Kind Disturbance `json:"kind"`
	// Share is the fraction of packets affected, in (0, 1]. It applies to Loss, Duplicate, Corrupt and Reorder.
	Share float64 `json:"share,omitempty"`
	Rate  int     `json:"rate,omitempty"` // for Limit: packets per second, at least 1
	// Delay is the mean one-way delay for Delay, and the time for which packets are held back for Reorder.
	Delay time.Duration `json:"delay_ns,omitempty"`
}

func (d Degradation) String() string {
	switch d.Kind {
	case Loss, Duplicate, Corrupt:
		return fmt.Sprintf("%s of %g%%", d.Kind, 100*d.Share)
	case Reorder:
		return fmt.Sprintf("%s of %g%% by %v", d.Kind, 100*d.Share, d.Delay)
	case Limit:
		return fmt.Sprintf("%s of %d packets per second", d.Kind, d.Rate)
	case Delay:
		return fmt.Sprintf("%s of %v", d.Kind, d.Delay)
	}
	return string(d.Kind)
}

// Burst returns the burst size, in packets, of a limit of rate packets per second.
func Burst(rate int) int { return max(1, rate/10) }

// Passes returns an upper bound on the number of packets that a rate limit lets through in the duration took.
func Passes(rate int, took time.Duration) float64 {
	// The explicit conversion prevents a fused multiply-add, so that all CPUs round the same way.
	return float64(Burst(rate)) + float64(1.05*float64(rate)*took.Seconds()) + 3
}

// Jitter returns the maximum deviation from a mean delay, in either direction.
func Jitter(delay time.Duration) time.Duration { return delay / 4 }

// A Measurement describes the observed behavior of a link.
type Measurement struct {
	Link
	By       string        `json:"by,omitempty"`       // the address measured, if not the receiver's Node.Address
	Sent     int           `json:"sent"`               // number of test datagrams
	Received int           `json:"received"`           // datagrams that arrived at least once
	Twice    int           `json:"twice,omitempty"`    // datagrams that arrived more than once
	Late     int           `json:"late,omitempty"`     // datagrams that arrived out of order
	Damaged  int           `json:"damaged,omitempty"`  // bad headers that the receiver's kernel counted meanwhile
	Delay    time.Duration `json:"delay_ns,omitempty"` // median one-way delay
	Took     time.Duration `json:"took_ns"`            // time from the first send to the last

	Standing Passage `json:"standing,omitempty"` // result for an established connection
	Fresh    Passage `json:"fresh,omitempty"`    // result for a new connection
}

// A Passage is the result of testing a connection.
type Passage string

const (
	Carries Passage = "carries"
	Silent  Passage = "silent"  // no response before the timeout
	Refused Passage = "refused" // closed by the peer or by the network in between
)

// A Degrader can degrade directed links. It modifies only its own rules.
//
// A link may have several disturbances of different kinds. It is an error to add a kind that is already active, or to
// repair one that is not. A link can be repaired even after one of its nodes has been removed or added again.
type Degrader interface {
	// Degrades returns nil if the environment supports the disturbance. Otherwise the error gives the reason and a
	// remedy.
	Degrades(ctx context.Context, d Disturbance) error
	Degrade(ctx context.Context, links []Link, d Degradation) error
	Repair(ctx context.Context, links []Link, d Disturbance) error
	// Measure sends the given number of datagrams over each link, or tests connections for Silence and Refuse. It does
	// not inspect the rules, so it verifies the network's actual behavior. The result starts with one measurement per
	// link. If a receiver has several addresses, the measurements of the additional addresses follow.
	Measure(ctx context.Context, links []Link, d Disturbance, datagrams int) ([]Measurement, error)
}
