package nemesis

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// Reference returns the Markdown reference of the faults and their values. If others is true, it covers the faults that
// work with systems other than raftnode. Otherwise it covers the raftnode-only faults.
func Reference(others bool) string {
	var b strings.Builder
	var headings []string
	faults := Where(func(f Fault) bool { return others == (f.WorksWith() != onlyRaftnode) })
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
			text := fmt.Sprintf("%s: %s.", inField(f.Name), f.Summary)
			if !f.KeepsQuorum && !f.aimed() {
				text += " †"
			}
			if with := f.WorksWith(); others && with != "any system" {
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
		for _, t := range Triggers() {
			fmt.Fprintf(&b, "| `%s` | %s | %s |\n", t.Event, t.Summary, t.Cause)
		}
		return b.String()
	}
	b.WriteString("### Values of `kill`, `pause` and `isolate`\n\n| value | target nodes | keeps a quorum " +
		"|\n|---|---|---|\n")
	for _, a := range aims {
		fmt.Fprintf(&b, "| `%s` | %s | %s |\n", a.word, a.does, map[bool]string{true: "yes", false: "no"}[a.keeps])
	}
	fmt.Fprintf(&b, "| `%s` | one of the above, chosen at random for each injection (the default) | no |\n", anyAim)
	return b.String()
}

// headingOf returns the heading under which a fault is listed: its smallest group, followed by the larger ones.
func headingOf(f Fault) string {
	if len(f.Groups) == 0 && f.inDefault() {
		return "Only in the group `default`"
	}
	if len(f.Groups) == 0 {
		return "Selected only by name"
	}
	heading := "Group " + inField(f.Groups[len(f.Groups)-1])
	if larger := f.Groups[:len(f.Groups)-1]; len(larger) > 0 {
		heading += ", part of `" + strings.Join(larger, "`, `") + "`"
	}
	if !f.inAll() {
		heading += ", not in `all`"
	}
	return heading
}

// valueOf describes the values that a fault accepts, and its default.
func valueOf(f Fault) string {
	switch {
	case f.aimed():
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
	for _, word := range strings.Fields(text) {
		if width+1+len(word) > pageWidth {
			b.WriteString("\n ")
			width = 1
		}
		b.WriteString(" " + word)
		width += 1 + len(word)
	}
	b.WriteString("\n")
}
