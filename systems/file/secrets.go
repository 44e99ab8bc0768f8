package file

import (
	"os"

	"coup/internal/secret"
)

// addSecrets keeps the secrets that the system file and its project name out of the results.
func (s *System) addSecrets() {
	secret.Keep(s.Broken...)
	secret.Keep(s.ExpectedErrors...)
	secret.Keep(s.QuorumLossExit)
	secret.AddDotEnv(s.dir)
	secret.AddVariables(s.Environment)
	secret.AddCommand(s.Start...)
	for _, service := range s.Service {
		secret.AddVariables(service.Environment)
		secret.AddCommand(service.Start...)
	}
	if s.Membership != nil {
		secret.AddVariables(s.Membership.Environment)
	}
	if s.SQL != nil && s.SQL.PasswordEnv != "" {
		secret.Add(s.SQL.PasswordEnv, os.Getenv(s.SQL.PasswordEnv))
	}
}
