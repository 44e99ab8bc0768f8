package bisect

import (
	"fmt"
	"slices"
	"strings"

	"coup/internal/format"
	"coup/nemesis"
)

// shorterScripts returns the candidates in which a script lacks a half, a quarter, and finally one of its steps. The
// other playings of that script lack the same steps, so that the result is still one script.
func shorterScripts(c Candidate) (all []Candidate) {
	first := slices.IndexFunc(c.Faults, func(p nemesis.Planned) bool { return p.Script != "" })
	if first < 0 {
		return nil
	}
	s := c.Faults[first].Steps()
	n := len(s.Steps)
	for chunk := (n + 1) / 2; chunk > 0; chunk /= 2 {
		for from := 0; from < n; from += chunk {
			if fewer := s.Without(from, from+chunk); fewer.Size() > 0 {
				all = append(all, c.withScript(fewer.String()))
			}
		}
	}
	return all
}

func (c Candidate) withScript(text string) Candidate {
	c.Faults = slices.Clone(c.Faults)
	for i := range c.Faults {
		if c.Faults[i].Script != "" {
			c.Faults[i].Script = text
		}
	}
	return c
}

// scriptFile returns the content of a file that plays c, or "" unless c does nothing but play a script.
func scriptFile(title, signature string, c Candidate) string {
	if len(c.Faults) == 0 || slices.ContainsFunc(c.Faults, func(p nemesis.Planned) bool { return p.Script == "" }) {
		return ""
	}
	oneLine := func(text string) string { return format.Readable(strings.Join(strings.Fields(text), " ")) }
	steps := strings.Join(c.Faults[0].Steps().Lines(), "\n")
	return fmt.Sprintf("# %s\n# signature: %s\n%s\n", oneLine(title), oneLine(signature), steps)
}
