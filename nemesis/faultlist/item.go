package faultlist

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

const maxWeight = 9

// An item is one comma-separated element of --faults. excluded is set if it starts with a dash.
type item struct {
	excluded    bool
	name, value string
	weight      int
	custom      bool // name refers to a custom fault
}

// cutWeight splits the ":weight" suffix from an item. A colon starts no weight in a path such as
// C:\raftnode, or in a step such as "after 1s: heal".
func cutWeight(text string) (rest, weight string, found bool) {
	at := strings.LastIndex(text, ":")
	if at < 0 || strings.IndexAny(text[at+1:], `\/`) == 0 || delayedStep.MatchString(text[:at]) {
		return text, "", false
	}
	return text[:at], text[at+1:], true
}

var delayedStep = regexp.MustCompile(`(?i)[=;]\s*after +\S+$`)

func parseItem(text string) (i item, err error) {
	text = strings.TrimSpace(text)
	rest, weight, hasWeight := cutWeight(text)
	name, value, hasValue := strings.Cut(rest, "=")
	name, i.excluded = strings.CutPrefix(name, "-")
	i.name, i.value, i.weight = normalize(name), strings.TrimSpace(value), 1
	switch {
	case hasValue && i.value == "":
		return i, fmt.Errorf("%q: a value is missing after the = sign", text)
	case i.excluded && (hasValue || hasWeight):
		return i, fmt.Errorf("%q: an exclusion takes neither value nor weight", text)
	case i.name == "none" && (i.excluded || hasValue || hasWeight):
		return i, fmt.Errorf("%q: none takes no dash, value or weight", text)
	}
	if hasWeight {
		if i.weight, err = strconv.Atoi(strings.TrimSpace(weight)); err != nil || i.weight < 1 || i.weight > maxWeight {
			return i, fmt.Errorf("%q: a weight is a number from 1 to %d", text, maxWeight)
		}
	}
	return i, nil
}

// normalize converts a name to lower case, except for the pattern in a name such as "kill@rename CURRENT".
func normalize(name string) string {
	name = strings.TrimSpace(name)
	if head, pattern, found := strings.Cut(name, " "); found && strings.Contains(head, "@") {
		return strings.ToLower(head) + " " + pattern
	}
	return strings.ToLower(name)
}
