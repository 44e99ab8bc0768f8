package shrink

import (
	"fmt"
	"strings"
)

// Scenario returns the result as the text of a scenario file. The remarks become comments below the title.
func (r Shrunk) Scenario(remarks ...string) string {
	var b strings.Builder
	fmt.Fprintf(&b, "# %s: %s\n", r.Check, sentence(r.Text))
	for _, remark := range remarks {
		fmt.Fprintf(&b, "# %s\n", remark)
	}
	for _, line := range r.Lines {
		fmt.Fprintln(&b, line)
	}
	return b.String()
}

// sentence returns the first line of text, ending with a period.
func sentence(text string) string {
	text, _, _ = strings.Cut(text, "\n")
	return strings.TrimSuffix(text, ".") + "."
}
