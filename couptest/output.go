package couptest

import (
	"bytes"
	"fmt"
	"io"
	"regexp"
	"strings"

	"coup/internal/secret"
)

// output collects the child's output, without the status lines of package testing.
type output struct {
	live io.Writer // if nil, the output is shown only if the test fails
	rest []byte    // incomplete last line
	kept []string  // the last lines
}

const maxLines = 200

var framework = regexp.MustCompile(
	`^\s*(=== (RUN|PAUSE|CONT|NAME|ATTR|ARTIFACTS) |--- (PASS|FAIL|SKIP): |PASS$|FAIL$|coverage: )`)

func (o *output) Write(p []byte) (int, error) {
	o.rest = append(o.rest, p...)
	for {
		line, rest, ended := bytes.Cut(o.rest, []byte("\n"))
		if !ended {
			return len(p), nil
		}
		o.rest = rest
		o.addLine(string(line))
	}
}

func (o *output) addLine(line string) {
	if framework.MatchString(line) {
		return
	}
	line = secret.Redact(line)
	if o.live != nil {
		fmt.Fprintln(o.live, line)
	}
	o.kept = append(o.kept, line)
	o.kept = o.kept[max(0, len(o.kept)-maxLines):]
}

// end flushes an incomplete last line.
func (o *output) end() {
	if len(o.rest) > 0 {
		o.addLine(string(o.rest))
		o.rest = nil
	}
}

// last returns the last lines of the output, unless they were already shown.
func (o *output) last() string {
	if o.live != nil {
		return "Its output is above."
	}
	return strings.Join(o.kept, "\n")
}
