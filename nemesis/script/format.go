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
	var words []string
	if s.After > 0 {
		words = append(words, "after", s.After.String()+":")
	}
	for _, word := range s.Form.words() {
		words = append(words, s.field(word))
	}
	if len(s.Except) > 0 {
		words = append(words, "except", s.Except.String())
	}
	if s.Mode != "" {
		words = append(words, "mode", string(s.Mode))
	}
	if s.Skip > 0 {
		words = append(words, "skip", strconv.Itoa(s.Skip))
	}
	if s.Within > 0 {
		words = append(words, "within", s.Within.String())
	}
	if s.Name != "" {
		words = append(words, "as", s.Name)
	}
	return strings.Join(words, " ")
}

// field returns the text for one word of the step's form.
func (s Step) field(word string) string {
	switch word {
	case "NODE", "NODES":
		return s.Nodes.String()
	case "OTHER", "OTHERS":
		return s.Others.String()
	case "TIME":
		return s.Time.String()
	case "LATEST":
		return s.Latest.String()
	case "OFFSET", "DELAY":
		return s.Offset.String()
	case "RATE":
		return strconv.FormatFloat(s.Rate, 'g', -1, 64)
	case "COUNT":
		return strconv.Itoa(s.Count)
	case "LOAD":
		return s.Load
	case "OPERATION":
		return s.Operation
	case "POINT":
		return formatPoint(s.Point)
	}
	return word
}

// listSeparators escapes the characters that would end an item of --faults.
var listSeparators = strings.NewReplacer(",", `\x2c`, ":", `\x3a`)

func formatPoint(point string) string {
	if point == AnyCall || point == RareCall {
		return point
	}
	return listSeparators.Replace(strconv.Quote(point))
}
