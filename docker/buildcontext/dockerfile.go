package buildcontext

import (
	"path"
	"regexp"
	"strings"
)

var (
	continuation = regexp.MustCompile(`\\[ \t\r]*\n(?:[ \t\r]*(?:#.*)?\n)*`)
	copying      = regexp.MustCompile(`(?im)^[ \t]*(?:COPY|ADD)[ \t]+((?:--\S+[ \t]+)*)(.*)`)
	// unusual matches the other ways to read the context, and the directives that change the syntax.
	unusual   = regexp.MustCompile(`(?i)\bONBUILD\b|#\s*escape\s*=`)
	mounting  = regexp.MustCompile(`--mount=\S+`)
	harmless  = regexp.MustCompile(`type=(cache|secret|ssh|tmpfs)|from=`)
	plainName = regexp.MustCompile(`^[\w.*?/@+-]+$`)
)

// copiedBy returns a function that reports whether a Dockerfile can read a path of its context. If in doubt, it can.
func copiedBy(compile Compiler, dockerfile string) func(name string) bool {
	everything := func(string) bool { return true }
	dockerfile = continuation.ReplaceAllString(dockerfile, "")
	for _, mount := range mounting.FindAllString(dockerfile, -1) {
		if !harmless.MatchString(mount) {
			return everything
		}
	}
	var patterns []string
	for _, instruction := range copying.FindAllStringSubmatch(dockerfile, -1) {
		words := strings.Fields(instruction[2])
		if strings.Contains(instruction[1], "--from=") || len(words) == 0 {
			continue
		}
		for _, source := range words[:max(1, len(words)-1)] {
			pattern := path.Clean("/" + source)[1:]
			if !plainName.MatchString(source) || pattern == "" {
				return everything
			}
			patterns = append(patterns, pattern)
		}
	}
	if compile == nil || len(patterns) == 0 || unusual.MatchString(dockerfile) {
		return everything
	}
	matcher, err := compile(strings.Join(patterns, "\n"))
	if err != nil {
		return everything
	}
	return func(name string) bool {
		matches, err := matcher.MatchesOrParentMatches(name)
		return matches || err != nil
	}
}
