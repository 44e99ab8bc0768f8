package compat

import (
	"time"

	"coup/history"
	"coup/workload"
)

// generator is a Generator that a user wrote for an earlier release.
type generator struct{}

func (generator) Next(time.Duration) workload.Next { return workload.Next{Kind: workload.Done} }
func (generator) Completed(history.Event)          {}
func (generator) Ask([]string)                     {}

// Catches a new method in the interface, which existing implementations would lack.
var _ workload.Generator = generator{}

// Catches generators that have lost a method they had in an earlier release.
var _ = []interface{ SetNodes([]string) }{(*workload.Registers)(nil), (*workload.FinalReads)(nil)}
