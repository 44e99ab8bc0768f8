package hunt

import (
	"fmt"
	"slices"
	"strings"

	"coup/raftlab/mutants"
)

// A Variant is one of the run configurations used to test mutants on real nodes.
type Variant struct {
	Name      string
	arguments string // arguments of "coup run", in addition to everyVariant
}

// everyVariant holds the arguments common to all variants. They set a steady load on a few keys; frequent log
// compaction, which forces snapshot transfers; small snapshot chunks and appends, so that transfers take several
// messages; and action logs for package tracecheck.
const everyVariant = "--rate 150 --keys 4 --op-timeout 1s --action-log" +
	" --node-flag=--snapshot-every=150 --node-flag=--snapshot-keep=20 --node-flag=--snapshot-chunk-bytes=128 --node-flag=--max-append-bytes=200"

// objects holds the arguments common to the variants that exercise a particular workload.
const objects = " --nodes 3 --duration 25s --interval 2600ms --faults kill-leader:2,isolate-leader,pause-leader"

// Profile lists the variants, which are used in rotation. They are the same for every mutant and for the unmodified
// node.
var Profile = []Variant{
	{"crashes", "--nodes 5 --reads mixed --sessions --duration 25s --interval 2100ms --faults kill-all:2,kill-leader,crash-bridge,pause-leader,isolate-leader,split,one-way,fail-fsync,truncate"},
	{"reigns", "--nodes 3 --rate 250 --concurrency 30 --duration 33s --interval 5s --window 3700ms --faults leader-churn,one-way --node-flag=--snapshot-keep=5000 --node-flag=--max-append-bytes=1"},
	{"joint", "--nodes 3 --reads follower --duration 24s --interval 2400ms --faults pause-leader@joint-entered:2,kill-leader@joint-entered,kill-leader@joint-acknowledged,isolate-leader@joint-entered,kill-leader@joint-left,isolate-leader@leader"},
	{"members", "--nodes 3 --reads follower --sessions --keys 100 --duration 36s --overlap --interval 2800ms --faults grow,shrink,swap,replace,readd,remove-leader,demote,isolated-removal,switch-upstream:3,truncate,delay-messages:3"},
	{"messages",
		"--nodes 3 --reads mixed --rate 300 --concurrency 80 --keys 20 --op-timeout 300ms --duration 32s --overlap --interval 2600ms --window 1900ms --faults messages,isolate-leader,one-way,transfer,readd"},
	{"links", "--nodes 3 --api http --node-flag=--request-timeout=500ms --reads mixed --rate 400 --duration 32s --interval 1600ms --window 700ms --faults link,-slow,-rate,-half-open,one-way:2,flapping,swizzle,isolate-leader,transfer:3,stretch-lease=1.08:2"},
	{"disks", "--nodes 3 --duration 24s --interval 2000ms --faults kill-all,fail-fsync,torn-write,fail-write,full-disk,flip-bits,stop-leader,isolate-leader"},
	{"joint-reconfig",
		"--nodes 5 --reads follower --duration 32s --overlap --interval 20s --window 18s --faults joint-reconfig,delay-messages=100ms"},
	{"absences",
		"--nodes 5 --reads mixed --keys 100 --duration 36s --interval 7s --window 4s --faults amnesia,unknown-members,superseded-snapshot"},
	{"documents", "--workload documents" + objects},
	{"set", "--workload set" + objects},
	{"append", "--workload append" + objects},
	{"log", "--workload log" + objects},
	{"lock", "--workload lock" + objects},
	{"watch", "--workload watch" + objects},
	{"ephemeral", "--workload ephemeral" + objects},
}

// common is the variant whose fault schedule is replayed in the simulator. It uses only faults that the simulator
// supports.
var common = Variant{"common",
	"--nodes 5 --duration 25s --interval 2100ms --faults kill-all:2,kill-leader,crash-bridge,pause-leader,isolate-leader,split,one-way"}

// inTurn returns the variant for a run number, counting from 0.
func inTurn(run int) Variant { return Profile[run%len(Profile)] }

// turns returns the first run number for a mutant and the increment between its runs. A mutant that only one variant
// can detect always gets that variant.
func turns(m mutants.Mutant) (first, step int, err error) {
	if m.Run == "" {
		return 0, 1, nil
	}
	first = slices.IndexFunc(Profile, func(v Variant) bool { return v.Name == m.Run })
	if first < 0 {
		return 0, 0, fmt.Errorf("mutant %s: unknown run %q", m.Name, m.Run)
	}
	return first, len(Profile), nil
}

// Arguments returns the variant's arguments for "coup run".
func (v Variant) Arguments() []string { return strings.Fields(everyVariant + " " + v.arguments) }

// Variants returns all variants, including the one used for replays.
func Variants() []Variant { return append(slices.Clone(Profile), common) }
