package bisect

import (
	"slices"

	"coup/internal/campaign/replay"
	"coup/nemesis/script"
)

// isScript reports whether c does what the file of its script would do.
func (c Candidate) isScript() bool {
	if len(c.Faults) != 1 {
		return false
	}
	p := c.Faults[0]
	return replay.IsScript(p) && !changesLoad(p) && stateOf(p).Linger <= maxRecovery
}

// shorterScripts returns the candidates in which one script lacks a half, a quarter, and finally one of its steps.
// Entries that play the same script lack the same steps.
func shorterScripts(c Candidate) (all []Candidate) {
	var seen []string
	for _, p := range c.Faults {
		if p.Script == "" || slices.Contains(seen, p.Script) {
			continue
		}
		seen = append(seen, p.Script)
		s := p.Steps()
		n := len(s.Steps)
		for chunk := (n + 1) / 2; chunk > 0; chunk /= 2 {
			for from := 0; from < n; from += chunk {
				if fewer := s.Without(from, from+chunk); fewer.Size() > 0 {
					all = append(all, c.replacingScript(p.Script, fewer.String()))
				}
			}
		}
	}
	return all
}

func (c Candidate) replacingScript(old, text string) Candidate {
	c.Faults = slices.Clone(c.Faults)
	for i := range c.Faults {
		if c.Faults[i].Script == old {
			c.Faults[i].Script = text
		}
	}
	return c
}

// passesOfLonger counts the runs that passed with all steps of c and more. They stand in for runs of c, which spares
// the search from trying all parts of a script again after each step that it removes.
func (s *Search) passesOfLonger(c Candidate) (passes int) {
	for _, other := range s.passed {
		// If the best candidate is a part of it too, that run has merely missed the failure.
		if c.Size() < other.Size() && c.isPartOf(other) && !s.best.Smallest.isPartOf(other) {
			passes++
		}
	}
	return passes
}

// isPartOf reports whether c results from removing steps from the script of another candidate.
func (c Candidate) isPartOf(other Candidate) bool {
	if !c.isScript() || c.PowerLoss != other.PowerLoss || !slices.Equal(c.Omit, other.Omit) {
		return false
	}
	missing := actions(c.Faults[0].Steps())
	for _, action := range actions(other.Faults[0].Steps()) {
		if len(missing) > 0 && missing[0] == action {
			missing = missing[1:]
		}
	}
	return len(missing) == 0
}

// actions returns the lines of a script without what removing other steps can change: choices, names and delays.
func actions(s script.Script) (lines []string) {
	for _, step := range s.Steps {
		step.Name = ""
		step.After = 0
		if step.Form != script.Choose {
			lines = append(lines, step.String())
		}
	}
	return lines
}
