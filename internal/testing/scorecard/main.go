// Command scorecard runs default searches on old releases of a product, and counts the known bugs that they find.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"log"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"coup/checker"
	"coup/checker/record"
	"coup/internal/plaintext"
	"coup/internal/process"
	"coup/workload"
)

var (
	coup     = flag.String("coup", "bin/coup", "path of the coup program")
	results  = flag.String("results", "results/scorecard", "directory of the runs; those that it has are only scored")
	duration = flag.Duration("duration", 30*time.Minute, "time for all searches of one release")
	only     = flag.String("only", "", "ID of the only search to run")
	controls = flag.Int("controls", 3, "how many sightings of a bug to replay until one passes; 0 replays none")
	required = flag.Int("require", 0, "fail if fewer bugs are found")
)

const (
	// controlFile holds the verdict of a control.
	controlFile = "control.json"
	// controlBudget is how long a control repeats the suspects. It injects all faults up to the failure in any case.
	controlBudget = 20 * time.Second
)

func main() {
	flag.Parse()
	log.SetFlags(0)
	if flag.NArg() != 1 {
		log.Fatal("usage: scorecard [flags] CARD.toml")
	}
	c, err := readCard(flag.Arg(0))
	if err != nil {
		log.Fatal(err)
	}
	c.Searches = slices.DeleteFunc(c.Searches, func(s search) bool { return *only != "" && s.ID != *only })
	if len(c.Searches) == 0 {
		log.Fatalf("%s has no search %q", flag.Arg(0), *only)
	}
	found, tries := map[string]sighting{}, map[string]int{}
	var unrelated []string
	for _, one := range c.Searches {
		sightings, err := one.run(c.Corrupting)
		if err != nil {
			log.Fatalf("search %s: %v", one.ID, err)
		}
		for _, s := range sightings {
			id, err := c.identify(s)
			switch earlier, seen := found[id]; {
			case err != nil:
				log.Printf("  not counted: failure %d of %s: %v", s.number, s.dir, err)
			case !seen || !earlier.decided() && tries[id] < *controls:
				log.Printf("  %s: failure %d of %s", id, s.number, s.dir)
				var others []checker.Failure
				s.control, others = c.replay(s)
				for _, f := range others {
					unrelated = append(unrelated, fmt.Sprintf("* %s; %s (%s)", f.Signature, f.Cause, s.controlDir()))
				}
				found[id], tries[id] = s, tries[id]+1
			}
		}
	}
	table, count := c.score(found)
	fmt.Printf("%s\n\nFound %d of %d bugs.\n", table, count, len(c.Bugs))
	if ids := c.undecided(found); len(ids) > 0 {
		fmt.Printf("Also seen, but neither confirmed nor refuted by a control: %s.\n", strings.Join(ids, ", "))
	}
	if len(unrelated) > 0 {
		fmt.Printf("\nUnrelated failures of %s:\n\n%s\n", c.Control, strings.Join(unrelated, "\n"))
	}
	if count < *required {
		log.Fatalf("at least %d are required", *required)
	}
}

func readCard(path string) (c card, err error) {
	text, err := os.ReadFile(path)
	if err == nil {
		err = plaintext.DecodeTOML(text, &c)
	}
	return c, err
}

// runCoup returns the verdict of a command.
func runCoup(arguments ...string) (report checker.Report, err error) {
	log.Printf("coup %s", strings.Join(arguments, " "))
	ctx := context.Background()
	child, err := process.Child{Program: *coup, Arguments: append(arguments, "--json")}.Run(ctx, ctx)
	if err == nil {
		err = child.Decode(&report)
	}
	return report, err
}

// run returns the failures of a search, in the order of its clusters.
func (s search) run(corrupting string) (all []sighting, err error) {
	dir := filepath.Join(*results, s.ID)
	if _, err := os.Stat(dir); errors.Is(err, fs.ErrNotExist) {
		length := time.Duration(s.Share * float64(*duration)).Round(time.Second)
		if _, err := runCoup(append(strings.Fields("run --env netns --keep-going --seed 1 "+s.Run),
			"--duration", length.String(), "--results", dir)...); err != nil {
			return nil, err
		}
	}
	clusters, err := fs.Glob(os.DirFS(dir), "runs/run/[0-9]*/history.jsonl*")
	var began time.Time
	for _, history := range clusters {
		run := filepath.Join(dir, filepath.Dir(history))
		var info struct {
			Started time.Time
			Options struct {
				Workload string
				Omit     []string
			}
		}
		var report checker.Report
		if err := errors.Join(readJSON(run, "run.json", &info), readJSON(run, "verdict.json", &report)); err != nil {
			log.Printf("  no verdict: %v", err)
			continue
		}
		if began.IsZero() {
			began = info.Started
		}
		corrupted := len(workload.Optional(info.Options.Workload, []string{corrupting})) > 0 &&
			!slices.Contains(info.Options.Omit, corrupting)
		var ofCluster []sighting
		for i, f := range report.DistinctFailures {
			ofCluster = append(ofCluster, sighting{Failure: f, search: s.ID, dir: run, number: i + 1,
				after: info.Started.Sub(began) + f.At, tainted: corrupted,
				since: earliestSince(f, report), nodeLog: func() []byte { return readLogs(run, f.Nodes) }})
		}
		all = append(all, relate(ofCluster)...)
	}
	return all, err
}

func earliestSince(f checker.Failure, r checker.Report) time.Duration {
	since := record.Never
	for _, i := range f.Reasons {
		if i < len(r.Reasons) && r.Reasons[i].Anomaly != nil {
			since = min(since, r.Reasons[i].Anomaly.Since)
		}
	}
	return since
}

// readLogs returns what the first of the nodes logged in a run. A log that cannot be read matches nothing.
func readLogs(run string, nodes []string) (text []byte) {
	if len(nodes) == 0 {
		return nil
	}
	dir := os.DirFS(filepath.Join(run, "nodes", nodes[0]))
	names, _ := fs.Glob(dir, "*.log")
	for _, name := range names {
		more, _ := fs.ReadFile(dir, name)
		text = append(text, more...)
	}
	return text
}

func readJSON(dir, name string, into any) error {
	text, err := os.ReadFile(filepath.Join(dir, name))
	if err != nil {
		return err
	}
	return json.Unmarshal(text, into)
}

func (s sighting) controlDir() string {
	return filepath.Join(*results, "controls", fmt.Sprintf("%s-%s-%d", s.search, filepath.Base(s.dir), s.number))
}

// replay repeats the faults of a sighting on the control, unless that has been done. Without --git-bisect, it would use
// the binary that the search saved.
func (c card) replay(s sighting) (result string, unrelated []checker.Failure) {
	dir := s.controlDir()
	var report checker.Report
	err := readJSON(dir, controlFile, &report)
	if err != nil && *controls == 0 {
		return "not run", nil
	} else if err != nil {
		report, err = runCoup("replay", s.dir, "--failure", fmt.Sprint(s.number), "--system", c.Control, "--git-bisect",
			"--changed", "--budget", controlBudget.String(), "--results", dir)
		if text, _ := json.Marshal(report); err == nil {
			err = os.WriteFile(filepath.Join(dir, controlFile), text, 0o644)
		}
	}
	if err != nil {
		log.Printf("  %v", err)
		return "no verdict", nil
	}
	return s.compare(report)
}
