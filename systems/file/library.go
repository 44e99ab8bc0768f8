package file

import (
	_ "embed" // the library
	"os"
	"path/filepath"
	"strings"

	"coup/systems"
)

//go:embed python/coup.py
var library []byte

// withLibrary returns environment with the Python module coup added to PYTHONPATH. If the module cannot be written to
// the user's cache, it returns environment unchanged, and Python reports the failed import.
func withLibrary(environment []string) []string {
	path, err := systems.Cached(filepath.Join(systems.CacheName("python", string(library)), "coup.py"),
		func(dir string) (string, error) {
			return "coup.py", os.WriteFile(filepath.Join(dir, "coup.py"), library, 0o644)
		})
	if err != nil {
		return environment
	}
	const variable = "PYTHONPATH="
	dirs := filepath.Dir(path)
	for _, v := range environment {
		if before, set := strings.CutPrefix(v, variable); set && before != "" {
			dirs = before + string(filepath.ListSeparator) + filepath.Dir(path) // a user's own module takes precedence
		}
	}
	return append(environment, variable+dirs)
}
