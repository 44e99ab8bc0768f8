// Package batch runs many coup commands in sequence within a time budget. A profile lists the commands, which are
// called cells. A batch continues after a cell fails, minimizes failures if time remains, and writes one report for all
// cells. It first replays the failures that the record of its results directory holds.
package batch

import (
	"context"
	"embed"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"time"

	"coup/checker"
	"coup/internal/campaign/regression"
	"coup/internal/judge/failure"
	"coup/internal/plaintext"
	"coup/internal/results/failurerecord"
	"coup/internal/spec"
)

//go:embed profiles/*.toml
var profiles embed.FS

// A Profile lists the cells of a batch, and its limits.
type Profile struct {
	Name   string
	Budget time.Duration // for all cells together, checking included
	Disk   int64         // maximum bytes for the records of cells
	Cells  []Cell
	// Regressions is the directory of the regression tests that the batch plays too. It is empty if it plays none.
	Regressions string
	Adaptation

	ignored []string // a warning for each part of it that has no effect
}

// A Cell is one command of a batch.
type Cell struct {
	Name    string   `json:"name"`              // distinguishes it from the other cells
	Command []string `json:"command"`           // coup's arguments, without the duration and --results
	Program string   `json:"program,omitempty"` // another coup binary, such as a mutant; empty for this one
	Again   bool     `json:"again,omitempty"`   // it repeats one seed that failed
	// Missing says what must be installed before the cell can run. Such a cell is skipped, and does not count as passed.
	Missing string `json:"missing,omitempty"`
	// Sought says which failure the cell looks for, if it plays a regression test.
	Sought string `json:"sought,omitempty"`
	Known

	Least time.Duration `json:"-"` // minimum duration; 0 if unknown

	// The caller derives the remaining fields from the command.
	Tested        string                 `json:"system,omitempty"` // the system's name, with any chosen version
	Subject       failurerecord.Subject  `json:"subject,omitzero"`
	SystemEntries []checker.KnownFailure `json:"-"` // the known failures that the system itself lists
	Warnings      []string               `json:"-"` // about its flags and its system file
	KeepGoing     bool                   `json:"-"` // the batch adds --keep-going
	CrashPoints   bool                   `json:"-"` // a fixed schedule searches them, which takes extra time
	// BuildImages builds the images of its nodes, and keeps a results directory out of them. It may be nil.
	BuildImages func(ctx context.Context, results string) `json:"-"`
}

// spec returns the description of the cell's test.
func (c Cell) spec() spec.Spec { return spec.Parse(c.Command) }

// replayFlags returns the flags that make `coup replay` test the cell's program and nodes.
func (c Cell) replayFlags() []string { return c.spec().Only(spec.Replayed).Flags() }

// same reports whether another cell runs any spelling of the same command.
func (c Cell) same(other Cell) bool {
	implied := slices.Concat(c.Subject.Implied(), other.Subject.Implied()) // a stored cell may lack them
	return c.Program == other.Program && c.spec().EqualFor(other.spec(), implied)
}

// commands maps each command that a cell may run to the flag that sets its duration.
var commands = map[string]string{"run": "duration", "sweep": "budget", "soak": "duration"}

// Names returns the names of the built-in profiles.
func Names() (names []string) {
	files, _ := profiles.ReadDir("profiles") // embedded, so it cannot fail
	for _, f := range files {
		names = append(names, strings.TrimSuffix(f.Name(), ".toml"))
	}
	return names
}

// Text returns the TOML source of a built-in profile or of a file.
func Text(name string) ([]byte, error) {
	if slices.Contains(Names(), name) {
		return profiles.ReadFile("profiles/" + name + ".toml")
	}
	text, err := plaintext.ReadConfig(name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("there is no profile or file %q: use %s, or your own file", name,
			strings.Join(Names(), ", "))
	}
	return text, err
}

// Read parses a profile. A key with a list of values produces one cell per value, and several such keys produce one
// cell per combination.
func Read(name string, text []byte) (p Profile, err error) {
	var file struct {
		Budget      string                 `toml:"budget"`
		Disk        string                 `toml:"disk"`
		Cells       []map[string]any       `toml:"cells"`
		Known       []checker.KnownFailure `toml:"known_failures"`
		KnownBugs   bool                   `toml:"known_bugs"`
		Regressions string                 `toml:"regressions"`
	}
	if !slices.Contains(Names(), name) { // a built-in profile means the same in every directory
		file.Regressions = regression.Directory
	}
	if err := plaintext.DecodeTOML(text, &file); err != nil {
		return p, fmt.Errorf("%s: %w", name, err)
	}
	if err := failure.Validate(file.Known); err != nil {
		return p, fmt.Errorf("%s: %w", name, err)
	}
	p.Name = name
	p.Regressions = file.Regressions
	for _, warning := range plaintext.RepeatedKeys(text, reflect.TypeOf(file)) {
		p.ignored = append(p.ignored, name+": "+warning)
	}
	if file.Budget == "" && slices.ContainsFunc(file.Cells, func(c map[string]any) bool { return c["budget"] != nil }) {
		return p, fmt.Errorf("%s: budget is within a cell: move it above the first [[cells]]", name)
	}
	if p.Budget, err = plaintext.ParseDuration(file.Budget); err != nil || p.Budget <= 0 {
		return p, fmt.Errorf("%s: budget = %q: use the total duration for all cells, such as 5h", name, file.Budget)
	}
	if p.Disk, err = size(file.Disk); err != nil {
		return p, fmt.Errorf("%s: disk = %q: use a size such as 2GB", name, file.Disk)
	}
	for i, keys := range file.Cells {
		for _, text := range ignoredKeys(keys) {
			p.ignored = append(p.ignored, fmt.Sprintf("%s, cell %d: %s", name, i+1, text))
		}
		cells, err := expand(keys)
		if err != nil {
			return p, fmt.Errorf("%s, cell %d: %w", name, i+1, err)
		}
		if p.Cells = append(p.Cells, cells...); len(p.Cells) > maxCells {
			return p, fmt.Errorf("%s, cell %d: %w", name, i+1, errTooManyCells)
		}
	}
	if file.KnownBugs {
		cells, err := knownBugCells()
		if err != nil {
			return p, err
		}
		p.Cells = append(p.Cells, cells...)
	}
	for i, c := range p.Cells {
		p.Cells[i].Entries = slices.Concat(c.Entries, file.Known)
	}
	if len(p.Cells) == 0 {
		return p, fmt.Errorf("%s has no [[cells]]", name)
	}
	return p, nil
}

