package shrink

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// nodeWords are the keywords that are followed by nodes.
var nodeWords = []string{"from", "to", "among", "at", "of", "up", "oldest", "add", "remove", "promote", "demote", "be",
	"|"}

// nodeVerbs are the verbs that are followed by nodes.
var nodeVerbs = []string{"campaign", "crash", "start", "wipe", "pause", "resume", "flush", "corrupt", "isolate",
	"partition", "heal", "cut"}

// places returns the positions of the words that name nodes.
func places(w []string) (at []int) {
	if len(w) < 2 || w[0] == "cluster" {
		return nil
	}
	if w[0] == "perhaps" || w[0] == "try" {
		for _, i := range places(w[1:]) {
			at = append(at, i+1)
		}
		return at
	}
	expected := slices.Contains(nodeVerbs, w[0]) || w[0] == "tick" && len(w) > 2 && isNodes(w[2]) || w[0] == "new"
	for i := 1; i < len(w); i++ {
		head, _, dotted := strings.Cut(w[i], ".")
		switch {
		case expected && isNodes(w[i]), dotted && isNodes(head):
			at = append(at, i)
			expected = strings.HasSuffix(w[i], ",")
		default:
			expected = slices.Contains(nodeWords, w[i]) && w[0] != "set"
		}
	}
	return at
}

// isNodes reports whether a word is a list of nodes.
func isNodes(word string) bool {
	for one := range strings.SplitSeq(strings.TrimSuffix(word, ","), ",") {
		if _, err := strconv.ParseUint(strings.TrimPrefix(one, "raft-"), 10, 8); err != nil {
			return false
		}
	}
	return true
}

// rename renumbers the nodes in a line. A node that is mapped to -1 is removed. If that leaves a node list empty, ok is
// false and the line must be dropped.
func rename(line string, to func(int) int) (renamed string, ok bool) {
	w := strings.Fields(line)
	for _, at := range places(w) {
		head, rest, dotted := strings.Cut(w[at], ".")
		more := strings.HasSuffix(head, ",")
		var kept []string
		for one := range strings.SplitSeq(strings.TrimSuffix(head, ","), ",") {
			number, raft := strings.CutPrefix(one, "raft-")
			n, _ := strconv.Atoi(number)
			if n = to(n); n < 0 {
				continue
			}
			if one = strconv.Itoa(n); raft {
				one = "raft-" + one
			}
			kept = append(kept, one)
		}
		if len(kept) == 0 {
			return "", false
		}
		w[at] = strings.Join(kept, ",")
		if more {
			w[at] += ","
		}
		if dotted {
			w[at] += "." + rest
		}
	}
	return strings.Join(w, " "), true
}

// nodesOf returns the distinct nodes that a line names.
func nodesOf(line string) (nodes []int) {
	_, _ = rename(line, func(n int) int {
		if !slices.Contains(nodes, n) {
			nodes = append(nodes, n)
		}
		return n
	})
	return nodes
}

// without removes a node from a scenario and renumbers the nodes above it.
func without(lines []string, node int) (left []string) {
	for _, line := range lines {
		if first(line) {
			if n := size(line); node < n {
				line = resize(line, n-1)
			}
			left = append(left, line)
			continue
		}
		if strings.HasPrefix(line, fmt.Sprintf("new raft-%d", node)) && nodesOf(line)[0] == node {
			continue
		}
		line, ok := rename(line, func(n int) int {
			switch {
			case n == node:
				return -1
			case n > node:
				return n - 1
			}
			return n
		})
		if ok {
			left = append(left, line)
		}
	}
	return left
}

// size returns the number of nodes in a "cluster of" line.
func size(line string) int {
	n, err := strconv.Atoi(strings.Fields(line)[2])
	if err != nil {
		return 0
	}
	return n
}

func resize(line string, n int) string {
	w := strings.Fields(line)
	w[2] = strconv.Itoa(n)
	return strings.Join(w, " ")
}

// nodes returns the number of nodes in a scenario, including those that join later.
func nodes(lines []string) (n int) {
	for _, line := range lines {
		switch {
		case first(line):
			n += size(line)
		case strings.HasPrefix(line, "new raft-"):
			n++
		}
	}
	return n
}
