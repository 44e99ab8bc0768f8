//go:build unix

package main

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/internal/campaign/knownbugs"
	"coup/internal/judge/failure"
	"coup/systems/catalogue"
)

// fakeCoup returns a program whose verdict depends on the seed, and the file in which it logs its calls.
func fakeCoup(t *testing.T) (program, calls string) {
	dir := t.TempDir()
	program, calls = filepath.Join(dir, "coup"), filepath.Join(dir, "calls")
	require.NoError(t, os.WriteFile(program, []byte(`#!/bin/sh
echo "$*" >>"$(dirname "$0")/calls"
reason() { echo '{"verdict":"'$1'","reasons":[{"checker":"'$2'","text":"'$3'"}]}'; }
case "$*" in
*fixed*) echo '{"verdict":"pass"}' ;;
*several*) echo '{"verdict":"violation","distinct_failures":[
  {"verdict":"violation","checker":"processes","signature":"crash: a","proof":["crash"]},
  {"verdict":"violation","checker":"objects","signature":"write took effect twice","proof":["twice"]}]}' ;;
*endless*)
  for results; do :; done
  trap 'echo "{\"verdict\":\"inconclusive\"}"; exit' INT TERM
  mkdir -p "$results/runs/run/1"
  echo '{"distinct_failures":[{"signature":"outage","cause":"pause"}]}' >"$results/runs/run/1/verdict.json"
  for _ in $(seq 600); do sleep 0.1; done ;;
*"--seed 1"*) reason violation objects twice ;;
*"--seed 2"*) reason inconclusive coverage gap ;;
*"--seed 3"*) reason violation objects missing ;;
*"--seed 4"*) reason violation votes twice ;;
*) reason unavailable run stuck ;;
esac
`), 0o755))
	return program, calls
}

var duplicate = knownbugs.Bug{Verdict: record.Violation, Checkers: []string{"objects"}, ReasonPattern: "twice",
	Run:     "buggy",
	Control: "fixed"}

func TestOnlyTheBugItselfIsCounted(t *testing.T) {
	program, _ := fakeCoup(t)
	r, err := open(program, "")
	require.NoError(t, err)
	measured, err := r.measure(duplicate, 3)
	require.NoError(t, err)
	require.Equal(t, rates{"1 of 3", "0 of 3"}, measured)

	stuck := knownbugs.Bug{Verdict: record.Unavailable, Checkers: []string{"run"}, Run: "buggy", Control: "fixed"}
	measured, err = r.measure(stuck, 4)
	require.NoError(t, err)
	require.Equal(t, rates{"1 of 4", "0 of 4"}, measured)
}

func TestMeasurementResumes(t *testing.T) {
	program, calls := fakeCoup(t)
	record := filepath.Join(t.TempDir(), "tries.jsonl")
	runs := func() int {
		r, err := open(program, record)
		require.NoError(t, err)
		_, err = r.measure(duplicate, 1)
		require.NoError(t, err)
		text, err := os.ReadFile(calls)
		require.NoError(t, err)
		return strings.Count(string(text), "\n")
	}
	require.Equal(t, 2, runs())
	require.Equal(t, 2, runs())
	info, err := os.Stat(record)
	require.NoError(t, err)
	require.NoError(t, os.Truncate(record, info.Size()-5))
	require.Equal(t, 3, runs(), "the try whose line was truncated is repeated")
}

func TestEveryBugHasAnIDAndAnEnvironment(t *testing.T) {
	seen := map[string]bool{}
	for _, b := range knownbugs.All() {
		require.False(t, seen[b.ID], b.ID)
		seen[b.ID] = true
		require.Regexp(t, `^--system \S+ --env `, b.Run)
		require.Regexp(t, `^--system \S+ --env `, b.Control)
		require.NotEqual(t, b.Run, b.Control)
		require.False(t, b.Matches(record.Pass, record.Reason{}))
	}
}

func TestTheDefaultRunKeepsOnlyWhatDescribesTheSystem(t *testing.T) {
	b := knownbugs.Bug{Run: "--system a@v1 --env docker --overlap --workload log --faults kill-all --rate 5 " +
		"--lose-unsynced=true --node-flag=--fast --nodes 3 --duration 2s"}
	require.Equal(t, "--system a@v1 --workload log --node-flag=--fast --nodes 3 --env netns --duration 10m "+
		"--keep-going", b.DefaultRun(10*time.Minute))
}

func TestADefaultRunFindsTheBugOnlyIfOneOfItsFailuresMatches(t *testing.T) {
	program, _ := fakeCoup(t)
	r, err := open(program, "")
	require.NoError(t, err)
	for _, c := range []struct{ system, signature, cause, want string }{
		{"several", "write took effect twice", "", "found by signature (1 min)"},
		{"several", "write took effect twice", "pause", "another failure"},
		{"several", "stale value", "", "another failure"},
		{"endless", "outage", "pause", "found by signature (1 min)"},
		{"fixed", "outage", "", "missed"},
	} {
		got, err := r.tryDefault(knownbugs.Bug{Run: "--system " + c.system, Signatures: []string{c.signature},
			Causes: strings.Fields(c.cause)}, time.Minute, 1)
		require.NoError(t, err)
		require.Equal(t, c.want, got, "%+v", c)
	}
}

func TestEveryBugHasASignature(t *testing.T) {
	for _, b := range knownbugs.All() {
		require.NotEmpty(t, b.Signatures, b.ID)
		require.NoError(t, failure.Validate(b.Entries()), b.ID)
	}
}

// Catches a bug that the track record knows, and that a user of the catalogue would take for a new one.
func TestTheCatalogueListsTheBugsOfItsProducts(t *testing.T) {
	for _, b := range knownbugs.All() {
		product, _, _ := strings.Cut(b.System(), "/")
		text, err := catalogue.ReadFile(product, filepath.Base(b.System())+".toml")
		changed := strings.Contains(b.Run, "--isolation") || strings.Contains(b.Run, "--node-flag")
		if err == nil && !changed { // built-in systems and other versions have no file
			require.Contains(t, text, strings.TrimPrefix(strconv.Quote(b.Link), `"`), b.ID)
		}
	}
}

// Catches a fault at a crash point that reaches coup as two arguments.
func TestAQuotedArgumentIsOneWord(t *testing.T) {
	require.Equal(t, []string{"run", "--faults", "kill@rename a/*=names", "--nodes", "1"},
		words("run --faults 'kill@rename a/*=names'  --nodes 1"))
}

func TestASetSelectsItsBugs(t *testing.T) {
	ids, err := knownbugs.Select([]string{"raft", "kine-put"})
	require.NoError(t, err)
	require.Len(t, ids, 15)
	require.Subset(t, ids, []string{"hashicorp-snapshot-loop", "kine-put"})
	_, err = knownbugs.Select([]string{"raft", "paxos"})
	require.ErrorContains(t, err, `there is no known bug "paxos"`)
}
