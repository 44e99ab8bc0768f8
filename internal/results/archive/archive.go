// Package archive reads a whole results directory: it lists the stored runs with their verdicts, finds runs by name,
// and compares them.
package archive

import (
	"bufio"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"os"
	"path"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	"coup/checker"
	"coup/checker/record"
	"coup/history"
	"coup/internal/judge"
	"coup/internal/plaintext"
	"coup/internal/results/migrate"
	"coup/internal/results/report"
	"coup/internal/results/rundir"
)

// A Run is the summary of a stored run or soak, as shown in a list.
type Run struct {
	Name        string        `json:"run"` // the name that commands accept: verify/20260102T030405Z
	Dir         string        `json:"-"`
	Started     time.Time     `json:"started"`
	Verdict     string        `json:"verdict"` // a verdict, UnderWay or notChecked
	Why         string        `json:"why,omitempty"`
	System      string        `json:"system"`                // as given to --system
	SystemName  string        `json:"system_name,omitempty"` // the name in the system file, if System is one
	Version     string        `json:"version,omitempty"`     // of the system under test
	Environment string        `json:"environment"`
	Workload    string        `json:"workload,omitempty"`
	Nodes       int           `json:"nodes"`
	Faults      []string      `json:"faults"`
	Seed        uint64        `json:"seed"`
	Length      time.Duration `json:"length_ns"`
	Operations  int           `json:"operations"`
	Recovery    time.Duration `json:"recovery_ns,omitempty"` // median over all faults; 0 if not measured
	Gap         time.Duration `json:"longest_gap_ns,omitempty"`
	P99         time.Duration `json:"p99_under_faults_ns,omitempty"` // also a median over all faults
	Signatures  []string      `json:"signatures,omitempty"`          // of its distinct failures

	failures []checker.Failure // only their signatures, titles and links
	command  []string          // as it was typed
	series   bool              // it sums up other runs
	program  string            // prefix of the binary's SHA-256; empty if not recorded
	options  json.RawMessage   // from run.json
}

// Tested returns the system's name, followed by its version if that is short enough to display.
func (r Run) Tested() string {
	if r.Version != "" && len(r.Version) < 20 {
		return r.Called() + " " + r.Version
	}
	return r.Called()
}

// Called returns the name by which people know the system.
func (r Run) Called() string { return cmp.Or(r.SystemName, r.System) }

// The values of Run.Verdict for a run that has no verdict.
const (
	UnderWay   = "under way"
	notChecked = "not judged" // killed before its check; `coup check` checks it
)

// Failed reports whether the run needs attention: it did not pass, and is no longer in progress.
func (r Run) Failed() bool { return r.Verdict != string(record.Pass) && r.Verdict != UnderWay }

// List returns the runs in a results directory, newest first. A damaged run is listed with whatever can be read.
func List(results string) ([]Run, error) { return Newest(results, math.MaxInt) }

// Newest is like List, but returns at most most runs.
func Newest(results string, most int) ([]Run, error) {
	root := filepath.Join(results, "runs")
	series, err := os.ReadDir(root)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	var dirs []string
	for _, s := range series {
		if !s.IsDir() { // skip links such as latest, whose targets are listed anyway or lie elsewhere
			continue
		}
		of, err := os.ReadDir(filepath.Join(root, s.Name()))
		if err != nil {
			return nil, err
		}
		for _, run := range of {
			if run.IsDir() && !began(run.Name()).IsZero() {
				dirs = append(dirs, filepath.Join(root, s.Name(), run.Name()))
			}
		}
	}
	slices.SortFunc(dirs, func(a, b string) int { return cmp.Compare(filepath.Base(b), filepath.Base(a)) })
	dirs = dirs[:min(len(dirs), most)]
	runs := make([]Run, len(dirs))
	var group sync.WaitGroup
	for worker := range runtime.GOMAXPROCS(0) {
		group.Go(func() {
			for i := worker; i < len(dirs); i += runtime.GOMAXPROCS(0) {
				runs[i] = At(dirs[i])
			}
		})
	}
	group.Wait()
	runs = slices.DeleteFunc(runs, func(r Run) bool { return r.Dir == "" })
	slices.SortStableFunc(runs, func(a, b Run) int {
		return cmp.Or(b.Started.Compare(a.Started), cmp.Compare(b.Name, a.Name))
	})
	return runs, nil
}

// began parses a run's start time from the name of its directory.
func began(dir string) time.Time {
	stamp, _, _ := strings.Cut(dir, "-")
	at, _ := time.Parse("20060102T150405Z", stamp)
	return at
}

