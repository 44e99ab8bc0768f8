package secret

import (
	"crypto/sha256"
	"fmt"
	"regexp"
	"strings"
)

var (
	// secretOption matches the options whose value is a secret. It is stricter than the rule for variables, because
	// options such as --sort-key are common.
	secretOption = regexp.MustCompile(`(?i)^--?[\w.-]*(pass(word|wd|phrase)?|pwd|secret|token|masterauth|` +
		`(api|access|secret|private|master|signing|encryption)[_-]?key)$`)
	// harmlessOption matches those among them that are switches, and etcd's name for a cluster.
	harmlessOption = regexp.MustCompile(`(?i)^--?(no|skip|ask|prompt|use|with|without|enable|disable|allow)-|` +
		`cluster-token$`)
	// notLiteral matches another option, and a value that a shell computes.
	notLiteral = regexp.MustCompile("^(-|`|\\$[({]|\\$[a-z_]+$)| -")
	// shellWord matches a word of a shell command, and quoted matches a part of it that is quoted or escaped.
	shellWord = regexp.MustCompile(`(?:` + quoted.String() + `|[^\s"'\\;&|])+`)
	quoted    = regexp.MustCompile(`"(?:[^"\\]|\\.)*"|'[^']*'|\\.`)
)

// AddCommand adds the secrets that the words of a command spell out, as in "--requirepass VALUE", "--token=VALUE" or
// "API_TOKEN=VALUE". A word may itself be a shell command.
func AddCommand(words ...string) {
	change(func(s *set) {
		for _, text := range secretsOfCommand(words) {
			if s.nameOf(text) == "" { // with a name, a replay can ask for it
				s.add(variableFor(text), text)
			}
		}
	})
}

// variableFor returns a variable's name for a secret that has none. One byte of the hash tells secrets apart, and is
// too little to confirm a guess.
func variableFor(text string) string {
	return fmt.Sprintf("COUP_%02X_PASSWORD", sha256.Sum256([]byte(text))[0])
}

func secretsOfCommand(words []string) (secrets []string) {
	for i, word := range words {
		name, text, joined := strings.Cut(word, "=")
		isOption := secretOption.MatchString(name) && !harmlessOption.MatchString(name) && !lookalike.MatchString(name)
		isVariable := variableName.MatchString(name) && isSecretName(name) && !strings.Contains(text, " ")
		if isOption && !joined && i+1 < len(words) {
			text = words[i+1]
		}
		if (isOption || isVariable) && text != "" && !notLiteral.MatchString(text) && mayBeSecret(text) {
			secrets = append(secrets, text)
		}
		if inner := Words(word); len(inner) > 1 {
			secrets = append(secrets, secretsOfCommand(inner)...)
		}
	}
	return secrets
}

// Words splits a shell command into its words, without their quotes. It expands nothing.
func Words(command string) []string {
	words := shellWord.FindAllString(command, -1)
	for i, word := range words {
		words[i] = quoted.ReplaceAllStringFunc(word, func(part string) string {
			switch part[0] {
			case '\\':
				return part[1:]
			case '"':
				return unescaped.Replace(part[1 : len(part)-1])
			}
			return part[1 : len(part)-1]
		})
	}
	return words
}
