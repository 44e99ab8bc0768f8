// Package hunt performs mutation testing on coup. It builds programs with injected bugs (see package mutants) and
// checks that each bug is detected. A mutant that survives reveals a gap in the test suite.
//
// A [Campaign] uses one detection method: runs on real nodes, sweeps and scenarios in the simulator, model checking,
// minimized scenarios, the client history alone, or replays between the simulator and real nodes.
package hunt

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"coup/docker"
	"coup/raftlab/mutants"
)

// A Campaign tests a set of mutants. Its fields select the detection method.
type Campaign struct {
	Mutants     []mutants.Mutant
	Environment string // where the nodes run
	Seed        uint64 // seed of the first run
	Dir         string // directory of the patches
	Results     string // directory in which to keep the runs; empty to discard them
	Write       string // page whose generated tables to update; empty for none

	Jobs        int
	Budget      time.Duration // time limit per mutant; in the simulator, 0 uses the mutant's own
	BenignSeeds int           // number of runs that a benign mutant must pass

	Explore bool // model-check small clusters instead of running tests
	Replay  bool // real nodes only: replay failures from the simulator, and the reverse

	// These fields apply only in the simulator.
	Scenarios string // directory of the scenarios
	Quick     bool   // stop as soon as any check detects a mutant
	Shrink    bool   // minimize a failing run into a scenario for each mutant that has none
	Overwrite bool   // with Shrink: also replace existing scenarios
	Play      bool   // only run the mutants' minimized scenarios
	Proofs    bool   // only count the operations needed to prove each bug from the history

	Called string // the command name of this program, for printed commands
	Out    Printer

	work     string              // temporary directory for the binaries
	together map[string][]string // by program: the mutants that share one binary
	self     string              // path of this executable
	keeps    bool                // Results was set by the caller
}

// A Printer receives a campaign's progress output.
type Printer interface {
	Printf(format string, args ...any)
}

// ErrSurvived reports that a mutant was not detected. The campaign's output says which.
var ErrSurvived = errors.New("a bug was not detected")

// Check validates the settings. The argument says whether the campaign runs on real nodes.
func (c *Campaign) Check(real bool) error {
	if c.Jobs < 1 || c.BenignSeeds < 1 {
		return errors.New("--jobs and --benign-seeds must be at least 1")
	}
	if real && c.Budget < leastRun {
		return fmt.Errorf("--budget must be at least %v", leastRun)
	}
	if c.Budget < 0 {
		return errors.New("--budget cannot be negative")
	}
	return nil
}

// means is a detection method.
type means struct {
	programs []string                      // the programs to build with each mutant
	misses   func(mutants.Mutant) string   // why the method cannot detect a mutant; empty if it can
	sound    func(context.Context) error   // checks that the unmodified programs pass; nil if done later
	columns  string                        // format of a line in the printed table
	heading  []any                         // column headings of that table
	jobs     int                           // mutants tested in parallel
	detect   func(context.Context, *found) // tests one mutant
	page     func([]found) error           // updates the page after each mutant; may be nil
	end      func(context.Context, []found) error
}

// found is the result for one mutant.
type found struct {
	mutant  mutants.Mutant
	caught  bool
	line    []any    // values printed after its name
	row     []string // cells after its name in the page's table; nil for none
	failing []string // scenarios that fail with it
	size    int      // size of the proof, in operations or scenario lines
	run     int      // number of the run that detected it, from 0
	wrong   string   // any other problem with the result
	err     error    // an error that aborts the campaign
}

// Run runs the campaign. It returns ErrSurvived if the campaign completed but a mutant was not detected.
func (c *Campaign) Run(ctx context.Context) (err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if err := c.prepare(); err != nil {
		return err
	}
	defer os.RemoveAll(c.work)
	way := c.means()
	var chosen []mutants.Mutant
	for _, m := range c.Mutants {
		if why := way.misses(m); why == "" {
			chosen = append(chosen, m)
		} else {
			c.Out.Printf("  %-34s skipped: %s\n", m.Name, why)
		}
	}
	for _, program := range way.programs {
		if err := c.plantAll(ctx, program, chosen); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, c.discard(c.binary(program, sound))) }()
	}
	if way.sound != nil {
		if err := way.sound(ctx); err != nil {
			return err
		}
	}
	c.Out.Printf("  %-34s "+way.columns+"\n", append([]any{"mutant"}, way.heading...)...)
	var all []found
	for f := range inOrder(ctx, way.jobs, chosen, func(m mutants.Mutant) found { return c.testMutant(ctx, way, m) }) {
		if f.err != nil {
			return f.err
		}
		c.Out.Printf("  %-34s "+way.columns+"\n", append([]any{f.mutant.Name}, f.line...)...)
		all = append(all, f)
		if c.Write != "" && way.page != nil {
			if err := way.page(all); err != nil {
				return err
			}
		}
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	return way.end(ctx, all)
}

