package scenario

import (
	"fmt"
	"slices"
	"strings"

	"coup/raftlab/sim"
)

// topics are the help topics other than verbs and directives.
var topics = []struct {
	name, doc string
	text      func() string
}{
	{"names", "all that can be seen of a world, and what can be set", helpNames},
	{"nodes", "the words that pick nodes", helpNodes},
	{"messages", "the kinds of messages, and how to say which", helpMessages},
	{"settings", "what a cluster can be begun with", helpSettings},
	{"writes", "what crash, fail and hang can aim at", func() string {
		return "WRITE is " + strings.Join(sim.Writes(), ", ") + "; write is any of them.\n"
	}},
}

func helpTopics() (names []string) {
	for _, t := range topics {
		names = append(names, t.name)
	}
	return append(append(names, verbNames()...), directiveNames()...)
}

// Help returns the help text for a verb, a directive or a topic. For the empty topic it returns an overview.
func Help(topic string) (text string, ok bool) {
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
const helpFirst = `A world of Raft nodes in which nothing happens unless you say so. Begin with

  cluster of 3
  tick until cluster.hasLeader
  client hello
  tick 3
  print

and then break something. After each line you see what it changed. A line that fails changes nothing.
`

func helpOverview() string {
	var b strings.Builder
	b.WriteString(helpFirst)
	verbs := slices.DeleteFunc(verbNames(), func(v string) bool { return v == "expect" })
	b.WriteString("\nVerbs (help VERB tells more):\n" + indented(wrap(strings.Join(verbs, " "), 90)))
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
	const text = "NODE is a number, raft-N or a word (help nodes); CLIENT is client or one that `new client` made; * is a word, # a number.\n" +
		"What is marked with = can be set. lastResponse.* is of the client who was answered last.\n"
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
	return "MESSAGES is a kind, and from whom to whom: append, vote from 1, heartbeat from leader to 0,2\n" + table(rows)
}

func helpSettings() string {
	rows := each(clusterSettings,
		func(s setting) []string { return []string{s.name, fmt.Sprintf("%d to %d", s.least, s.most), s.doc} })
	rows = append(rows, []string{"atMaxLeaderTicks", "", "what a leader does then: step-down or exit"})
	return "cluster of N with SETTING VALUE, SETTING VALUE\n" + table(rows) +
		"Those that can be set later on, for nodes that start from then on, are in `ls settings`.\n"
}

// wrap wraps text at width columns, without breaking words.
func wrap(text string, width int) string {
	var b strings.Builder
	column := 0
	for i, w := range strings.Fields(text) {
		switch {
		case i == 0:
		case column+1+len(w) > width:
			b.WriteByte('\n')
			column = 0
		default:
			b.WriteByte(' ')
			column++
		}
		b.WriteString(w)
		column += len(w)
	}
	return b.String() + "\n"
}

func indented(text string) string {
	return "  " + strings.ReplaceAll(strings.TrimSuffix(text, "\n"), "\n", "\n  ") + "\n"
}
