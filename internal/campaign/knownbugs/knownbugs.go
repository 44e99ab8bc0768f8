// Package knownbugs lists the known bugs and documented weaknesses of other products that coup can reproduce. The track
// record and the batch profile "campaign" both read this list.
package knownbugs

import (
	"cmp"
	_ "embed" // for bugs.toml
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"coup/checker"
	"coup/checker/record"
	"coup/internal/format"
	"coup/internal/judge/failure"
	"coup/internal/plaintext"
	"coup/internal/spec"
)

//go:embed bugs.toml
var source []byte

// Bug describes a known bug and how to reproduce it.
type Bug struct {
	ID      string `toml:"id"`
	Symptom string `toml:"symptom"`
	Link    string `toml:"link"` // a URL, or a page relative to docs
	// Set names the set of bugs that is measured together. It may be empty.
	Set string `toml:"set"`
	// Documented is true if the maintainers document the behavior and do not consider it a bug.
	Documented bool `toml:"documented"`

	Verdict       record.Verdict `toml:"verdict"`  // that the bug causes; default violation
	Checkers      []string       `toml:"checkers"` // that report it
	ReasonPattern string         `toml:"says"`     // a regular expression that the reason must match; empty matches any

	// Signatures, Causes and Log tell the bug from other failures of a default run, as the keys of a known failure do.
	Signatures []string `toml:"signatures"`
	Causes     []string `toml:"causes"`
	Log        string   `toml:"log"`
	// Note is a part of the note with which a default run reports the bug, if that is not a failure there.
	Note string `toml:"note"`

	Run     string `toml:"run"`     // the arguments of "coup run" that show the bug
	Control string `toml:"control"` // the arguments of a similar run that must not show it
	// Campaign is how long the profile "campaign" runs it, such as 3m. Empty leaves it out.
	Campaign string `toml:"campaign"`
}

// All returns the known bugs. Callers must not modify them.
func All() []Bug { return all() }

var all = sync.OnceValue(func() []Bug {
	var file struct {
		Bugs []Bug `toml:"bug"`
	}
	if err := plaintext.DecodeTOML(source, &file); err != nil {
		panic(err) // the file is part of this program
	}
	for i, b := range file.Bugs {
		file.Bugs[i].Verdict = cmp.Or(b.Verdict, record.Violation)
	}
	return file.Bugs
})

// Find returns the bug with the given ID.
func Find(id string) (Bug, error) {
	i := slices.IndexFunc(All(), func(b Bug) bool { return b.ID == id })
	if i < 0 {
		return Bug{}, fmt.Errorf("there is no known bug %q; docs/track-record.md lists their IDs", id)
	}
	return All()[i], nil
}

// Select returns the IDs of the bugs that the names select. A name is an ID or a set.
func Select(names []string) (ids []string, err error) {
	for _, name := range names {
		before := len(ids)
		for _, b := range All() {
			if b.ID == name || b.Set == name {
				ids = append(ids, b.ID)
			}
		}
		if len(ids) == before {
			_, err := Find(name)
			return nil, err
		}
	}
	return ids, nil
}

// System returns the value of --system in the run that shows the bug.
func (b Bug) System() string { return b.Spec().Value("system") }

// shellWord matches a word of Run, which may have parts in single quotes.
var shellWord = regexp.MustCompile(`(?:'[^']*'|\S)+`)

// Spec returns the description of the run that shows the bug.
func (b Bug) Spec() spec.Spec {
	words := shellWord.FindAllString(b.Run, -1)
	for i, word := range words {
		words[i] = strings.ReplaceAll(word, "'", "")
	}
	return spec.Parse(words).For("run")
}

// InKubernetes reports whether the bug's runs need pods that already exist, as internal/testing/kubetest creates them.
func (b Bug) InKubernetes() bool { return b.Spec().Is("env", "kubernetes") }

// DefaultRun returns the arguments of "coup run" that test the same system as Run for some time, with the default
// faults and load, and past any failure. The nodes run in namespaces, where all faults are available.
func (b Bug) DefaultRun(duration time.Duration) string {
	subject := b.Spec().Having(spec.Shape, spec.Program|spec.Configuration)
	return strings.TrimSpace(subject.Line("")) + " --env netns --duration " + format.Short(duration) + " --keep-going"
}

// Matches reports whether a verdict and its first reason indicate this bug.
func (b Bug) Matches(verdict record.Verdict, reason record.Reason) bool {
	return verdict == b.Verdict && slices.Contains(b.Checkers, reason.Checker) &&
		regexp.MustCompile(b.ReasonPattern).MatchString(reason.Text)
}

// Entries returns a known failure for each of the bug's signatures.
func (b Bug) Entries() (entries []checker.KnownFailure) {
	for _, signature := range b.Signatures {
		entries = append(entries, checker.KnownFailure{Signature: signature, Causes: b.Causes, Log: b.Log, Link: b.Link})
	}
	return entries
}

// Is reports whether a failure is this bug.
func (b Bug) Is(f checker.Failure) bool {
	return slices.ContainsFunc(b.Entries(), func(k checker.KnownFailure) bool { return failure.Matches(k, f) })
}
