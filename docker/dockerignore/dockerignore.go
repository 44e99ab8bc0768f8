// Package dockerignore matches paths as Docker does. It is apart from its users, so that couptest does not compile the
// library.
package dockerignore

import (
	"strings"

	"github.com/moby/patternmatcher"
	"github.com/moby/patternmatcher/ignorefile"

	"coup/docker/buildcontext"
)

// Compile is a [buildcontext.Compiler].
func Compile(text string) (buildcontext.Patterns, error) {
	patterns, err := ignorefile.ReadAll(strings.NewReader(text))
	if err != nil {
		return nil, err
	}
	return patternmatcher.New(patterns)
}
