package compose

import (
	"fmt"

	"coup/internal/secret"
)

// addSecrets keeps the secrets in the services' variables and commands out of the results. Compose has read each
// env_file by now.
func (f File) addSecrets() {
	for _, name := range f.names() {
		service := f.Services[name]
		build, _ := service["build"].(object)
		health, _ := service["healthcheck"].(object)
		secret.AddVariables(variablesOf(service["environment"]))
		secret.AddVariables(variablesOf(build["args"]))
		secret.AddCommand(append(wordsOf(service["entrypoint"]), wordsOf(service["command"])...)...)
		secret.AddCommand(wordsOf(health["test"])...)
	}
}

func variablesOf(setting any) map[string]string {
	variables := map[string]string{}
	values, _ := setting.(object)
	for variable, value := range values {
		if value != nil {
			variables[variable] = unescape(fmt.Sprint(value))
		}
	}
	return variables
}

// wordsOf returns the words of a command, which is a list or a string.
func wordsOf(command any) (words []string) {
	switch command := command.(type) {
	case string:
		return secret.Words(unescape(command))
	case []any:
		for _, word := range command {
			words = append(words, unescape(fmt.Sprint(word)))
		}
	}
	return words
}
