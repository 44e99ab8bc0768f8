package batch

import (
	"fmt"
	"slices"
	"strings"

	"coup/internal/format"
)

// An Adaptation changes a profile without editing it.
type Adaptation struct {
	Env string `json:"env,omitempty"` // replaces the environment auto
	Fit bool   `json:"fit,omitempty"` // omit cells if the budget is too short for all
}

// UseEnvironment applies Adaptation.Env.
func (p *Profile) UseEnvironment() {
	for i, c := range p.Cells {
		if s := c.spec(); p.Env != "" && p.Env != "auto" && s.Value("env") == "auto" {
			p.Cells[i].Command = s.With("env", p.Env).Args()
			p.Cells[i].Name = strings.Replace(c.Name, "env=auto", "env="+p.Env, 1)
		}
	}
}

// Shorten applies Adaptation.Fit. It keeps as many cells as fit, spread evenly over the profile, and at least one. It
// returns a warning if it omits any, which the report repeats.
func (p *Profile) Shorten() (warning string) {
	all := p.Cells
	for n := len(all) - 1; p.Fit && n > 0 && p.Fits() != nil; n-- {
		p.Cells = make([]Cell, n)
		for i := range p.Cells {
			p.Cells[i] = all[(2*i+1)*len(all)/(2*n)]
		}
	}
	if len(p.Cells) == len(all) {
		return ""
	}
	warning = fmt.Sprintf("%v is too short for all of %s, so the batch runs only %d of its %s", p.Budget, p.Name,
		len(p.Cells), format.Of(len(all), "cell"))
	p.ignored = append(slices.Clip(p.ignored), warning)
	return warning
}
