package main

import (
	"strings"
	"testing"
	"time"
)

func TestEpisodesAreCountedPerMinuteOfTheCorrectNode(t *testing.T) {
	c := &contender{name: "current", results: []result{{verdict: "pass", injections: 100, episodes: 30},
		{verdict: "pass", injections: 140, episodes: 50}, {bug: "sync-on-timer", verdict: "pass", injections: 9}}}
	if got := episodeTable([]*contender{c}, 2*time.Minute); !strings.Contains(got, "| correct node | 60 | 20 |") {
		t.Error(got)
	}
}
