// Command refresh updates the context of the given mutant patches after comments in the patched code have changed. Run
// it from the repository's root directory, or use "make refresh-mutants".
package main

import (
	"bytes"
	"fmt"
	"os"

	"coup/raftlab/mutants"
)

func main() {
	code := 0
	for _, path := range os.Args[1:] {
		if err := refresh(path); err != nil {
			fmt.Fprintf(os.Stderr, "%s: %v\n", path, err)
			code = 1
		}
	}
	os.Exit(code)
}

func refresh(path string) error {
	old, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	patch, err := mutants.Refresh(".", old)
	if err != nil || bytes.Equal(patch, old) {
		return err
	}
	fmt.Println("refreshed", path)
	return os.WriteFile(path, patch, 0o644)
}
