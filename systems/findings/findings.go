// Package findings lists the bugs that coup has found in its built-in systems as known failures, and limits such
// entries to the versions in which a bug was seen. In any other version, the same symptom is news.
package findings

import (
	_ "embed" // the entries
	"slices"
	"strings"
	"sync"

	"coup/checker"
	"coup/internal/plaintext"
	"coup/internal/version"
)

// An Entry is a known failure of some versions of a product.
type Entry struct {
	checker.KnownFailure
	Versions []string `toml:"versions"` // such as 3.1.0 or v3.1.0; empty for all
}

// In returns the entries for one version. If that is empty, because it is unknown, it returns all of them.
func In(version string, entries []Entry) (known []checker.KnownFailure) {
	is := func(listed string) bool {
		return strings.TrimPrefix(strings.TrimSpace(listed), "v") == strings.TrimPrefix(version, "v")
	}
	for _, e := range entries {
		if version == "" || len(e.Versions) == 0 || slices.ContainsFunc(e.Versions, is) {
			known = append(known, e.KnownFailure)
		}
	}
	return known
}

//go:embed findings.toml
var source []byte

var builtIn = sync.OnceValue(func() (bySystem map[string][]Entry) {
	if err := plaintext.DecodeTOML(source, &bySystem); err != nil {
		panic(err) // the file is part of this program
	}
	return bySystem
})

// Of returns the findings for a built-in system, whose name has the form NAME@VERSION. It takes the version from the
// program, which may be a build with a fix.
func Of(system, program string) []checker.KnownFailure {
	name, _, versioned := strings.Cut(system, "@")
	if !versioned || builtIn()[name] == nil {
		return nil
	}
	return In(version.File(program), builtIn()[name])
}

// OfRelease is like [Of] for the release that the name stands for, whose program need not have been built yet.
func OfRelease(system string) []checker.KnownFailure {
	if name, release, _ := strings.Cut(system, "@"); release != "" {
		return In(release, builtIn()[name])
	}
	return nil
}

// IsOwn reports whether an entry is one of coup's findings, which a user cannot edit.
func IsOwn(k checker.KnownFailure) bool { return strings.HasPrefix(k.Link, "docs/findings/") }
