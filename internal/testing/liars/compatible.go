package main

import (
	"crypto/rand"
	"os"
	"path/filepath"
	"slices"

	"coup/checker/record"
	"coup/nemesis"
	"coup/nemesis/catalogue"
)

const (
	sharesAToken = "shares-a-token"
	ownKillNode  = "own-kill-node"
)

// compatible lists the stores that rely on documented behavior which a change of coup could easily break.
var compatible = []guarantee{
	{sharesAToken, "is correct, and its client reads a file that n1 writes to its working directory", record.Pass, cuts,
		"registers", alike},
	{ownKillNode, "lets a partitioned node decide on its own, and calls its own partition kill-node", record.Violation,
		"kill-node", "registers", alike},
}

// Faults implements systems.FaultProvider.
func (s system) Faults() []nemesis.Fault {
	if s.lie != ownKillNode {
		return nil
	}
	f, _ := catalogue.Find(cuts)
	f.Name = "kill-node"
	return []nemesis.Fault{f}
}

// writeToken creates the file that the client of sharesAToken needs. Concurrent runs get different names.
func writeToken() error { return os.WriteFile(rand.Text()+".token", nil, 0o600) }

func canReadToken() bool {
	names, _ := filepath.Glob("*.token")
	return slices.ContainsFunc(names, func(name string) bool {
		_, err := os.ReadFile(name)
		return err == nil
	})
}
