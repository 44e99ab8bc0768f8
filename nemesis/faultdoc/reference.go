// Package faultdoc generates the Markdown reference of the faults, for the manual and for `coup faults`.
package faultdoc

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/nemesis/primitive"
)

// needsDisk is what [nemesis.Fault.WorksWith] returns for a fault that needs coup's file system. The reference marks
// those with a sign, which docs/faults.md explains.
const needsDisk = "any system; containers may need --disk-helper"

// Reference returns the Markdown reference of the faults and their values. If others is true, it covers the faults that
// work with systems other than raftnode. Otherwise it covers the raftnode-only faults.
func Reference(others bool) string {
	var b strings.Builder
	var headings []string
	faults := catalogue.Where(func(f nemesis.Fault) bool { return others == (f.WorksWith() != "raftnode") })
	for _, f := range faults {
		if h := headingOf(f); !slices.Contains(headings, h) {
			headings = append(headings, h)
		}
	}
	for _, heading := range headings {
		fmt.Fprintf(&b, "**%s**\n\n", heading)
		for _, f := range faults {
			if headingOf(f) != heading {
				continue
			}
			text := fmt.Sprintf("`%s`: %s.", f.Name, f.Summary)
			if !f.KeepsQuorum && !inGroup(f, "aimed") {
				text += " †"
			}
			if with := f.WorksWith(); others && with == needsDisk {
				text += " ‡"
			} else if others && with != "any system" {
				text += " *Systems:* " + with + "."
			}
			if value := valueOf(f); value != "" {
				text += " *Value:* " + value + "."
			}
			bullet(&b, text)
		}
		b.WriteString("\n")
	}
	if !others {
		b.WriteString("### Events\n\n| event | the leader is suspended when | caused by |\n|---|---|---|\n")
		for _, t := range nemesis.Triggers() {
			fmt.Fprintf(&b, "| `%s` | %s | %s |\n", t.Event, t.Summary, t.Cause)
		}
		return b.String()
	}
	b.WriteString("### Values of `kill`, `pause` and `isolate`\n\n| value | target nodes | keeps a quorum " +
		"|\n|---|---|---|\n")
	for _, a := range primitive.Selectors() {
		fmt.Fprintf(&b, "| `%s` | %s | %s |\n", a.Word, a.Targets, map[bool]string{true: "yes", false: "no"}[a.KeepsQuorum])
	}
	return b.String()
}

// headingOf returns the heading under which a fault is listed: its smallest group, followed by the larger ones.
func headingOf(f nemesis.Fault) string {
	if len(f.Groups) == 0 && inGroup(f, catalogue.Default) {
		return "Only in the group `default`"
	}
	if len(f.Groups) == 0 {
		return "Selected only by name"
	}
	heading := "Group `" + f.Groups[len(f.Groups)-1] + "`"
	if larger := f.Groups[:len(f.Groups)-1]; len(larger) > 0 {
		heading += ", part of `" + strings.Join(larger, "`, `") + "`"
	}
	if !inGroup(f, "all") {
		heading += ", not in `all`"
	}
	return heading
}

// valueOf describes the values that a fault accepts, and its default.
func valueOf(f nemesis.Fault) string {
	switch {
	case inGroup(f, "aimed"):
		return "" // target selectors have their own table
	case f.Value.Now == "":
		return f.Value.Meaning
	}
	_, values, _ := strings.Cut(f.Value.Meaning, " from ")
	return cmp.Or(values, f.Value.Meaning) + "; default " + f.Value.Now
}

// pageWidth is the maximum line length in the documentation.
const pageWidth = 100

// bullet writes a Markdown list item, wrapped to pageWidth.
func bullet(b *strings.Builder, text string) {
	width := 1
	b.WriteString("*")
	for word := range strings.FieldsSeq(text) {
		if width+1+len(word) > pageWidth {
			b.WriteString("\n ")
			width = 1
		}
		b.WriteString(" " + word)
		width += 1 + len(word)
	}
	b.WriteString("\n")
}

func inGroup(f nemesis.Fault, group string) bool {
	return slices.Contains(catalogue.GroupsOf(f), group)
}
