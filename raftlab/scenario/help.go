package scenario

import (
	"fmt"
	"slices"
	"strings"

	"coup/internal/format/columns"
	"coup/raftlab/sim"
)

// topics are the help topics other than verbs and directives.
var topics = []struct {
	name, doc string
	text      func() string
}{
	{"names", "the values that you can inspect or set", helpNames},
	{"nodes", "the keywords that select nodes", helpNodes},
	{"messages", "the message kinds, and how to select messages", helpMessages},
	{"settings", "the settings for a new cluster", helpSettings},
	{"writes", "the disk writes that crash, fail and hang can target", func() string {
		return "WRITE is " + strings.Join(sim.Writes(), ", ") + "; write matches any of them.\n"
	}},
}

func helpTopics() (names []string) {
	for _, t := range topics {
		names = append(names, t.name)
	}
	return append(append(names, verbNames()...), directiveNames()...)
}

// help returns the help text for a verb, a directive or a topic. For the empty topic it returns an overview.
func help(topic string) (text string, ok bool) {
	if topic == "" {
		return helpOverview(), true
	}
	for _, t := range topics {
		if t.name == topic {
			return t.text(), true
		}
	}
	if v := find(topic); v != nil {
		return helpEntry(v.usage, v.help, examples[v.name]), true
	}
	if c := findDirective(token{text: topic}); c != nil {
		return helpEntry(c.usage, c.text, nil), true
	}
	return "", false
}

func helpEntry(usage []string, text string, example []string) string {
	var b strings.Builder
	for _, u := range usage {
		b.WriteString("  " + u + "\n")
	}
	b.WriteString(wrap(text, 100))
	if len(example) > 0 {
		b.WriteString("For example:\n")
	}
	for _, line := range example {
		b.WriteString("  " + line + "\n")
	}
	return b.String()
}

// helpFirst is the introduction to the help overview.
const helpFirst = `This is a simulated Raft cluster that advances only on your commands. Start with

  cluster of 3
  tick until cluster.hasLeader
  client hello
  tick 3
  print

and then break something. Each line prints what it changed. A line that fails changes nothing.
`

func helpOverview() string {
	var b strings.Builder
	b.WriteString(helpFirst)
	verbs := slices.DeleteFunc(verbNames(), func(v string) bool { return v == "expect" })
	b.WriteString("\nVerbs (see help VERB for details):\n" + indented(wrap(strings.Join(verbs, " "), 90)))
	var rows [][]string
	for _, c := range directives() {
		rows = append(rows, []string{"  " + c.usage[len(c.usage)-1], firstSentence(c.text)})
	}
	for _, t := range topics {
		rows = append(rows, []string{"  help " + t.name, t.doc})
	}
	b.WriteString("\nCommands:\n" + table(rows))
	return b.String()
}

func firstSentence(text string) string {
	before, _, _ := strings.Cut(text, ". ")
	before, _, _ = strings.Cut(before, ": `")
	return strings.TrimSuffix(before, ".")
}

func helpNames() string {
	const text = "NODE is a number, raft-N or a keyword (see help nodes). CLIENT is client or a name from `new client`. * is a word, # a number.\n" +
		"Names marked with = can be set. lastResponse.* refers to the client that most recently received a response.\n"
	var rows [][]string
	for of, prefix := range []string{"NODE.", "cluster.", "messages.", "CLIENT.", "settings."} {
		for _, f := range fields(owner(of)) {
			mark := ""
			if f.set != nil {
				mark = "="
			}
			rows = append(rows, []string{prefix + f.name, f.kind.String(), mark, f.doc})
		}
	}
	return text + table(rows)
}

func helpNodes() string {
	return table(each(groups, func(g group) []string { return []string{g.name, g.doc} }))
}

func helpMessages() string {
	var rows [][]string
	for _, k := range messageKinds {
		rows = append(rows, []string{k.name, k.doc})
	}
	return "MESSAGES is a kind, with an optional sender and receiver: append, vote from 1, heartbeat from leader to 0,2\n" + table(rows)
}

func helpSettings() string {
	rows := each(clusterSettings,
		func(s setting) []string { return []string{s.name, fmt.Sprintf("%d to %d", s.least, s.most), s.doc} })
	rows = append(rows, []string{"atMaxLeaderTicks", "", "action at maxLeaderTicks: step-down or exit"})
	return "cluster of N with SETTING VALUE, SETTING VALUE\n" + table(rows) +
		"`ls settings` lists the settings that you can change later. A change affects nodes that start afterward.\n"
}

// wrap wraps text at width columns, without breaking words.
func wrap(text string, width int) string { return strings.Join(columns.Wrap(text, width), "\n") + "\n" }

func indented(text string) string {
	return "  " + strings.ReplaceAll(strings.TrimSuffix(text, "\n"), "\n", "\n  ") + "\n"
}
