package plaintext

import (
	"fmt"
	"strings"
)

// DidYouMean returns a suffix for an error message that suggests the closest word, or "" if none is close.
func DidYouMean(wrong string, words []string) string {
	if near := Nearest(wrong, words); near != "" {
		return fmt.Sprintf("; did you mean %q?", near)
	}
	return ""
}

// Nearest returns the word that is closest to a misspelled one, or "" if none is close.
func Nearest(wrong string, words []string) string {
	best, least := "", 1+len(wrong)/4
	for _, w := range words {
		if d := distance(strings.ToLower(wrong), strings.ToLower(w)); d <= least {
			if d < least || best == "" {
				best, least = w, d
			}
		}
	}
	return best
}

// distance returns the Levenshtein distance between two strings, or 40 if either is longer than 40 bytes.
func distance(a, b string) int {
	if len(a) > 40 || len(b) > 40 {
		return 40
	}
	row := make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}
	for i := range len(a) {
		before := row[0]
		row[0] = i + 1
		for j := range len(b) {
			cost := before
			if a[i] != b[j] {
				cost++
			}
			before = row[j+1]
			row[j+1] = min(cost, row[j]+1, row[j+1]+1)
		}
	}
	return row[len(b)]
}
