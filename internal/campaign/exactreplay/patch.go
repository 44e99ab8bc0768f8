package exactreplay

import (
	"encoding/json"
	"errors"
	"fmt"
	"go/version"
	"os"
	"path/filepath"
	"strings"
)

// supported is the Go release with which the patch is tested.
const supported = "go1.27"

// errUnknownRuntime is the error for a toolchain that cannot be patched.
var errUnknownRuntime = errors.New("exact replay is unavailable")

// seedVariable passes the seed to the patched runtime.
const seedVariable = "COUP_RUNTIME_SEED"

// runtimeEnvironment returns the variables that a patched program needs to be deterministic.
func runtimeEnvironment(seed uint64) []string {
	return []string{fmt.Sprint(seedVariable, "=", seed), "GOMAXPROCS=1", "GOGC=off", "GOMEMLIMIT=off",
		"GODEBUG=asyncpreemptoff=1", "TZ=UTC"}
}

// additions holds the code that is appended to files in changes.
var additions = map[string]string{"runtime/rand.go": scheduling, "runtime/alg.go": identityHash,
	"internal/abi/map.go": hasherMethod}

// scheduling is appended to runtime/rand.go. It uses no import other than unsafe, because imports differ between
// releases.
const scheduling = `

// There is one random stream each for math/rand, select and timers. Maps have none, because caches that are filled only
// once would advance it. Code outside of bubbles has one too, in place of the stream of whichever thread runs it.
var simulated struct {
	seed, rand, choices, timers, outside uint64
	epoch                                int64
}

func simulatedSeed(text string) {
	var seed uint64
	for i := 0; i < len(text); i++ {
		seed = seed*10 + uint64(text[i]-'0')
	}
	simulated.seed, simulated.rand, simulated.choices, simulated.timers = seed, seed+1, seed+2, seed+3
	simulated.outside = seed + 4
	simulatedInstallHash()
	startingStackSize = max(startingStackSize, 8<<10) // only a collection would raise it, and there is none
}

// simulatedNext is SplitMix64.
func simulatedNext(state *uint64) uint64 {
	*state += 0x9e3779b97f4a7c15
	x := (*state ^ *state>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}

func simulatedChoice(n uint32) uint32 {
	if getg().bubble == nil {
		return cheaprandn(n)
	}
	return uint32((simulatedNext(&simulated.choices) >> 32) * uint64(n) >> 32)
}

// A simulatedProcess needs no lock, because there is only one P.
type simulatedProcess struct {
	paused  bool
	parked  gQueue
	onPanic func(any)
}

//go:linkname simulatedPatch coup/cluster/simproc.patch
var simulatedPatch = struct {
	create   func(func(any)) unsafe.Pointer
	enter    func(unsafe.Pointer) unsafe.Pointer
	pause    func(unsafe.Pointer, bool)
	setEpoch func()
}{simulatedCreate, simulatedEnter, simulatedPause, simulatedSetEpoch}

func simulatedCreate(onPanic func(any)) unsafe.Pointer {
	return unsafe.Pointer(&simulatedProcess{onPanic: onPanic})
}

func simulatedEnter(process unsafe.Pointer) unsafe.Pointer {
	gp := getg()
	previous := gp.process
	gp.process = (*simulatedProcess)(process)
	return unsafe.Pointer(previous)
}

func simulatedPause(process unsafe.Pointer, paused bool) {
	p := (*simulatedProcess)(process)
	p.paused = paused
	for !p.paused && !p.parked.empty() {
		goready(p.parked.pop(), 0)
	}
}

func simulatedSetEpoch() { simulated.epoch = getg().bubble.now }

// simulatedHold parks a goroutine that has been woken while its process is paused. One that waited for a mutex goes on,
// because other processes may need that mutex too.
func simulatedHold(gp *g, waited waitReason) {
	if gp.process != nil && gp.process.paused && waited.isIdleInSynctest() && !waited.isMutexWait() {
		gopark(simulatedEnqueue, nil, waitReasonSleep, traceBlockSleep, 1)
	}
}

func simulatedEnqueue(gp *g, _ unsafe.Pointer) bool {
	if gp.process.paused {
		gp.process.parked.pushBack(gp)
	}
	return gp.process.paused
}
`

// A change replaces text in a file.
type change struct {
	from, to string
	times    int // how often from must occur
}

func replace(from, to string) change   { return change{from: from, to: to, times: 1} }
func after(line, added string) change  { return replace(line, line+added) }
func before(line, added string) change { return replace(line, added+line) }

