package script

import (
	"strconv"
	"strings"
)

// String returns the script in one line, which is valid as the value of an item of --faults.
func (s Script) String() string { return strings.Join(s.Lines(), "; ") }

// Lines returns the text of each step.
func (s Script) Lines() (lines []string) {
	for _, step := range s.Steps {
		lines = append(lines, step.String())
	}
	return lines
}

// String returns the line of the step.
func (s Step) String() string {
	words := s.Form.words()
	for i, field := range words {
		switch field {
		case "NODE", "NODES":
			words[i] = s.Nodes.String()
		case "OTHERS":
			words[i] = s.Others.String()
		case "TIME":
			words[i] = s.Time.String()
		case "COUNT":
			words[i] = strconv.Itoa(s.Count)
		case "LOAD":
			words[i] = s.Load
		}
	}
	if s.Within > 0 {
		words = append(words, "within", s.Within.String())
	}
	if s.Name != "" {
		words = append(words, "as", s.Name)
	}
	return strings.Join(words, " ")
}
