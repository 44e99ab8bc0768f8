package main

import (
	"testing"
)

func TestTooFewDetectionsFail(t *testing.T) {
	results := []result{{verdict: "pass"}, {bug: "a", verdict: "pass"}, {bug: "b", verdict: "violation"}}
	if checkRate(results, 0.5) != nil || checkRate(results, 0.6) == nil {
		t.Error("one of two bugs must count as a half")
	}
}
