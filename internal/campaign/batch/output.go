package batch

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"

	"coup/checker"
	"coup/checker/record"
	"coup/internal/campaign"
	"coup/internal/campaign/series"
	"coup/internal/campaign/soak"
	"coup/internal/judge/outcome"
	"coup/internal/process"
	"coup/internal/spec"
)

// withOutput returns the arguments of a command that prints JSON, and has a results directory of its own.
func withOutput(arguments []string, results string) []string {
	return slices.Concat(arguments, spec.New().With("json", true).With("results", results).Flags())
}

// readOutcome returns the reader for the output of a command with --json.
func readOutcome(command string, into *outcome.Outcome) campaign.Reader {
	return func(child process.Result) (record.Verdict, error) {
		var output json.RawMessage
		verdict, err := campaign.JSON(&output)(child)
		if err == nil {
			*into, err = decodeOutcome(command, output)
			into.Verdict = verdict // the output need not have all the facts that it rests on
		}
		return verdict, err
	}
}

func decodeOutcome(command string, output []byte) (outcome.Outcome, error) {
	switch command {
	case "soak":
		var soaked soak.Report
		err := json.Unmarshal(output, &soaked)
		return soaked.Outcome(), err
	case "sweep":
		var swept series.Report
		if json.Unmarshal(output, &swept) == nil && swept.Runs != nil {
			return swept.Outcome(), nil
		}
		return decodeSimulation(output)
	}
	var run struct {
		Dir string `json:"run"`
		checker.Report
	}
	err := json.Unmarshal(output, &run)
	return outcome.OfRun(run.Dir, run.Report), err
}

// decodeSimulation decodes a sweep in the simulator, which only counts its runs.
func decodeSimulation(output []byte) (outcome.Outcome, error) {
	var swept struct {
		Verdict          record.Verdict
		Reasons          []string
		Runs, Operations int
		Failures         []struct {
			Seed        uint64
			Verdict     record.Verdict
			Check, Text string
		}
	}
	err := json.Unmarshal(output, &swept)
	whole := outcome.Of("", swept.Verdict, swept.Reasons...)
	whole.Kind = outcome.Simulation
	whole.Stats.Invoked = swept.Operations
	for _, f := range swept.Failures {
		reason := record.Reason{Verdict: f.Verdict, Checker: f.Check, Text: f.Text}
		seed := outcome.OfReasons(fmt.Sprint("seed ", f.Seed), []record.Reason{reason})
		seed.Seed = f.Seed
		whole.Parts = append(whole.Parts, seed)
	}
	// The most severe failure goes first, because that one is minimized.
	slices.SortStableFunc(whole.Parts, func(a, b outcome.Outcome) int { return record.Compare(a.Verdict, b.Verdict) })
	return whole, err
}

// failedRunOf returns the directory of the run that shows why a command failed. For a soak, that is the window that
// ended it.
func failedRunOf(t outcome.Outcome) string {
	for _, window := range t.Parts {
		if t.Kind == outcome.Soak && window.Dir != "" && window.Verdict == t.Verdict {
			return window.Dir
		}
	}
	return t.Dir
}

// A replayOutput is the outcome of a reproducer, with the answer of `coup replay` if that was its command.
type replayOutput struct {
	outcome.Outcome `json:"-"`

	Reproduced bool   `json:"reproduced"`
	Gone       bool   `json:"gone"`
	Missed     bool   `json:"missed"`
	Conclusion string `json:"conclusion"`
}

func (o *replayOutput) reader(command string) campaign.Reader {
	return func(child process.Result) (record.Verdict, error) {
		verdict, err := readOutcome(command, &o.Outcome)(child)
		return verdict, cmp.Or(err, child.Decode(o))
	}
}