// At returns the summary of the run in dir, or the zero Run if there is no such directory.
func At(dir string) Run {
	r := Run{Dir: dir, Name: filepath.Base(filepath.Dir(dir)) + "/" + filepath.Base(dir),
		Started: began(filepath.Base(dir)), Faults: []string{}}
	var options struct {
		System   string   `json:"system"`
		Workload string   `json:"workload"`
		Nodes    int      `json:"nodes"`
		Faults   []string `json:"faults"`
		Recipe   string   `json:"recipe"`
	}
	// Decode only the fields needed here, so that damage elsewhere does not matter.
	type about struct {
		Environment string            `json:"environment"`
		Seed        uint64            `json:"seed"`
		Command     []string          `json:"command"`
		Versions    map[string]string `json:"versions"`
		Started     time.Time         `json:"started"`
		Timeline    record.Timeline   `json:"timeline"`
		Plan        []record.Plan     `json:"plan"`
		Program     *rundir.Program   `json:"program"`
		Options     json.RawMessage   `json:"options"`
	}
	var info about
	hasInfo := decodeStored(filepath.Join(dir, "run.json"), &info, migrate.DecodeRunInfo) == nil
	r.series = !hasInfo && decodeStored(filepath.Join(dir, report.FileSeries), &info, migrate.DecodeRunInfo) == nil
	hasInfo = hasInfo || r.series
	if line := firstLine(filepath.Join(dir, rundir.FileWindows)); line != nil {
		var soak struct {
			Begun struct{ Info about }
		}
		hasInfo = json.Unmarshal(line, migrate.SoakRecords().Into(&soak)) == nil
		info = soak.Begun.Info
	}
	if hasInfo {
		_ = json.Unmarshal(info.Options, &options) // unreadable options stay empty
		if r.options = info.Options; info.Program != nil {
			r.program = info.Program.SHA256[:min(len(info.Program.SHA256), 12)]
		}
		r.Environment, r.Seed, r.Length = info.Environment, info.Seed, info.Timeline.End
		r.System, r.Workload, r.Nodes = cmp.Or(options.System, "raftnode"), options.Workload, options.Nodes
		if r.series && options.System == "" && info.Environment == "" { // a batch that did not record its systems
			r.System = ""
		}
		if strings.EqualFold(filepath.Ext(r.System), ".toml") {
			r.SystemName = rundir.Info{Versions: info.Versions}.System()
		}
		r.command = info.Command
		r.Version = info.Versions[r.System]
		if !info.Started.IsZero() {
			r.Started = info.Started
		}
		switch {
		case options.Recipe != "":
			r.Faults = []string{"recipe " + options.Recipe}
		case options.Faults != nil:
			r.Faults = options.Faults
		default:
			for _, p := range info.Plan {
				r.Faults = append(r.Faults, p.Fault)
			}
		}
	}
	var checked struct {
		checker.Report
		Took time.Duration `json:"took_ns"`    // soak only
		Ops  int           `json:"operations"` // soak only
	}
	// A missing file leaves the verdict empty.
	_ = decodeStored(filepath.Join(dir, "verdict.json"), &checked, migrate.DecodeVerdict)
	_ = decode(filepath.Join(dir, rundir.FileSoak), &checked)
	r.Verdict, r.Operations, r.Length = string(checked.Verdict), max(checked.Stats.Invoked, checked.Ops),
		max(r.Length, checked.Took)
	if len(checked.Reasons) > 0 {
		gave := slices.IndexFunc(checked.Reasons, func(why record.Reason) bool { return why.Verdict == checked.Verdict })
		r.Why = checked.Reasons[max(gave, 0)].Text
	}
	if migrate.LacksFailures(checked.Report) && !r.series {
		checked.DistinctFailures = judge.RecordedFailures(dir, checked.Reasons)
	}
	r.setFailures(checked.DistinctFailures)
	r.Gap = checked.Stats.Gap.Length()
	if all := checked.Recovery; len(all) > 0 {
		r.Recovery, r.P99 = all[0].Median, all[0].P99
	}
	switch {
	case hasInfo && rundir.UnderWay(dir):
		r.Verdict, r.Why, r.Length = UnderWay, "", time.Since(r.Started)
	case r.Verdict != "":
	case !hasInfo && !isDir(dir):
		return Run{}
	case !hasInfo:
		r.Verdict, r.Why = notChecked, "the run has no readable record: it was killed, or its files are damaged"
	default:
		r.Verdict, r.Why = notChecked, "the run was killed; use `coup check` to check what it recorded"
	}
	return r
}

func isDir(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}

// firstLine returns the first line of a file, or nil if it has no complete line.
func firstLine(path string) []byte {
	file, err := os.Open(path)
	if err != nil {
		return nil
	}
	defer file.Close()
	line, err := bufio.NewReader(io.LimitReader(file, history.MaxEventSize)).ReadBytes('\n')
	if err != nil {
		return nil
	}
	return line
}

// decodeStored decodes a file of a run in today's form. It takes what it can from a file of another version, so that
// the run is still listed with its verdict, and is not pruned for the lack of one.
func decodeStored(path string, v any, convert func(path string, text []byte, into any) error) error {
	text, err := plaintext.ReadFile(path)
	if err != nil || convert(path, text, v) == nil {
		return err
	}
	return json.Unmarshal(text, v)
}

func decode(path string, v any) error {
	text, err := plaintext.ReadFile(path)
	if err != nil {
		return err
	}
	return json.Unmarshal(text, v)
}

// Find returns the run with a name from List, or with a unique suffix of one, such as its timestamp. A name without a
// timestamp, such as "verify", selects the newest run of that name.
func Find(results, name string) (Run, error) {
	name = strings.Trim(filepath.ToSlash(name), "/")
	name = strings.TrimPrefix(name, "runs/")
	if series, of, ok := strings.Cut(name, "/"); ok && fs.ValidPath(name) && began(path.Base(of)) != (time.Time{}) {
		if r := At(filepath.Join(results, "runs", series, of)); r.Dir != "" {
			return r, nil
		}
	}
	runs, err := List(results)
	if err != nil {
		return Run{}, err
	}
	var found []Run
	for _, r := range runs {
		if path.Dir(r.Name) == name {
			return r, nil
		}
		if name != "" && strings.HasSuffix(r.Name, name) {
			found = append(found, r)
		}
	}
	switch len(found) {
	case 0:
		return Run{}, fmt.Errorf("there is no run %q: use `coup runs` to list the runs", name)
	case 1:
		return found[0], nil
	}
	return Run{}, fmt.Errorf("%q matches %d runs, such as %s and %s: give more of the name", name, len(found),
		found[0].Name, found[1].Name)
}

// median returns the lower median, or the zero value for an empty list.
func median[T cmp.Ordered](all []T) (middle T) {
	if len(all) == 0 {
		return middle
	}
	sorted := slices.Sorted(slices.Values(all))
	return sorted[(len(sorted)-1)/2]
}
