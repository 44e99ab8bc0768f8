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
	"coup/internal/plaintext"
	"coup/internal/process"
)

var (
	coup     = flag.String("coup", "bin/coup", "path of the coup program")
	results  = flag.String("results", "results/scorecard", "directory of the runs; a search that it has is only scored")
	duration = flag.Duration("duration", 30*time.Minute, "time for all searches of one release")
	only     = flag.String("only", "", "ID of the only search to run")
	required = flag.Int("require", 0, "fail if fewer bugs are found")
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
	found := map[string]sighting{}
	for _, one := range c.Searches {
		sightings, err := one.run()
		if err != nil {
			log.Fatalf("search %s: %v", one.ID, err)
		}
		for _, s := range sightings {
			if id, known := c.identify(s); !known {
				log.Printf("  not listed: signature %q, cause %q, in %s", s.Signature, s.Cause, s.dir)
			} else if earlier := found[id]; earlier.control != controlPassed && earlier.search != s.search {
				s.control = c.replay(s)
				found[id] = s
			}
		}
	}
	table, count := c.score(found)
	fmt.Printf("%s\n\nFound %d of %d bugs.\n", table, count, len(c.Bugs))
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
func (s search) run() (all []sighting, err error) {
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
		var info struct{ Started time.Time }
		var report checker.Report
		if err := errors.Join(readJSON(run, "run.json", &info), readJSON(run, "verdict.json", &report)); err != nil {
			log.Printf("  no verdict: %v", err)
			continue
		}
		if began.IsZero() {
			began = info.Started
		}
		for i, f := range report.DistinctFailures {
			all = append(all, sighting{Failure: f, search: s.ID, dir: run, number: i + 1,
				after: info.Started.Sub(began) + f.At})
		}
	}
	return all, err
}

func readJSON(dir, name string, into any) error {
	text, err := os.ReadFile(filepath.Join(dir, name))
	if err != nil {
		return err
	}
	return json.Unmarshal(text, into)
}

// replay repeats the faults of a sighting on the control, and returns the result. Without --git-bisect, it would use
// the binary that the search saved.
func (c card) replay(s sighting) string {
	report, err := runCoup("replay", s.dir, "--failure", fmt.Sprint(s.number), "--system", c.Control,
		"--git-bisect", "--results", filepath.Join(*results, "controls"))
	if err != nil {
		log.Printf("  %v", err)
		return "no verdict"
	}
	if _, same := report.FindFailure(s.Signature); same {
		return controlFailed
	}
	return string(report.Verdict)
}
