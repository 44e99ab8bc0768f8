package main

import "coup/benchmark/node"

// A recipe is a fixed schedule that exposes one bug.
type recipe struct{ faults string }

var recipes = map[node.Bug]recipe{}

func (r recipe) arguments(simulated bool) []string { return []string{"--faults", r.faults} }
