package buildcontext

import (
	"encoding/json"
	"regexp"
	"strings"

	"coup/internal/secret"
)

// instruction matches a line of a Dockerfile. The groups are the keyword and its arguments.
var instruction = regexp.MustCompile(`(?m)^[ \t]*(\w+)[ \t]+(.*)`)

// addSecrets keeps the secrets of a Dockerfile out of the results. The builder prints them before there is an image.
func addSecrets(dockerfile string) {
	for _, m := range instruction.FindAllStringSubmatch(continuation.ReplaceAllString(dockerfile, ""), -1) {
		var words []string
		if json.Unmarshal([]byte(m[2]), &words) != nil {
			words = secret.Words(m[2])
		}
		switch keyword := strings.ToUpper(m[1]); {
		case keyword != "ENV" && keyword != "ARG":
			secret.AddCommand(words...)
		case keyword == "ENV" && len(words) > 1 && !strings.Contains(words[0], "="): // ENV NAME VALUE
			secret.AddVariables(map[string]string{words[0]: strings.Join(words[1:], " ")})
		default:
			secret.AddEnvironment(words)
		}
	}
}