// means returns the detection method that the settings select.
func (c *Campaign) means() means {
	switch {
	case c.Explore:
		return c.inSchedules()
	case c.Shrink || c.Play:
		return c.byScenarios()
	case c.Proofs:
		return c.byClients()
	case c.Replay:
		return c.byReplays()
	case c.Environment == "sim":
		return c.inSimulator()
	}
	return c.onNodes()
}

// prepare creates the campaign's working directory.
func (c *Campaign) prepare() (err error) {
	c.together = map[string][]string{}
	if c.work, err = os.MkdirTemp("", "coup-mutants-"); err != nil {
		return fmt.Errorf("create a directory for the mutants: %w", err)
	}
	if c.self, err = os.Executable(); err != nil {
		return fmt.Errorf("locate the coup executable: %w", err)
	}
	// Nodes may run as an unprivileged user, who must be able to read the binaries.
	if err := os.Chmod(c.work, 0o755); err != nil {
		return fmt.Errorf("create a directory for the mutants: %w", err)
	}
	if c.keeps = c.Results != ""; !c.keeps {
		c.Results = filepath.Join(c.work, "results")
	}
	return nil
}

// sound is the mutant name that stands for the unmodified program.
const sound = "sound"

// binary returns the path of a program built with a mutant.
func (c *Campaign) binary(program, mutant string) string {
	return filepath.Join(c.work, filepath.Base(program), mutant)
}

// plantAll builds one binary that contains as many mutants as possible. Each is active only when the binary is invoked
// under that mutant's name. This does not work for nodes in Docker, where the binary always has the same name.
func (c *Campaign) plantAll(ctx context.Context, program string, all []mutants.Mutant) error {
	if err := os.Mkdir(filepath.Dir(c.binary(program, sound)), 0o755); err != nil {
		return err
	}
	together := all
	if program == mutants.Node && c.Environment == "docker" {
		together = nil
	}
	within, err := mutants.BuildTogether(ctx, ".", program, c.binary(program, sound), together)
	for _, m := range within {
		c.together[program] = append(c.together[program], m.Name)
	}
	return err
}

// testMutant builds the programs with a mutant and applies a detection method to them.
func (c *Campaign) testMutant(ctx context.Context, way means, m mutants.Mutant) (f found) {
	f.mutant = m
	for _, program := range way.programs {
		at := c.binary(program, m.Name)
		if slices.Contains(c.together[program], m.Name) {
			f.err = os.Symlink(sound, at)
		} else {
			f.err = m.Build(ctx, ".", program, at)
		}
		if f.err != nil {
			return f
		}
		defer func() { f.err = errors.Join(f.err, c.discard(at)) }()
	}
	way.detect(ctx, &f)
	return f
}

// discard removes a binary and any Docker image built from it.
func (c *Campaign) discard(binary string) (err error) {
	if c.Environment == "docker" && filepath.Base(filepath.Dir(binary)) == filepath.Base(mutants.Node) {
		err = docker.RemoveImages(context.Background(), binary)
	}
	return errors.Join(err, os.Remove(binary))
}

// conclude prints the totals and returns the campaign's error. The argument flagged counts the false alarms on the
// unmodified program.
func (c *Campaign) conclude(all []found, flagged int) error {
	caught, survived, wrong := 0, 0, 0
	for _, f := range all {
		switch {
		case f.mutant.Benign && f.caught:
			flagged++
		case f.caught:
			caught++
		case !f.mutant.Benign:
			survived++
		}
		if f.wrong != "" {
			c.Out.Printf("  %s\n", f.wrong)
			wrong++
		}
	}
	c.Out.Printf("\n%d caught, %d survived, %d flagged without cause\n", caught, survived, flagged)
	switch {
	case flagged > 0:
		return errors.New(
			"a program with no bug, or with a benign change, was flagged, so the mutant results are not valid")
	case survived+wrong > 0:
		return ErrSurvived
	}
	return nil
}
