package systems

import (
	"context"
	"fmt"
	"strings"

	"coup/internal/format"
	"coup/internal/process"
)

type progressKey struct{}

// WithProgress returns a context with which whatever takes long before a system can start, such as compiling it, says
// how far it is. tell is called often, from one goroutine at a time.
func WithProgress(ctx context.Context, tell func(text string)) context.Context {
	return context.WithValue(ctx, progressKey{}, tell)
}

// Tell tells it how far a program, or an image, is.
func Tell(ctx context.Context, text string) { progressOf(ctx)(text) }

func progressOf(ctx context.Context) func(string) {
	if tell, ok := ctx.Value(progressKey{}).(func(string)); ok {
		return tell
	}
	return func(string) {}
}

// compiling keeps what "go build -v" prints, which is a line for each module it downloads and each package it compiles.
type compiling struct {
	of                   string
	tell                 func(string)
	text                 process.Tail
	downloaded, compiled int
}

func (c *compiling) Write(p []byte) (int, error) {
	c.text.Write(p)
	for line := range strings.Lines(string(p)) {
		if strings.HasPrefix(line, "go: ") {
			c.downloaded++
		} else {
			c.compiled++
		}
	}
	c.tell(fmt.Sprintf("building %s, once: %s downloaded, %s compiled", c.of, format.Of(c.downloaded, "module"),
		format.Of(c.compiled, "package")))
	return len(p), nil
}
