package main

import (
	"slices"
	"testing"
)

func TestNoTwoRunsShareASeed(t *testing.T) {
	bugs, err := parseBugs("")
	if err != nil {
		t.Fatal(err)
	}
	used := map[string]bool{}
	for _, bug := range bugs {
		for number := range 50 {
			arguments := new(contender).arguments(bug, number, "", options{})
			seed := arguments[slices.Index(arguments, "--seed")+1]
			if used[seed] {
				t.Fatalf("%s uses the seed %s again", bug, seed)
			}
			used[seed] = true
		}
	}
}