// changes lists the changes by file, relative to GOROOT/src.
var changes = map[string][]change{
	"runtime/rand.go": {
		after("func rand() uint64 {\n", "if getg().bubble != nil {\nreturn simulatedNext(&simulated.rand)\n}\n"+
			"if gp := getg(); gp == gp.m.curg {\nreturn simulatedNext(&simulated.outside)\n}\n"),
		after("func maps_rand() uint64 {\n", "if b := getg().bubble; b != nil {\n"+
			"once := simulated.seed ^ uint64(b.now-simulated.epoch)\nreturn simulatedNext(&once)\n} else {\n"+
			"once := simulated.seed\nreturn simulatedNext(&once)\n}\n"),
		before("\tglobalRand.state.Init(*seed)\n", "*seed = [32]byte{1}\n"),
	},
	"runtime/select.go": {replace("j := cheaprandn(uint32(norder + 1))", "j := simulatedChoice(uint32(norder + 1))")},
	"runtime/time.go": {
		replace("t.rand = cheaprand()", "t.rand = uint32(simulatedNext(&simulated.timers) >> 32)"),
		// The goroutine of time.AfterFunc belongs to the process that created the timer.
		after("\ntype timer struct {\n", "process *simulatedProcess\n"),
		after("bubble != nil {\n\t\tt.isFake = true\n", "t.process = getg().process\n"),
		after("\t\tgp.bubble = bubble\n", "gp.process = t.process\n"),
		after("\t\tgp.bubble = nil\n", "gp.process = nil\n"),
	},
	"runtime/proc.go": {
		after("\tgoenvs()\n", "simulatedSeed(gogetenv(\""+seedVariable+"\"))\n"),
		// No goroutine is preempted because of the wall clock.
		after("func retake(now int64) uint32 {\n", "if now >= 0 {\nreturn 0\n}\n"),
		replace("if pp.schedtick%61 == 0 && !sched.runq.empty() {", "if false {"),
		// A goroutine of the runtime does not take the turn of one in a bubble.
		before("\tif randomizeScheduler && next && randn(2) == 0 {", "next = next && gp.bubble != nil\n"),
		after("\t\tnewg.bubble = callergp.bubble\n", "newg.process = callergp.process\n"),
		after("\n\tgp.bubble = nil\n", "gp.process = nil\n"),
		after("\tmcall(park_m)\n", "simulatedHold(gp, reason)\n"),
		before("\t\tnewg := newproc1(fn, gp, pc, false, waitReasonZero)\n",
			"if p := gp.process; p != nil && p.paused && gp.bubble != nil {\n"+
				"p.parked.pushBack(newproc1(fn, gp, pc, true, waitReasonSleep))\nreturn\n}\n"),
	},
	// Without collections, a run takes a page fault for each page that it allocates. Huge pages make those rare.
	"runtime/mheap.go": {
		after("\tsysMap(unsafe.Pointer(v), nBase-v, &gcController.heapReleased, \"heap\")\n",
			"sysHugePage(unsafe.Pointer(v), nBase-v)\n"),
	},
	"runtime/panic.go": {
		before("\tpreprintpanics(&p)\n", "if gp.process != nil {\nrunningPanicDefers.Add(-1)\ngp.process.onPanic(e)\n}\n"),
	},
	"runtime/runtime2.go": {
		after("\tbubble  *synctestBubble\n", "process *simulatedProcess\n"),
		// Virtual time advances while a goroutine waits for a mutex, because its holder may be sleeping.
		after("\twaitReasonSyncCondWait:          true,\n",
			"waitReasonSyncMutexLock: true,\nwaitReasonSyncRWMutexRLock: true,\nwaitReasonSyncRWMutexLock: true,\n"),
	},
	"internal/sync/mutex.go": {replace("starvationThresholdNs = 1e6", "starvationThresholdNs = 1e15")},

	"runtime/alg.go":                          nil,
	"internal/abi/map.go":                     {replace("\tHasher ", "AddressHasher ")},
	"reflect/map.go":                          {replace("mt.Hasher =", "mt.AddressHasher =")},
	"internal/runtime/maps/runtime_fast32.go": {inlineHash},
	"internal/runtime/maps/runtime_fast64.go": {inlineHash},
}

// writeOverlay writes the patched files of a toolchain into dir, and returns the file for the -overlay flag.
func writeOverlay(goroot, goVersion, dir string) (string, error) {
	unknown := func(why string) error { return fmt.Errorf("%w with %s: %s", errUnknownRuntime, goVersion, why) }
	release, _, _ := strings.Cut(goVersion, " ")
	if version.Lang(release) != supported {
		return "", unknown("coup can patch the runtime of " + supported)
	}
	replaced := map[string]string{}
	for name, all := range changes {
		path := filepath.Join(goroot, "src", filepath.FromSlash(name))
		original, err := os.ReadFile(path)
		if err != nil {
			return "", unknown(err.Error())
		}
		text := string(original)
		for _, c := range all {
			if strings.Count(text, c.from) != c.times {
				return "", unknown(fmt.Sprintf("coup's patch does not apply to %s at %q", name, c.from))
			}
			text = strings.ReplaceAll(text, c.from, c.to)
		}
		text += additions[name]
		replaced[path] = filepath.Join(dir, strings.ReplaceAll(name, "/", "_"))
		if err := os.WriteFile(replaced[path], []byte(text), 0o644); err != nil {
			return "", err
		}
	}
	text, err := json.Marshal(map[string]any{"Replace": replaced})
	if err != nil {
		return "", err
	}
	path := filepath.Join(dir, "overlay.json")
	return path, os.WriteFile(path, text, 0o644)
}
