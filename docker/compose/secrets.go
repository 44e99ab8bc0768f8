package compose

import (
	"fmt"
	"strings"

	"coup/internal/secret"
)

// addSecrets keeps the secrets in the services' variables out of the results. Compose has read each env_file by now.
func (f File) addSecrets() {
	for _, name := range f.names() {
		variables := map[string]string{}
		environment, _ := f.Services[name]["environment"].(object)
		for variable, value := range environment {
			if value != nil {
				variables[variable] = strings.ReplaceAll(fmt.Sprint(value), "$$", "$")
			}
		}
		secret.AddVariables(variables)
	}
}
