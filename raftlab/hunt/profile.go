package hunt

import (
	"fmt"
	"slices"
	"strings"

	"coup/raftlab/mutants"
)

// Variant is one of the runs by which a mutant is looked for on real nodes.
type Variant struct {
	Name      string
	arguments string // of `coup run`, beside what all variants have
}

// everyVariant is what all variants have: a steady load on few keys, a log that is cut off soon and sent as snapshots,
// which are of several chunks where there are many keys, appends of few entries, so that they come in pieces, and
// action logs, by which nodes are judged.
const everyVariant = "--rate 150 --keys 4 --op-timeout 1s --action-log" +
	" --node-flag=--snapshot-every=150 --node-flag=--snapshot-keep=20 --node-flag=--snapshot-chunk-bytes=128 --node-flag=--max-append-bytes=200"

// objects is what the variants have that are there for what clients do.
const objects = " --nodes 3 --duration 25s --interval 2600ms --faults kill-leader:2,isolate-leader,pause-leader"

// Profile are the variants, which take turns. They are the same for every mutant and for the node as it is.
var Profile = []Variant{
	{"crashes", "--nodes 5 --reads mixed --sessions --duration 25s --interval 2100ms --faults kill-all:2,kill-leader,crash-bridge,pause-leader,isolate-leader,split,one-way,fail-fsync,truncate"},
	{"reigns", "--nodes 3 --rate 250 --concurrency 30 --duration 33s --interval 5s --window 3700ms --faults leader-churn,one-way --node-flag=--snapshot-keep=5000 --node-flag=--max-append-bytes=1"},
	{"joint", "--nodes 3 --reads follower --duration 24s --interval 2400ms --faults pause-leader@joint-entered:2,kill-leader@joint-entered,kill-leader@joint-acknowledged,isolate-leader@joint-entered,kill-leader@joint-left,isolate-leader@leader"},
	{"members", "--nodes 3 --reads follower --sessions --keys 100 --duration 36s --overlap --interval 2800ms --faults grow,shrink,swap,replace,readd,remove-leader,demote,island,rehang:3,truncate,delay-messages:3"},
	{"messages",
		"--nodes 3 --reads mixed --rate 300 --concurrency 80 --keys 20 --op-timeout 300ms --duration 32s --overlap --interval 2600ms --window 1900ms --faults messages,isolate-leader,one-way,transfer,readd"},
	{"links", "--nodes 3 --api http --node-flag=--request-timeout=500ms --reads mixed --rate 400 --duration 32s --interval 1600ms --window 700ms --faults link,-slow,-rate,-half-open,one-way:2,flapping,swizzle,isolate-leader,transfer:3,stretch-lease=1.08:2"},
	{"disks", "--nodes 3 --duration 24s --interval 2000ms --faults kill-all,fail-fsync,torn-write,fail-write,full-disk,flip-bits,stop-leader,isolate-leader"},
	{"administrators",
		"--nodes 5 --reads follower --duration 32s --overlap --interval 20s --window 18s --faults administrators,delay-messages=100ms"},
	{"absences",
		"--nodes 5 --reads mixed --keys 100 --duration 36s --interval 7s --window 4s --faults amnesia,strangers,outdate-snapshot"},
	{"documents", "--workload documents" + objects},
	{"set", "--workload set" + objects},
	{"append", "--workload append" + objects},
	{"log", "--workload log" + objects},
	{"lock", "--workload lock" + objects},
	{"watch", "--workload watch" + objects},
	{"ephemeral", "--workload ephemeral" + objects},
}

// common is the run whose schedule is carried over to the simulator: it has only what can be had there, too.
var common = Variant{"common",
	"--nodes 5 --duration 25s --interval 2100ms --faults kill-all:2,kill-leader,crash-bridge,pause-leader,isolate-leader,split,one-way"}

// inTurn is the variant of a run; they count from 0.
func inTurn(run int) Variant { return Profile[run%len(Profile)] }

// turns are the runs for which a mutant is looked for: the first one's number, and how many others lie between two of
// them. One that only a certain variant can show has that one each time.
func turns(m mutants.Mutant) (first, step int, err error) {
	if m.Run == "" {
		return 0, 1, nil
	}
	first = slices.IndexFunc(Profile, func(v Variant) bool { return v.Name == m.Run })
	if first < 0 {
		return 0, 0, fmt.Errorf("mutant %s: no run is called %q", m.Name, m.Run)
	}
	return first, len(Profile), nil
}

// Arguments are the arguments of a variant's runs.
func (v Variant) Arguments() []string { return strings.Fields(everyVariant + " " + v.arguments) }

// Variants are all of them.
func Variants() []Variant { return append(slices.Clone(Profile), common) }