// ignoredKeys describes the keys of a [[cells]] table that are accepted, but have no effect.
func ignoredKeys(keys map[string]any) (all []string) {
	command, _ := keys["command"].(string)
	for _, name := range slices.Sorted(maps.Keys(keys)) {
		if _, text := keys[name].(string); name == "program" && !text {
			all = append(all, "program is ignored, because it is not a string: write one cell for each program")
		} else if slices.Contains([]string{commands[command], "results", "json"}, strings.ToLower(name)) {
			all = append(all, name+" is ignored, because the batch sets it")
		}
	}
	return all
}

// Warnings names the keys that have no effect, and the cells whose expectation could hide a new bug.
func (p Profile) Warnings() []string {
	warnings := slices.Clone(p.ignored)
	for _, c := range p.Cells {
		for _, text := range c.Warnings { // nobody sees the output of the cell
			if text = c.Tested + ": " + text; !slices.Contains(warnings, text) {
				warnings = append(warnings, text)
			}
		}
		if c.Expect != "" && c.ReasonPattern == "" && len(c.Checkers) == 0 {
			warnings = append(warnings, fmt.Sprintf("%s, cell %q: expect = %q matches every failure with that verdict, "+
				"including a new bug: add says or checkers", p.Name, c.Name, c.Expect))
		}
	}
	return warnings
}

// size parses a size such as 2GB. An empty string means 1 GB.
func size(text string) (bytes int64, err error) {
	if text == "" {
		return 1e9, nil
	}
	var number float64
	var unit string
	if _, err := fmt.Sscanf(text, "%g%s", &number, &unit); err != nil || number <= 0 {
		return 0, errors.New("no size")
	}
	factor, known := map[string]float64{"MB": 1e6, "GB": 1e9, "MIB": 1 << 20, "GIB": 1 << 30}[strings.ToUpper(unit)]
	if !known {
		return 0, errors.New("no unit")
	}
	return int64(number * factor), nil
}

// Lists multiply, so a short profile can describe more cells than fit in memory.
const (
	maxCells     = 10_000
	maxCellFlags = 100
	maxCellText  = 16 << 10
)

var errTooManyCells = fmt.Errorf("the profile expands to more than %d cells: shorten its lists, or split it", maxCells)

// expand returns the cells that one [[cells]] table describes.
func expand(keys map[string]any) ([]Cell, error) {
	command, _ := keys["command"].(string)
	lasts, known := commands[command]
	if !known {
		return nil, fmt.Errorf("command = %q: use run, sweep or soak", command)
	}
	about, err := readKnown(keys)
	if err != nil {
		return nil, err
	}
	program, _ := keys["program"].(string)
	called := command
	if program != "" {
		called = filepath.Base(program) + " " + command
	}
	cells := []Cell{{Name: called, Command: []string{command}, Program: program, Known: about}}
	for _, name := range slices.Sorted(maps.Keys(keys)) {
		switch name {
		case "command", "program":
			continue
		case lasts, "results", "json", "resume", "shard":
			return nil, fmt.Errorf("%s: omit it; the duration comes from the profile's budget or from the lasts key", name)
		case "dry-run":
			return nil, errors.New("dry-run: a cell must have a verdict: omit it, or use coup run")
		}
		values, several := keys[name].([]any)
		if !several {
			values = []any{keys[name]}
		}
		if len(cells)*len(values) > maxCells {
			return nil, fmt.Errorf("%s: %w", name, errTooManyCells)
		}
		var next []Cell
		for _, cell := range cells {
			for _, value := range values {
				switch value.(type) {
				case string, int64, float64, bool:
				default:
					return nil, fmt.Errorf("%s: use strings, numbers, true or false", name)
				}
				word := fmt.Sprintf("--%s=%v", name, value)
				if len(word)+len(cell.Name) > maxCellText || len(cell.Command) > maxCellFlags {
					return nil, fmt.Errorf("%.60s: a cell is limited to %d flags, and to %d bytes in all", name, maxCellFlags,
						maxCellText)
				}
				more := cell
				more.Command = append(slices.Clone(cell.Command), word)
				if name != "env" || several {
					more.Name += fmt.Sprintf(" %s=%v", name, value)
				}
				next = append(next, more)
			}
		}
		if len(next) == 0 {
			return nil, fmt.Errorf("%s has no value", name)
		}
		cells = next
	}
	return cells, nil
}
