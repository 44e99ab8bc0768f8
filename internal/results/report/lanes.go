package report

import (
	"fmt"
	"html/template"
	"slices"
	"time"

	"coup/internal/judge/actions"
)

// maxActionRows bounds the rows that the concurrent actions on one node take.
const maxActionRows = 4

// lanes draws a lane for each node: its role and downtime, its membership if that changed, and the actions on it.
func (d *timeline) lanes() {
	c := statesOf(d.evidence)
	d.actionRows("whole cluster", c.Actions, func(a actions.Action) bool { return len(a.Nodes) == 0 })
	for _, node := range c.Nodes {
		d.put(`<path class="g" d="M0 %.1fh%.1f"/>`, d.y, gutter+plotWidth)
		d.y += 2
		d.put(`<text class="node" x="0" y="%.1f">%s</text>`, d.y+11, template.HTMLEscapeString(node))
		d.stateRow("role", node, slices.Concat(c.Roles, c.Down))
		if slices.ContainsFunc(c.Members, func(s state) bool { return s.Node == node && s.Class != "voter" }) {
			d.stateRow("membership", node, c.Members)
		}
		d.actionRows("actions", c.Actions, func(a actions.Action) bool {
			return slices.Contains(a.Nodes, node) || len(a.Nodes) > 0 && a.Isolates(node)
		})
	}
	d.y += gap
}

func (d *timeline) stateRow(name, node string, states []state) {
	d.scale(name, d.y+7)
	for _, s := range states {
		if s.Node == node {
			d.period(s, d.y, fmt.Sprintf("%s %s, from %s to %s", node, s.Text, precise(s.From), precise(min(s.To, d.end))))
		}
	}
	d.y += rowHeight - 2
}

// actionRows draws the selected actions, each in the first row that is free.
func (d *timeline) actionRows(name string, all []actions.Action, selected func(actions.Action) bool) {
	var busyUntil []time.Duration
	for _, a := range all {
		if !selected(a) {
			continue
		}
		row := slices.IndexFunc(busyUntil, func(until time.Duration) bool { return until <= a.Begun })
		if row < 0 {
			row = min(len(busyUntil), maxActionRows-1)
			busyUntil = append(busyUntil[:row], 0)
		}
		busyUntil[row] = a.Cleared
		bar := state{Class: "fault", Text: a.Name, From: a.Begun, To: a.Cleared}
		if a.Request {
			bar.Class = "request"
		} else if !a.Proven {
			bar.Class = "unproven"
		}
		d.period(bar, d.y+float64(row)*(rowHeight-2), fmt.Sprintf("%s: began at %s, %s", a, precise(a.Begun), ending(a)))
	}
	if len(busyUntil) > 0 {
		d.scale(name, d.y+7)
	}
	d.y += float64(len(busyUntil)) * (rowHeight - 2)
}

// period draws a bar that stays exact when the page zooms in. The page's script shows its label whenever that fits.
func (d *timeline) period(s state, y float64, title string) {
	width := max(d.x(s.To)-d.x(s.From), 0.001)
	hidden := ""
	if width < 6*float64(len(s.Text))+4 {
		hidden = ` hidden=""`
	}
	d.put(`<g class="period %s"><title>%s</title><rect x="%.3f" y="%.1f" width="%.3f" height="%.0f"/>`+
		`<text x="%.1f" y="%.1f"%s>%s</text></g>`, s.Class, template.HTMLEscapeString(title), d.x(s.From), y, width,
		rowHeight-4, d.x(s.From)+3, y+10, hidden, template.HTMLEscapeString(s.Text))
}
