package systems

import (
	"context"
	"fmt"
	"strings"

	"coup/internal/format"
	"coup/internal/process"
)

type progressKey struct{}

// WithProgress returns a context through which slow preparation steps, such as compiling a system, report their
// progress. report is called frequently, from one goroutine at a time.
func WithProgress(ctx context.Context, report func(text string)) context.Context {
	return context.WithValue(ctx, progressKey{}, report)
}

// ReportProgress reports the progress of preparing a program or an image to the function set by [WithProgress], if any.
func ReportProgress(ctx context.Context, text string) { progressOf(ctx)(text) }

func progressOf(ctx context.Context) func(string) {
	if report, ok := ctx.Value(progressKey{}).(func(string)); ok {
		return report
	}
	return func(string) {}
}

// compiling reports progress from the output of "go build -v", which has one line per downloaded module and per
// compiled package. It keeps the tail of the output for error messages.
type compiling struct {
	of                   string
	report               func(string)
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
	c.report(fmt.Sprintf("building %s (first use only): %s downloaded, %s compiled", c.of, format.Of(c.downloaded, "module"),
		format.Of(c.compiled, "package")))
	return len(p), nil
}
