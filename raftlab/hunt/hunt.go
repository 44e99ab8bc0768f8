// Package hunt builds programs with seeded bugs, and looks for each bug by one of several means. A bug that none of
// them catches shows what the suite cannot see.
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

// Campaign looks for mutants, by the means that its settings name.
type Campaign struct {
	Mutants     []mutants.Mutant
	Environment string // where the nodes run
	Seed        uint64 // of the first run
	Dir         string // folder of the patches
	Results     string // folder that keeps the runs; empty for none
	Write       string // page to write the tables into; empty for none

	Jobs        int
	Budget      time.Duration // for each mutant; in the simulator 0 stands for the mutant's own
	BenignSeeds int           // runs in which a benign mutant must not be flagged

	Explore bool // go through all schedules of small clusters, without any run
	Replay  bool // on real nodes only: replay there what the simulator found, and the other way round

	// In the simulator only.
	Scenarios string // folder
	Quick     bool   // until any check catches a mutant, and no more
	Shrink    bool   // cut a run that fails down to a scenario, where none is there
	Overwrite bool   // or where one is
	Play      bool   // play these scenarios, and nothing else
	Proofs    bool   // count the operations that prove what clients alone see, and nothing else

	Called string // how a shell calls this program
	Out    Printer

	work     string              // where binaries are built
	together map[string][]string // the bugs that share one binary of a program
	self     string              // this program
	keeps    bool                // results were asked for
}

// Printer is what tells people how the campaign goes.
type Printer interface {
	Printf(format string, args ...any)
}

// ErrSurvived says that a bug was not caught. The campaign has already told which.
var ErrSurvived = errors.New("a bug was not caught")

// Check refuses settings that no campaign can have.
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

// means is a way to look for bugs.
type means struct {
	programs []string                      // that the bugs are built into
	misses   func(mutants.Mutant) string   // why it cannot show a bug; empty where it can
	sound    func(context.Context) error   // finds nothing in the programs without any bug; nil where that comes later
	columns  string                        // how a line of its table is printed
	heading  []any                         // of that table
	jobs     int                           // mutants at a time
	look     func(context.Context, *found) // looks for one
	page     func([]found) error           // writes what came of some, after each; nil for nothing
	end      func(context.Context, []found) error
}

// found is what came of a mutant.
type found struct {
	mutant  mutants.Mutant
	caught  bool
	line    []any    // that is printed behind its name
	row     []string // that the page has behind its name; nil for none
	failing []string // scenarios, in the simulator
	size    int      // of what proves it: operations, or lines of a scenario
	run     int      // that caught it, from 0
	wrong   string   // what else is wrong
	err     error    // why nothing can be said of it, nor of the others
}

// Run does the campaign. The error is ErrSurvived where it went as it should and a bug was not caught.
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
			c.Out.Printf("  %-34s left out: %s\n", m.Name, why)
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
	for f := range inOrder(ctx, way.jobs, chosen, func(m mutants.Mutant) found { return c.look(ctx, way, m) }) {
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

// means are those that the settings name.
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

// prepare makes the folders of a campaign.
func (c *Campaign) prepare() (err error) {
	c.together = map[string][]string{}
	if c.work, err = os.MkdirTemp("", "coup-mutants-"); err != nil {
		return fmt.Errorf("make a folder for the mutants: %w", err)
	}
	if c.self, err = os.Executable(); err != nil {
		return fmt.Errorf("find this program: %w", err)
	}
	// Nodes may run as nobody in particular, and must be able to read their program.
	if err := os.Chmod(c.work, 0o755); err != nil {
		return fmt.Errorf("make a folder for the mutants: %w", err)
	}
	if c.keeps = c.Results != ""; !c.keeps {
		c.Results = filepath.Join(c.work, "results")
	}
	return nil
}

// sound is in the place of a mutant's name where a program has none.
const sound = "sound"

// binary is where a program is built with a bug.
func (c *Campaign) binary(program, mutant string) string {
	return filepath.Join(c.work, filepath.Base(program), mutant)
}

// plantAll builds a program once, with as many of the bugs as fit in: each shows only under the name of its mutant. In
// containers all nodes have the same name.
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

// look builds the programs with a bug, and has a means look for it.
func (c *Campaign) look(ctx context.Context, way means, m mutants.Mutant) (f found) {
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
	way.look(ctx, &f)
	return f
}

// discard removes a program that was built, and the image that was made of it.
func (c *Campaign) discard(binary string) (err error) {
	if c.Environment == "docker" && filepath.Base(filepath.Dir(binary)) == filepath.Base(mutants.Node) {
		err = docker.RemoveImages(context.Background(), binary)
	}
	return errors.Join(err, os.Remove(binary))
}

// conclude tells how many were caught. More were flagged without any bug.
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
			"a program without any bug, or with one that breaks no rule, was flagged: no mutant proves anything")
	case survived+wrong > 0:
		return ErrSurvived
	}
	return nil
}
