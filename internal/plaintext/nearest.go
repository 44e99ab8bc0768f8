package plaintext

import (
	"fmt"
	"strings"

	"github.com/agnivade/levenshtein"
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
	const longestWord = 40
	if len(wrong) > longestWord {
		return ""
	}
	best, least := "", 1+len(wrong)/4
	for _, w := range words {
		if d := levenshtein.ComputeDistance(strings.ToLower(wrong), strings.ToLower(w)); d <= least {
			if d < least || best == "" {
				best, least = w, d
			}
		}
	}
	return best
}
